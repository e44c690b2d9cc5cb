package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cmd/internal/admin"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestCACommands(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "ca")
	_, err := run("ca", "token", "--dir", dir, "--region", "eu-west")
	require.ErrorContains(t, err, "meridian ca init")
	_, err = run("ca", "init", "--dir", dir)
	require.NoError(t, err)

	issuer := filepath.Join(dir, "issuer.pem")
	said, err := run("ca", "issuer", "--dir", dir, "--out", issuer)
	require.NoError(t, err)
	require.Contains(t, said, "wrote "+issuer, "the output names the file with the private key")
	require.Contains(t, said, "private key")
	info, err := os.Stat(issuer)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	_, err = run("ca", "issuer", "--dir", dir, "--out", issuer)
	require.ErrorContains(t, err, "already exists")

	text, err := run("ca", "token", "--dir", dir, "--region", "eu-west", "--uses", "3", "--ttl", "24h")
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(text, "\n"), "one line, to be stored in a file")
	token, err := pki.ParseToken(text)
	require.NoError(t, err)
	require.Equal(t, mesh.Region("eu-west"), token.Region)
	require.Equal(t, 3, token.Uses)

	for _, args := range [][]string{
		{"token", "--region", "E U"},
		{"token", "--region", "eu-west", "--uses", "0"},
		{"token", "--region", "eu-west", "--ttl", "-1h"},
		{"issuer", "--days", "0"},
		{"revoke"},
		{"revoke", "--node", "A B"},
		{"revoke", "--issuer", "/nonexistent"},
		{"revoke", "--node", "a", "--token", "b"},
	} {
		_, err := run(append([]string{"ca", args[0], "--dir", dir}, args[1:]...)...)
		require.Error(t, err, "%v", args)
	}

	for _, args := range [][]string{{"--node", "eu-west-2"}, {"--issuer", issuer}, {"--token", strings.TrimSpace(text)}} {
		out, err := run(append([]string{"ca", "revoke", "--dir", dir}, args...)...)
		require.NoError(t, err)
		require.Contains(t, out, "no node has the list yet")
	}
	require.FileExists(t, filepath.Join(dir, admin.RevokedFile))
	_, err = run("ca", "revoke", "--dir", dir, "--node", "lost-1, lost-2")
	require.NoError(t, err)
	_, err = run("ca", "revoke", "--dir", dir, "--node", "lost-1,A B")
	require.ErrorContains(t, err, "--node")
	_, err = run("ca", "revoke", "--dir", dir, "--tell", "nowhere:port")
	require.ErrorContains(t, err, "host:port")
}
