//go:build long && unix

package test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// cacheConfig has no rule of its own: neither proxy_cache_valid nor proxy_cache_lock. Its log has the requests that reach the origin.
const cacheConfig = `daemon off;
master_process off;
pid nginx.pid;
worker_rlimit_nofile 8192;
events { worker_connections 4096; }
http {
	client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
	proxy_cache_path cache keys_zone=hls:10m;
	log_format origin '$uri';
	access_log origin.log origin if=$upstream_addr;
	server {
		listen %s;
		location / { proxy_pass %s; proxy_cache hls; }
	}
}
`

// startCache runs nginx in front of an origin, and returns its URL and its log.
func startCache(t *testing.T, origin string) (base, log string) {
	dir, address := t.TempDir(), fmt.Sprint("127.0.0.1:", freePort(t))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, cacheConfig, address, origin), 0o600))
	cmd := exec.Command(testneed.Program(t, "nginx", "/usr/sbin"), "-p", dir, "-e", "stderr", "-c", "nginx.conf")
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Signal(syscall.SIGTERM); _ = cmd.Wait() })
	require.Eventually(t, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	}, patience(t), 50*time.Millisecond)
	return "http://" + address, filepath.Join(dir, "origin.log")
}

// audienceOfHLS counts what simulated players do.
type audienceOfHLS struct {
	requests, segments, failures, skipped atomic.Int64
}

// play joins three segments before the end. It reloads the playlist once a second, or after half a second if that has not changed (RFC 8216 §6.3.4).
func (a *audienceOfHLS) play(ctx context.Context, directory string, rendition int) {
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	get := func(name string) string {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, directory+name, nil)
		var body strings.Builder
		res, err := client.Do(req)
		if a.requests.Add(1); err == nil {
			_, err = io.Copy(&body, res.Body)
			res.Body.Close()
		}
		if ctx.Err() == nil && (err != nil || res.StatusCode != http.StatusOK) {
			a.failures.Add(1)
		}
		return body.String()
	}
	names := func(playlist string) []string {
		return slices.DeleteFunc(strings.Fields(playlist), func(line string) bool { return line[0] == '#' })
	}
	variants := names(get("live.m3u8"))
	for last := ""; ctx.Err() == nil && rendition < len(variants); {
		began, playlist := time.Now(), get(variants[rendition])
		segments, pause := names(playlist), time.Second/2
		from := slices.Index(segments, last) + 1
		if _, rest, ok := strings.Cut(playlist, `URI="`); ok && last == "" {
			section, _, _ := strings.Cut(rest, `"`)
			get(section)
			from = max(0, len(segments)-3)
		} else if from == 0 && ctx.Err() == nil {
			a.skipped.Add(1)
		}
		for _, name := range segments[from:] {
			get(name)
			a.segments.Add(1)
			last, pause = name, time.Second
		}
		wait.For(ctx, pause-time.Since(began))
	}
}

// The origin is not the recording's node, and has to fetch each file from there. The limit for one address is far below the requests of the cache.
func TestAThousandPlayersBehindNginx(t *testing.T) {
	testneed.WithoutRace(t)
	testneed.Programs(t, "ffmpeg")
	const players, length = 1000, 30 * time.Second
	renditions := []string{"360p", "180p", "90p"}
	nodes := startMeshWith(t, func(c *node.Config) {
		c.Media.Recording.HLS.Renditions, c.Limits.RequestsPerAddress = []int{180, 90}, 2
	}, "us-east", "eu-west")
	join(t, nodes[0], "r", "alice", personOptions{manual: true})
	_, directory := startLiveHLS(t, nodes[1].http(), 360)
	(&hlsViewer{url: directory + "90p.m3u8", names: map[int]string{}}).more(t, 4)
	base, log := startCache(t, nodes[1].http())
	at, err := url.Parse(directory)
	require.NoError(t, err)

	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	var wg sync.WaitGroup
	var crowd audienceOfHLS
	single := make([]audienceOfHLS, len(renditions))
	for i := range single {
		wg.Go(func() { single[i].play(ctx, directory, i) })
	}
	for i := range players { // The first of each rendition finds the cache empty, and the others join within three seconds.
		wg.Go(func() {
			if i < len(renditions) || wait.For(ctx, time.Second+rand.N(3*time.Second)) {
				crowd.play(ctx, base+at.Path, i%len(renditions))
			}
		})
	}
	wg.Wait()

	text, err := os.ReadFile(log)
	require.NoError(t, err)
	playlists, media := map[string]int{}, map[string]int{}
	for line := range strings.Lines(string(text)) {
		name := path.Base(strings.TrimSpace(line))
		if rendition, ok := strings.CutSuffix(name, ".m3u8"); ok {
			playlists[rendition]++
		} else {
			media[strings.Split(name, "_")[0]]++
		}
	}
	t.Logf("%d players made %d requests in %v, and got %d segments", players, crowd.requests.Load(), length, crowd.segments.Load())
	var ratios []float64
	for i, name := range renditions {
		origin, one := playlists["live"]+playlists[name]+media[name], single[i].requests.Load()
		ratios = append(ratios, float64(origin)/float64(one))
		t.Logf("%s: the origin got %d requests (%d for the playlist, %d for segments), and %d from one player: %.2f times", name, origin, playlists[name], media[name], one, ratios[i])
		require.Zero(t, single[i].failures.Load())
	}
	require.Zero(t, crowd.failures.Load()+crowd.skipped.Load())
	require.Greater(t, crowd.segments.Load(), players*single[0].segments.Load()*3/4, "the players keep up")
	require.LessOrEqual(t, slices.Max(ratios), 2.0)

	for range 2 {
		res, _, err := fetchHLS(t.Context(), http.DefaultClient, base+at.Path+"index.m3u8")
		require.NoError(t, err)
		require.Equal(t, http.StatusNotFound, res.StatusCode)
	}
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(log)
		return strings.Count(string(text), "index.m3u8") == 2
	}, patience(t), 50*time.Millisecond, "a 404 is not cached")
}
