package main

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

var anyLoopbackPort = netip.MustParseAddrPort("127.0.0.1:0")

// startIngressNode returns a function that runs 'meridian ingress' against a new node, and returns its output or its error.
func startIngressNode(t *testing.T, change func(*node.Config)) func(args ...string) string {
	t.Setenv("MERIDIAN_API_KEY", testnode.Key)
	t.Setenv("MERIDIAN_API_SECRET", testnode.Secret)
	n := testnode.New(t, testnode.NewCA(t), func(c *node.Config) {
		c.Projects.SealKey, c.Ingress.Networks = testSealKey, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		change(c)
	})
	n.Start(t)
	require.Eventually(t, func() bool { return len(n.NotReady()) == 0 }, testneed.Patience, 10*time.Millisecond)
	base := "http://" + n.Config.HTTP.Listen.String()
	if n.Config.HTTP.TLS.On() { // The command would not trust the certificate.
		proxy := httptest.NewServer(&httputil.ReverseProxy{
			Rewrite: func(r *httputil.ProxyRequest) {
				r.Out.URL.Scheme, r.Out.URL.Host = "https", n.Config.HTTP.Listen.String()
			},
			Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
		})
		t.Cleanup(proxy.Close)
		base = proxy.URL
	}
	return func(args ...string) string {
		out, err := run(append([]string{"ingress"}, append(args, "--url", base)...)...)
		if err != nil {
			return err.Error()
		}
		return out
	}
}

func awaitListed(t *testing.T, ingress func(...string) string, pattern string, args ...string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.Regexp(c, pattern, ingress(append([]string{"list"}, args...)...))
	}, testneed.Patience, 50*time.Millisecond)
}

func TestIngressCommands(t *testing.T) {
	ingress := startIngressNode(t, func(c *node.Config) { c.Ingress.RTMP = anyLoopbackPort })
	require.Contains(t, ingress("list"), "no ingresses")
	require.Contains(t, ingress("create"), "--room")
	require.Contains(t, ingress("create", "--room", "r", "--preset", "best"), "preset")
	made := ingress("create", "--room", "stage", "--name", "show")
	require.Regexp(t, `Server +rtmp://127.0.0.1:[1-9]\d+/live\n +Stream Key +\w{26}\n`, made)
	id, key := regexp.MustCompile(`IN_\w+`).FindString(made), regexp.MustCompile(`\w{26}`).FindString(made)
	require.Regexp(t, `Server +http://.*/whip/v1\n +Bearer Token`, ingress("create", "--room", "other", "--whip", "--preset", "h264_720p_30fps_1_layer"))
	require.Regexp(t, id+` +show +RTMP +finals +encoder +disabled`, ingress("update", id, "--room", "finals", "--enabled=false"))
	require.NotContains(t, ingress("list"), key)
	require.Contains(t, ingress("list", id), key)
	require.Contains(t, ingress("list", "--room", "other", "--json"), "H264_720P_30FPS_1_LAYER")
	require.Contains(t, ingress("create", "--room", "finals"), "as encoder-2.")
	require.Contains(t, ingress("update", id, "--enabled", "false"), "--enabled=false")
	require.Contains(t, ingress("delete", key), "begins with IN_")
	require.Contains(t, ingress("create", "--room", "r", "--pull", "127.0.0.1:8080/film.mp4"), "must begin with http://")
	require.Contains(t, ingress("delete", id), "is deleted")
	require.Regexp(t, "^ingress does not exist: project default has no "+id+": 'meridian ingress list'", ingress("delete", id))
	require.Regexp(t, "^ingress does not exist: .*--room", ingress("list", "stage"))
	require.NotContains(t, ingress("list", key), key)
	t.Setenv("MERIDIAN_API_SECRET", strings.Repeat("x", 32))
	require.Contains(t, ingress("list"), "MERIDIAN_API_SECRET")
}

func TestIngressCommandSignsWithTheKeysFileOfAConfiguration(t *testing.T) {
	n := testnode.New(t, testnode.NewCA(t), func(*node.Config) {})
	n.Start(t)
	require.Eventually(t, func() bool { return len(n.NotReady()) == 0 }, testneed.Patience, 10*time.Millisecond)
	dir := t.TempDir()
	keys, config := filepath.Join(dir, "keys.yaml"), filepath.Join(dir, "meridian.yaml")
	require.NoError(t, os.WriteFile(keys, []byte(testnode.Key+": "+testnode.Secret), 0o600))
	text := fmt.Sprintf("node: {id: a, region: us-east}\ndata_dir: %s\nkeys_file: %s\nmesh: {listen: 127.0.0.1:7946, bootstrap: true}\nhttp: {listen: '%s', tls: {mode: plain}}\n",
		dir, keys, n.Config.HTTP.Listen)
	require.NoError(t, os.WriteFile(config, []byte(text), 0o600))
	out, err := run("ingress", "list", "--config", config)
	require.NoError(t, err)
	require.Contains(t, out, "no ingresses")

	t.Log("also if another key is exported, as 'meridian token' does")
	t.Setenv("MERIDIAN_API_KEY", "exported")
	t.Setenv("MERIDIAN_API_SECRET", strings.Repeat("x", 32))
	_, err = run("ingress", "list", "-c", config)
	require.NoError(t, err)
	for grant, want := range map[string]string{"--ingress": `"items"`, "--admin": "permissions denied: the token lacks ingressAdmin"} {
		jwt, err := run("token", grant, "-c", config)
		require.NoError(t, err)
		q, err := http.NewRequest(http.MethodPost, "http://"+n.Config.HTTP.Listen.String()+"/twirp/livekit.Ingress/ListIngress", strings.NewReader("{}"))
		require.NoError(t, err)
		q.Header = http.Header{"Authorization": {"Bearer " + strings.TrimSpace(jwt)}, "Content-Type": {"application/json"}}
		res, err := http.DefaultClient.Do(q)
		require.NoError(t, err)
		body, err := io.ReadAll(res.Body)
		require.NoError(t, errors.Join(err, res.Body.Close()))
		require.Contains(t, string(body), want)
	}
}

func TestIngressNamesWhatTheNodeLacks(t *testing.T) {
	ingress := startIngressNode(t, func(c *node.Config) { c.Projects.SealKey = "" })
	require.Contains(t, ingress("create", "--room", "r"), "ingress.rtmp")
	require.Contains(t, ingress("create", "--room", "r", "--whip"), "projects.seal_key")

	taken, err := net.Listen("tcp", anyLoopbackPort.String())
	require.NoError(t, err)
	defer taken.Close()
	n := testnode.New(t, testnode.NewCA(t), func(*node.Config) {})
	n.Start(t)
	cfg := n.Config
	cfg.DataDir, cfg.HTTP.Listen, cfg.Mesh.Advertise, cfg.Mesh.Listen = t.TempDir(), anyLoopbackPort, cfg.Mesh.Listen, anyLoopbackPort
	cfg.Ingress.RTMP = netip.MustParseAddrPort(taken.Addr().String())
	require.ErrorContains(t, cfg.Validate(), "ingress: its listeners need projects.seal_key")
	cfg.Projects.SealKey = testSealKey
	require.NoError(t, node.DryRun(cfg), "check-config runs beside the node that has the port")
	_, err = node.New(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.Regexp(t, `ingress.rtmp: .*another program`, err)
	cfg.Ingress.RTMPS = cfg.Ingress.RTMP
	require.ErrorContains(t, cfg.Validate(), "ingress.rtmps: needs the node's certificate")
	require.ErrorContains(t, cfg.Validate(), "ingress.rtmp and ingress.rtmps: both ask for")
}

// ffmpeg sends what OBS does by default: B-frames and AAC.
func TestFFmpegPublishesThroughAnIngress(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	film := filepath.Join(t.TempDir(), "film.mp4")
	out, err := exec.Command("ffmpeg", append(strings.Fields("-v error -f lavfi -i testsrc=s=160x90:r=10 -f lavfi -i sine=r=48000 -t 2 -pix_fmt yuv420p -bf 3"), film)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	create := func(t *testing.T, ingress func(...string) string, args ...string) (made struct {
		URL string
		Key string `json:"stream_key"`
	},
	) {
		text := ingress(append([]string{"create", "--room", "stage", "--json"}, args...)...)
		require.NoError(t, json.Unmarshal([]byte(text), &made), text)
		return made
	}
	push := func(t *testing.T, to string, options string) (stop func()) {
		cmd := exec.Command("ffmpeg", append(append([]string{"-re", "-stream_loop", "-1", "-i", film}, strings.Fields(options)...), to)...)
		require.NoError(t, cmd.Start())
		stop = sync.OnceFunc(func() { _, _ = cmd.Process.Signal(os.Interrupt), cmd.Wait() })
		t.Cleanup(stop)
		return stop
	}
	const bothTracks = `(?s)ENDPOINT_PUBLISHING.*"video/H264".*"audio/AAC".*"VIDEO".*"audio/opus"`

	t.Run("by RTMPS, within the limit on transcoding", func(t *testing.T) {
		cert, key, err := testnode.NewCA(t).Issue("clients", cli.Day)
		require.NoError(t, err)
		ingress := startIngressNode(t, func(c *node.Config) {
			c.HTTP.TLS = node.TLSConfig{Mode: node.TLSFiles, Read: func() ([]byte, []byte, error) { return cert, key, nil }}
			c.Ingress.RTMPS, c.Media.Recording.Composers = anyLoopbackPort, 1
		})
		first, second := create(t, ingress), create(t, ingress, "--identity", "second")
		require.True(t, strings.HasPrefix(first.URL, "rtmps://"), first.URL)
		stop := push(t, first.URL+"/"+first.Key, "-c copy -tls_verify 0 -f flv")
		awaitListed(t, ingress, bothTracks, "--json")
		push(t, second.URL+"/"+second.Key, "-c copy -tls_verify 0 -f flv")
		awaitListed(t, ingress, `second +error .*B-frames.*recording.composers`)
		push(t, second.URL+"/"+second.Key, "-an -c:v flv1 -tls_verify 0 -f flv")
		awaitListed(t, ingress, `second +error +unsupported codec`)
		require.Regexp(t, `encoder +publishing +160x90`, ingress("list"))
		stop()
		awaitListed(t, ingress, `encoder +inactive`)
	})
	t.Run("by SRT", func(t *testing.T) {
		// Terraform and the chart listen on [::], which takes IPv4 too.
		ingress := startIngressNode(t, func(c *node.Config) { c.Ingress.SRT = netip.MustParseAddrPort("[::]:0") })
		made := create(t, ingress)
		push(t, fmt.Sprintf("%s?streamid=%s", made.URL, made.Key), "-c copy -f mpegts")
		awaitListed(t, ingress, bothTracks, "--json")
	})
	t.Run("with an unknown codec", func(t *testing.T) {
		ingress := startIngressNode(t, func(c *node.Config) { c.Ingress.RTMP = anyLoopbackPort })
		made := create(t, ingress)
		push(t, made.URL+"/"+made.Key, "-c:v flv1 -c:a copy -f flv")
		awaitListed(t, ingress, `unsupported codec: the video is Sorenson.*send H.264`)
	})
	t.Run("as a file, once", func(t *testing.T) {
		ingress := startIngressNode(t, func(*node.Config) {})
		files := httptest.NewServer(http.FileServer(http.Dir(filepath.Dir(film))))
		defer files.Close()
		create(t, ingress, "--pull", files.URL+"/film.mp4")
		create(t, ingress, "--pull", files.URL+"/none.mp4", "--identity", "missing")
		awaitListed(t, ingress, `encoder +complete`)
		awaitListed(t, ingress, `missing +error .*404`)
	})
}
