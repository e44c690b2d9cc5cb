package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/node/backup"
)

var rootKey = regexp.MustCompile(`mca1\.\S+`)

// All that is left of a mesh is a directory of its backups, and the key that 'init' has printed.
func TestRestoreOnANewMachine(t *testing.T) {
	old, said := found(t)
	require.Contains(t, said, "daily, on every node in "+filepath.Join(old, "data", "backups"))
	key, backups := rootKey.FindString(said), t.TempDir()
	lost, err := config.Source{File: filepath.Join(old, "meridian.yaml")}.Read()
	require.NoError(t, err)
	require.True(t, lost.Node.Backup.OnNodes)
	var archive bytes.Buffer
	_, err = backup.FromDisk(t.Context(), &archive, &backup.Machine{Node: lost.Node.Stores()}, true)
	require.NoError(t, err)
	storeEncrypted(t, lost.Node.Shared.Key, backups, "mesh-20260101T000000Z.tar", archive.Bytes())
	require.NoError(t, os.WriteFile(filepath.Join(backups, "mesh-20260101T000000Z.tar.json"), nil, 0o600))
	require.NoError(t, os.RemoveAll(old))

	dir := filepath.Join(t.TempDir(), "node")
	restore := func(secret string, more ...string) (string, error) {
		var out bytes.Buffer
		cmd := newRootCommand()
		cmd.SetIn(strings.NewReader(secret + "\n"))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetArgs(append([]string{
			"restore", backups, "--address", "127.0.0.1", "--region", "us-east", "--skip-checks", "--dir", dir,
		}, more...))
		err := cmd.Execute()
		return out.String(), err
	}
	_, other := found(t)
	for secret, cause := range map[string]string{
		"": "the root key that 'meridian init' has printed", key[:len(key)-3]: "cut short",
		rootKey.FindString(other): "does not open the backup", "hunter2": "does not open the backup",
	} {
		_, err := restore(secret)
		require.ErrorContains(t, err, cause)
		require.NoDirExists(t, dir)
	}
	_, err = restore(key, "--dry-run")
	require.NoError(t, err)
	require.NoDirExists(t, dir)

	for _, secret := range []string{key, lost.Node.Shared.Key} { // A mesh of release 0.4 has only the latter.
		require.NoError(t, os.RemoveAll(dir))
		said, err = restore(secret)
		require.NoError(t, err, said)
		require.NotContains(t, said, secret)
		require.Contains(t, said, "| sudo meridian join")
		c, err := config.Source{File: filepath.Join(dir, "meridian.yaml")}.Read()
		require.NoError(t, err)
		require.NotEqual(t, lost.Node.ID, c.Node.ID)
		require.Equal(t, lost.Node.Keys, c.Node.Keys)
		require.Equal(t, lost.Node.DNS.Zone, c.Node.DNS.Zone)
		require.True(t, c.Node.Mesh.Bootstrap)
	}
	_, err = restore(key)
	require.ErrorContains(t, err, "is a node already")
}
