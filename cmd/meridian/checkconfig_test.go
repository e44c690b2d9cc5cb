package main

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// anyPorts allows tests to run next to a node.
const anyPorts = "http: {listen: 127.0.0.1:0, url: wss://a.example, tls: {mode: plain}}\nmedia: {udp_port: 0, tcp_port: 0, include_loopback: true}\n"

func TestCheckConfig(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string, mode os.FileMode) string {
		require.NoError(t, os.WriteFile(at(name), []byte(text), mode))
		require.NoError(t, os.Chmod(at(name), mode))
		return at(name)
	}
	keys := write("keys.yaml", "app: "+strings.Repeat("s", 32)+"\n", 0o644)
	config := write("meridian.yaml", "node: {id: a, region: us-east}\ndata_dir: "+at("data/a")+"\nkeys_file: "+keys+
		"\nmesh: {listen: 127.0.0.1:0, advertise: 127.0.0.1:7946, bootstrap: true}\n"+anyPorts, 0o600)

	out, err := run("check-config", "--config", config)
	require.ErrorContains(t, err, "meridian ca token", "neither a certificate nor the means to get one")
	require.Contains(t, out, "warning: keys_file: others can read")

	ca, err := meshnet.NewCA("test", time.Hour)
	require.NoError(t, err)
	cert, key, err := ca.Issue("a", time.Hour)
	require.NoError(t, err)
	t.Setenv("MERIDIAN_MESH_CA", write("ca.crt", string(ca.CertPEM()), 0o644))
	t.Setenv("MERIDIAN_MESH_CERT", write("a.crt", string(cert), 0o644))
	t.Setenv("MERIDIAN_MESH_KEY", write("a.key", string(key), 0o600))
	t.Setenv("MERIDIAN_MESH_SEDES", "x:1")
	t.Setenv("MERIDIAN_AUDIT_FILE", at("audit.log"))
	out, err = run("check-config", "--config", config)
	require.NoError(t, err)
	require.Contains(t, out, "expires on")
	require.Contains(t, out, "MERIDIAN_MESH_SEEDS")
	require.Contains(t, out, "is valid: node a in us-east")
	require.NoDirExists(t, at("data"), "nothing is changed")
	require.NoFileExists(t, at("audit.log"))

	t.Setenv("MERIDIAN_NODE_ID", "b")
	t.Setenv("MERIDIAN_GEO_DATABASE", at("none.mmdb"))
	t.Setenv("MERIDIAN_DATA_DIR", filepath.Join(keys, "data"))
	t.Setenv("MERIDIAN_LOG_LEVEL", "loud")
	t.Setenv("MERIDIAN_AUDIT_FILE", at("none/audit.log"))
	_, err = run("check-config", "--config", config)
	for _, want := range []string{`node "a"`, "geo.database", "data_dir", "log.level", "audit.file"} {
		require.ErrorContains(t, err, want)
	}
	var exit *cli.ExitError
	require.ErrorAs(t, err, &exit)
	require.Equal(t, cli.ExitUsage, exit.Code)
}

// The means by which a new node joins are checked before any node is contacted.
func TestCheckConfigJoinMeans(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		name = filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	config := write("meridian.yaml", "node: {id: a, region: us-east}\ndata_dir: "+dir+"\nkeys: {app: "+strings.Repeat("s", 32)+
		"}\nmesh: {listen: 127.0.0.1:0, advertise: 127.0.0.1:7946, seeds: ['b:7946']}\n"+anyPorts)
	ca, err := meshnet.NewCA("test", time.Hour)
	require.NoError(t, err)
	token := func(region mesh.Region, ttl time.Duration) string {
		text, err := pki.MintToken(ca, region, 1, ttl)
		require.NoError(t, err)
		return text
	}
	issuer, err := ca.NewIssuer("test", time.Hour)
	require.NoError(t, err)
	issuerPEM, err := issuer.PEM()
	require.NoError(t, err)
	for name, tc := range map[string]struct{ variable, text, want string }{
		"good token":   {"MERIDIAN_MESH_JOIN_TOKEN_FILE", token("us-east", time.Hour), ""},
		"other region": {"MERIDIAN_MESH_JOIN_TOKEN_FILE", token("eu-west", time.Hour), "for region eu-west"},
		"expired":      {"MERIDIAN_MESH_JOIN_TOKEN_FILE", token("us-east", time.Nanosecond), "the token expired on"},
		"no token":     {"MERIDIAN_MESH_JOIN_TOKEN_FILE", "", "is empty"},
		"good issuer":  {"MERIDIAN_MESH_ISSUER", string(issuerPEM), ""},
		"no issuer":    {"MERIDIAN_MESH_ISSUER", string(ca.CertPEM()), "meridian ca issuer"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(tc.variable, write("way-in", tc.text))
			_, err := run("check-config", "--config", config)
			if tc.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, tc.want)
			}
		})
	}
	t.Setenv("MERIDIAN_MESH_JOIN_TOKEN_FILE", filepath.Join(dir, "none"))
	_, err = run("check-config", "--config", config)
	require.ErrorContains(t, err, "mesh.join_token_file")
}

// check-config reports everything that would prevent 'meridian serve' from starting, and accepts the configuration of a running
// node.
func TestCheckConfigMatchesServe(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	ca, err := meshnet.NewCA("test", time.Hour)
	require.NoError(t, err)
	cert, key, err := ca.Issue("a", time.Hour)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(at("ownership"), 0o700))
	for name, text := range map[string][]byte{"ca.crt": ca.CertPEM(), "node.crt": cert, "node.key": key, "no.mmdb": cert} {
		require.NoError(t, os.WriteFile(at(name), text, 0o600))
	}
	t.Setenv("TMPDIR", t.TempDir())
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = taken.Close() }()
	check := func(keys ...string) error {
		good := []string{
			"node={id: a, region: us-east}", "data_dir=" + dir, "keys={app: " + strings.Repeat("s", 32) + "}",
			"mesh={listen: '127.0.0.1:0', advertise: '127.0.0.1:7946', bootstrap: true}", "http={listen: '127.0.0.1:0', url: ws://127.0.0.1:7880}",
			"media={udp_port: 0, tcp_port: 0, include_loopback: true}",
		}
		text := ""
		for _, line := range append(good, keys...) {
			key, value, _ := strings.Cut(line, "=")
			if !slices.ContainsFunc(keys, func(k string) bool { return k != line && strings.HasPrefix(k, key+"=") }) {
				text += key + ": " + value + "\n"
			}
		}
		require.NoError(t, os.WriteFile(at("meridian.yaml"), []byte(text), 0o600))
		_, err := run("check-config", at("meridian.yaml"))
		return err
	}
	require.NoError(t, check())
	for line, want := range map[string]string{
		"mesh={listen: '127.0.0.1:0', advertise: '127.0.0.1:1', seeds: ['http://b.example.org']}": "write it as eu-west-1.example.org:7946",
		"http={listen: '127.0.0.1:0', url: ws://127.0.0.1:7880, admin_token: short}":              "http.admin_token",
		"http={listen: '" + taken.Addr().String() + "'}":                                          "http.listen: another program uses TCP port",
		"http={listen: '192.0.2.1:7880', tls: {mode: plain}}":                                     "this machine has no such address",
		"geo={database: " + at("no.mmdb") + "}":                                                   "geo.database",
	} {
		require.ErrorContains(t, check(line), want)
	}
	require.NoError(t, os.WriteFile(at("ownership/raft.db"), []byte("garbage"), 0o600))
	require.ErrorContains(t, check(), at("ownership"))
	left, err := filepath.Glob(filepath.Join(os.TempDir(), "meridian-check-*"))
	require.NoError(t, err)
	require.Empty(t, left, "nothing is left behind")
}

func TestDataDirOfAnotherNode(t *testing.T) {
	dir := t.TempDir()
	ca, err := meshnet.NewCA("test", time.Hour)
	require.NoError(t, err)
	cert, key, err := ca.Issue("n2", time.Hour)
	require.NoError(t, err)
	issuer, err := ca.NewIssuer("test", time.Hour)
	require.NoError(t, err)
	issuerPEM, err := issuer.PEM()
	require.NoError(t, err)
	for name, text := range map[string][]byte{"ca.crt": ca.CertPEM(), "node.crt": cert, "node.key": key, "issuer.pem": issuerPEM} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	config := saved(t, "meridian.yaml", "node: {id: n22, region: us-east}\ndata_dir: "+dir+"\nkeys: {app: "+strings.Repeat("s", 32)+
		"}\nmesh: {listen: 127.0.0.1:0, advertise: 127.0.0.1:7946, bootstrap: true, issuer: "+filepath.Join(dir, "issuer.pem")+"}\n"+anyPorts)
	t.Setenv("MERIDIAN_DATA_DIR", dir) // in place of the one that saved sets
	const cause = `node "n2", but node.id is "n22"`

	out, err := run("check-config", config)
	require.NoError(t, err, "a node without a Raft log may be renamed")
	require.Contains(t, out, cause)

	require.NoError(t, os.Mkdir(filepath.Join(dir, "ownership"), 0o700))
	running, err := bbolt.Open(filepath.Join(dir, "ownership", "raft.db"), 0o600, nil)
	require.NoError(t, err)
	defer func() { _ = running.Close() }()
	for _, command := range []string{"check-config", "serve"} {
		_, err = run(command, config)
		require.ErrorContains(t, err, cause, command)
	}
	kept, err := os.ReadFile(filepath.Join(dir, "node.crt"))
	require.NoError(t, err)
	require.Equal(t, cert, kept)
}
