package serve

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
	"github.com/meridian-sfu/meridian/node/api"
)

// stoppedNode writes the files of a node on loopback that clients reach at url, and returns the name of its configuration.
func stoppedNode(t *testing.T, ca *meshnet.CA, url string, seeds []string, more ...string) string {
	t.Helper()
	dir := t.TempDir()
	cert, key, err := ca.Issue("us", time.Hour)
	require.NoError(t, err)
	config := strings.Join(append([]string{
		"node: {id: us, region: us-east}", "data_dir: " + dir, "keys: {app: " + strings.Repeat("s", 32) + "}",
		"mesh: {listen: 127.0.0.1:0, advertise: 127.0.0.1:7946, bootstrap: true, seeds: [" + strings.Join(seeds, ", ") + "]}",
		"http: {listen: 127.0.0.1:0, url: '" + url + "', tls: {mode: plain}}",
		"media: {udp_port: 0, tcp_port: 0, addresses: [127.0.0.1], include_loopback: true}",
	}, more...), "\n")
	for name, text := range map[string]string{"ca.crt": string(ca.CertPEM()), "node.crt": string(cert), "node.key": string(key), "meridian.yaml": config} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return filepath.Join(dir, "meridian.yaml")
}

func testCA(t *testing.T) *meshnet.CA {
	t.Helper()
	ca, err := meshnet.NewCA("test", time.Hour)
	require.NoError(t, err)
	return ca
}

// requireFindings runs the doctor on a stopped node, and requires findings that contain the given texts.
func requireFindings(t *testing.T, file string, want ...api.Finding) {
	t.Helper()
	var out strings.Builder
	found := examineNode(t.Context(), config.Source{File: file}, "")
	require.NoError(t, printFindings(&out, found, false))
	for _, w := range want {
		require.True(t, slices.ContainsFunc(found, func(f api.Finding) bool {
			return f.Check == w.Check && f.State == w.State && strings.Contains(f.Text, w.Text)
		}), "%s %s: %q is not in\n%s", w.State, w.Check, w.Text, out.String())
	}
}

// startClock runs a member of the mesh on loopback that reports a time other than this machine's, and returns its address.
func startClock(t *testing.T, ca *meshnet.CA, id mesh.NodeID, ahead time.Duration) string {
	t.Helper()
	cert, key, err := ca.Issue(id, time.Hour)
	require.NoError(t, err)
	identity, err := meshnet.NewIdentity(ca.CertPEM(), cert, key)
	require.NoError(t, err)
	cfg := meshnet.DefaultConfig()
	cfg.Listen = netip.MustParseAddrPort("127.0.0.1:0")
	network, err := meshnet.New(cfg, identity, nil, slog.New(slog.DiscardHandler), nil)
	require.NoError(t, err)
	network.HandleJoin(func(_ context.Context, _ netip.AddrPort, s net.Conn) {
		if err := meshnet.ReadMessage(s, meshnet.MaxMessageBytes, &admissionpb.Request{}); err == nil {
			_ = meshnet.WriteMessage(s, &admissionpb.Answer{Version: 1, Code: admissionpb.Code_CODE_OK, NowUnix: time.Now().Add(ahead).Unix()})
		}
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- network.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		<-done
	})
	return network.LocalAddr().String()
}

// If the clock differs from those of most other nodes, the doctor reports the direction and how to set it.
func TestDoctorClock(t *testing.T) {
	for name, tt := range map[string]struct {
		others []time.Duration // by how much their clocks are ahead
		want   api.Finding
	}{
		"right":              {[]time.Duration{0}, api.Finding{Check: "clock", State: api.FindingOK, Text: "as on the other nodes"}},
		"a little slow":      {[]time.Duration{30 * time.Second}, api.Finding{Check: "clock", State: api.FindingWarning, Text: "behind that of the other nodes: synchronise it by NTP"}},
		"fast":               {[]time.Duration{-time.Hour}, api.Finding{Check: "clock", State: api.FindingProblem, Text: "ahead of that of the other nodes, so certificates and tokens fail: set it (timedatectl set-ntp true)"}},
		"one other is wrong": {[]time.Duration{0, time.Hour, 0}, api.Finding{Check: "clock", State: api.FindingOK, Text: "as on the other nodes"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ca := testCA(t)
			var seeds []string
			for i, ahead := range tt.others {
				seeds = append(seeds, startClock(t, ca, mesh.NodeID("eu-"+string(rune('a'+i))), ahead))
			}
			web := httptest.NewServer(http.NotFoundHandler())
			defer web.Close()
			requireFindings(t, stoppedNode(t, ca, "ws://"+web.Listener.Addr().String(), seeds), tt.want)
		})
	}
}

func TestDoctorTriesTheStorageOfRecordings(t *testing.T) {
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>NoSuchBucket</Code></Error>", http.StatusNotFound)
	}))
	defer bucket.Close()
	for storage, want := range map[string]api.Finding{
		"{folder: '" + t.TempDir() + "'}": {Check: "storage", State: api.FindingOK, Text: "can be stored"},
		"{s3: {bucket: typo, region: us-east-1, endpoint: '" + bucket.URL + "', path_style: true, access_key: a, secret: b}}": {
			Check: "storage", State: api.FindingWarning, Text: "typo",
		},
	} {
		requireFindings(t, stoppedNode(t, testCA(t), "ws://127.0.0.1:7880", nil, "recording: {storage: "+storage+"}"), want)
	}
}
