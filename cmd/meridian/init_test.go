package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// found runs 'meridian init' for a node on loopback that is never started.
func found(t *testing.T) (dir, said string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "node")
	free := func() netip.AddrPort {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		require.NoError(t, l.Close())
		return netip.MustParseAddrPort(l.Addr().String())
	}
	for _, key := range []string{"HTTP_LISTEN", "HTTP_TLS_REDIRECT", "DNS_LISTEN", "MESH_LISTEN"} {
		t.Setenv("MERIDIAN_"+key, free().String())
	}
	for _, key := range []string{"MEDIA_UDP_PORT", "MEDIA_TCP_PORT"} {
		t.Setenv("MERIDIAN_"+key, fmt.Sprint(free().Port()))
	}
	said, err := run("init", "--domain", "call.example.org", "--address", "127.0.0.1", "--region", "eu-west",
		"--skip-checks", "--dir", dir, "--acme-directory", "https://"+free().String()+"/directory")
	require.NoError(t, err, said)
	return dir, said
}

func TestInitLeavesNoRootKeyOnTheNode(t *testing.T) {
	dir, said := found(t)
	require.NoError(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		require.NotEqual(t, meshnet.CAKeyFile, d.Name())
		return err
	}))
	invite := func(args ...string) *pki.Invited {
		line, err := run(append([]string{"invite", "--config", filepath.Join(dir, "meridian.yaml")}, args...)...)
		require.NoError(t, err)
		invited, err := pki.ParseInvitation(line)
		require.NoError(t, err)
		return invited
	}
	byIssuer := invite()

	t.Log("the printed key makes the CA's directory on another computer")
	key, laptop := regexp.MustCompile(`mca1\.\S+`).FindString(said), filepath.Join(t.TempDir(), "mesh-ca")
	paste := func(text string) error {
		cmd := newRootCommand()
		cmd.SetIn(strings.NewReader(text))
		cmd.SetOut(new(bytes.Buffer))
		cmd.SetErr(new(bytes.Buffer))
		cmd.SetArgs([]string{"ca", "import", "--dir", laptop})
		return cmd.Execute()
	}
	err := paste(key[:len(key)-2])
	require.ErrorContains(t, err, "cut short")
	require.NotContains(t, err.Error(), key[len(key)-20:len(key)-2])
	require.NoError(t, paste(key[:100]+"\r\n  "+key[100:]+"\n"))
	require.ErrorIs(t, paste(key), fs.ErrExist)
	ca, err := meshnet.LoadCA(filepath.Join(laptop, meshnet.CACertFile), filepath.Join(laptop, meshnet.CAKeyFile))
	require.NoError(t, err)
	require.Equal(t, ca.Fingerprint().String(), byIssuer.CA)
	require.Equal(t, byIssuer.CA, invite("--ca", laptop).CA)
	_, err = run("ca", "revoke", "--dir", laptop, "--node", "lost")
	require.NoError(t, err)
	_, err = run("ca", "revoke", "--root-key", "--node", "lost")
	require.ErrorContains(t, err, "--tell", "the list would reach nobody")

	t.Log("where release 0.4 has left the CA, it still signs, since its nodes accept no other signature")
	require.NoError(t, ca.Save(filepath.Join(dir, "mesh-ca")))
	line, err := run("invite", "--config", filepath.Join(dir, "meridian.yaml"))
	require.NoError(t, err)
	token := regexp.MustCompile(`mjt1\.\S+`).FindString(line)
	require.NoError(t, ca.VerifyStatement("mjt1", token, new(pki.Token)))
}
