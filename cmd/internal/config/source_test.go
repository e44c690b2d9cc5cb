package config

import (
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const installation = `port: 7880
rtc: {tcp_port: 7881, port_range_start: 50000, port_range_end: 50100, use_external_ip: false}
redis: {address: "127.0.0.1:6379"}
keys: {app: a-secret-of-some-length}
room: {auto_create: false, enabled_codecs: [{mime: audio/opus}, {mime: video/vp8}], max_participants: 4, empty_timeout: 60}
webhook: {api_key: app, urls: ["http://127.0.0.1:3000/hooks"]}
`

// saved writes a file, and keeps the data of a translated configuration in the test's own folder.
func saved(t *testing.T, name, text string) string {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("MERIDIAN_DATA_DIR", filepath.Join(dir, "data"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	return filepath.Join(dir, name)
}

func TestKindOfFile(t *testing.T) {
	isLiveKit := func(name, text string) bool {
		_, liveKit, err := Source{File: saved(t, name, text)}.open()
		require.NoError(t, err)
		return liveKit
	}
	for _, c := range []struct {
		name, text string
		liveKit    bool
	}{
		{"config.yaml", installation, true},
		{"meridian.yaml", installation, true},
		{"config.yaml", "port: 1\nrtc: {}\nrooms: {}", true},
		{"config.yaml", "keys: {a: b}\nturn: {}", true},
		{"meridian.yaml", "keys: {a: b}\nturn: {}", false},
		{"livekit.yaml", "keys: {a: b}\nnode: {id: a}", false},
		{"config.yaml", "node: {}\nmesh: {}\nroom: {}", false},
		{"config.yaml", "keys: {a: b}\nNode: {id: a}\ndatadir: d\nport: 1", false},
		{"config.yaml", "# empty", false},
		{"meridian.yaml", "keys: {a: b}\nrct: {}", true},
	} {
		require.Equal(t, c.liveKit, isLiveKit(c.name, c.text), c)
	}
	t.Setenv("MERIDIAN_NODE_ID", "a")
	require.False(t, isLiveKit("config.yaml", "keys: {a: b}"))
}

func TestVariablesDoNotReplaceABrokenFile(t *testing.T) {
	t.Setenv("LIVEKIT_CONFIG", installation)
	_, err := Load(saved(t, "node.yaml", "node:\n  id: a\n region: b\n"))
	require.ErrorContains(t, err, "line 2")
}

// The image's own command names a file, which a container with the variables of LiveKit's server does not have.
func TestImageRunsFromVariables(t *testing.T) {
	dockerfile, err := os.ReadFile("../../../deploy/docker/Dockerfile")
	require.NoError(t, err)
	require.Contains(t, string(dockerfile), `CMD ["serve", "--config", "`+usualConfig+`"]`)
	require.Contains(t, string(dockerfile), "VOLUME "+usualDataDir+"\n")
	defer func(config, dataDir string) { usualConfig, usualDataDir = config, dataDir }(usualConfig, usualDataDir)
	usualConfig, usualDataDir = filepath.Join(t.TempDir(), "meridian.yaml"), t.TempDir()
	_, err = Load(usualConfig)
	require.ErrorContains(t, err, "no configuration file")

	t.Setenv("LIVEKIT_KEYS", "app: secret")
	cfg, err := Load(usualConfig)
	require.NoError(t, err)
	require.Equal(t, []any{token.Keys{"app": "secret"}, filepath.Join(usualDataDir, "port-7880")}, []any{cfg.Keys, cfg.DataDir})
	_, err = Load(usualConfig + ".missing")
	require.ErrorContains(t, err, "no configuration file")

	t.Setenv("LIVEKIT_PORT", "none")
	_, err = Load(usualConfig)
	require.ErrorContains(t, err, "LIVEKIT_PORT")
	require.NotContains(t, err.Error(), usualConfig)

	require.NoError(t, os.WriteFile(usualConfig, []byte("node: {id: a}"), 0o600))
	_, err = Load(usualConfig)
	require.ErrorContains(t, err, "node.region", "the file takes precedence")
}

func TestNodeCreatesItsCAOnce(t *testing.T) {
	c, err := Source{File: saved(t, "livekit.yaml", installation)}.Read()
	require.NoError(t, err)
	f, cfg := c.File, c.Node
	anyPort := netip.MustParseAddrPort("127.0.0.1:0")
	cfg.Mesh.Advertise, cfg.Mesh.Listen, cfg.HTTP.Listen, cfg.Media.UDPPort, cfg.Media.TCPPort = cfg.Mesh.Listen, anyPort, anyPort, 0, 0
	report := CheckFiles(&f, &cfg)
	report.CheckStart(t.Context(), cfg)
	require.Empty(t, report.Errs)
	require.NoDirExists(t, cfg.DataDir, "a check creates nothing")
	require.NoError(t, os.Mkdir(cfg.DataDir, 0o700))
	quiet := slog.New(slog.DiscardHandler)
	var issuers [2][]byte
	for i := range issuers {
		require.NoError(t, f.CreateCA(&cfg.Mesh, quiet))
		require.NoError(t, pki.Obtain(t.Context(), cfg.PKI(), quiet))
		issuers[i], err = os.ReadFile(cfg.Mesh.IssuerFile)
		require.NoError(t, err)
	}
	require.Equal(t, issuers[0], issuers[1])
	own := cfg.Mesh.IssuerFile
	require.NoFileExists(t, filepath.Join(filepath.Dir(own), meshnet.CAKeyFile))

	ca, issuer, err := NewCA()
	require.NoError(t, err)
	_, foreign, err := NewCA()
	require.NoError(t, err)
	for _, text := range [][]byte{issuer, foreign} { // Only the node's own CA gives way.
		f.Mesh.Issuer = saved(t, "issuer.pem", string(text))
		cfg.Mesh.IssuerFile = f.Mesh.Issuer
		require.NoError(t, f.CreateCA(&cfg.Mesh, quiet))
		require.NoError(t, pki.Obtain(t.Context(), cfg.PKI(), quiet))
		trusted, err := os.ReadFile(cfg.Mesh.CAFile)
		require.NoError(t, err)
		require.Equal(t, string(ca.CertPEM()), string(trusted))
	}
	require.NoFileExists(t, own)

	f.Mesh.Issuer, f.Mesh.Seeds = "", []string{"10.0.0.2:7946"}
	require.ErrorContains(t, f.CreateCA(&cfg.Mesh, quiet), "restore the folder", "a node that has lost its disk")
}
