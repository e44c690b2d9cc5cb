package test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// startLiveHLS starts small HLS for a CDN of the room "r", and returns the egress with the URL of its directory.
func startLiveHLS(t *testing.T, api string, height int32) (id, directory string) {
	var info *livekit.EgressInfo
	require.Eventually(t, func() bool { // The node has to learn of the room.
		info, _ = repeatingEgress(t, api).StartRoomCompositeEgress(t.Context(), &livekit.RoomCompositeEgressRequest{
			RoomName:       "r",
			Options:        &livekit.RoomCompositeEgressRequest_Advanced{Advanced: &livekit.EncodingOptions{Width: height * 16 / 9, Height: height, Framerate: 10}},
			SegmentOutputs: []*livekit.SegmentedFileOutput{{Protocol: livekit.SegmentedFileProtocol_HLS_FMP4_PROTOCOL}},
		})
		return info != nil
	}, patience(t), 50*time.Millisecond)
	directory, ok := strings.CutSuffix(info.SegmentResults[0].LivePlaylistLocation, "live.m3u8")
	require.True(t, ok, info.SegmentResults[0].LivePlaylistLocation)
	return info.EgressId, directory
}

func fetchHLS(ctx context.Context, client *http.Client, url string) (*http.Response, string, error) {
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	res, err := client.Do(req)
	if err != nil {
		return nil, "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return res, string(body), err
}

// awaitHLS returns the first answer that is not 503, after which players ask again.
func awaitHLS(t *testing.T, url string) (res *http.Response, text string) {
	t.Helper()
	var err error
	require.Eventually(t, func() bool {
		res, text, err = fetchHLS(t.Context(), http.DefaultClient, url)
		return err != nil || res.StatusCode != http.StatusServiceUnavailable
	}, patience(t), 50*time.Millisecond, url)
	require.NoError(t, err)
	return res, text
}

var (
	hlsSegments = regexp.MustCompile(`(?m)^.*\.m4s$`)
	hlsSequence = regexp.MustCompile(`MEDIA-SEQUENCE:(\d+)`)
)

// hlsViewer reloads a media playlist, which must not fail once it has begun, nor go back.
type hlsViewer struct {
	url   string
	text  string
	names map[int]string // by media sequence number
	next  int
}

// until reloads until a condition holds.
func (v *hlsViewer) until(t *testing.T, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(50 * time.Millisecond) {
		require.Less(t, time.Since(began), patience(t), v.text)
		require.NotContains(t, v.text, "ENDLIST")
		res, text, err := fetchHLS(t.Context(), http.DefaultClient, v.url)
		require.NoError(t, err)
		if v.text == "" && res.StatusCode == http.StatusServiceUnavailable {
			continue
		}
		require.Equal(t, http.StatusOK, res.StatusCode, text)
		sequence, _ := strconv.Atoi(hlsSequence.FindStringSubmatch(text)[1])
		for _, name := range hlsSegments.FindAllString(text, -1) {
			if known, ok := v.names[sequence]; ok {
				require.Equal(t, known, name)
			}
			v.names[sequence], sequence = name, sequence+1
		}
		require.GreaterOrEqual(t, sequence, v.next)
		v.text, v.next = text, sequence
	}
}

// run returns the composer's part in the name of the newest segment.
func (v *hlsViewer) run() string { return strings.Split(v.names[v.next-1], "_")[1] }

func (v *hlsViewer) more(t *testing.T, segments int) {
	t.Helper()
	want := len(v.names) + segments
	v.until(t, func() bool { return len(v.names) >= want })
}

// ffmpegPlays plays a playlist to its end, and returns a function that waits for that. It gets a line for each frame, with its time and checksum.
func ffmpegPlays(t *testing.T, url string) (frames func() []string) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience(t))
	var out, problems bytes.Buffer
	cmd := exec.CommandContext(ctx, "ffmpeg", "-v", "error", "-nostdin", "-copyts", "-i", url, "-map", "0:v:0", "-fps_mode", "passthrough", "-f", "framecrc", "-")
	cmd.Stdout, cmd.Stderr = &out, &problems
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { cancel(); _ = cmd.Wait() })
	return func() []string {
		require.NoError(t, cmd.Wait(), "%s", &problems)
		return strings.Split(out.String(), "\n0, ")[1:]
	}
}

// A viewer at a third node plays on while the publisher is away and while the recording's node is lost or drains, until the recording is deleted.
func TestLiveHLSOutlastsItsNode(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	t.Parallel()
	for _, variant := range []string{"shared storage", "encrypted disks of the nodes", "drain"} {
		t.Run(variant, func(t *testing.T) {
			t.Parallel()
			folder, shared := t.TempDir(), !strings.Contains(variant, "disks")
			nodes := startMeshWith(t, func(c *node.Config) {
				r := &c.Media.Recording
				if r.Regions, r.HLS.Renditions, r.Storage.Key = []mesh.Region{"us-east"}, []int{90}, strings.Repeat("ab", 32); shared {
					r.Storage.Folder, r.Storage.Key = folder, ""
				}
			}, "eu-west", "us-east", "us-east")
			eu := nodes[0]
			require.Eventually(t, func() bool { return len(eu.status(t).Ownership.Voters) == 3 }, patience(t), 50*time.Millisecond)
			join(t, eu, "r", "viewer", personOptions{listen: true, silent: true, manual: true})
			alice := join(t, eu, "r", "alice", personOptions{manual: true})
			id, directory := startLiveHLS(t, eu.http(), 180)
			v := &hlsViewer{url: directory + "90p.m3u8", names: map[int]string{}}
			v.more(t, 2)
			for name, want := range map[string]string{"live.m3u8": "max-age=10,", "90p.m3u8": "s-maxage=1,", v.names[v.next-1]: "immutable"} {
				res, _ := awaitHLS(t, directory+name)
				require.Contains(t, res.Header.Get("Cache-Control"), want)
				require.Equal(t, map[string]string{".m3u8": "application/vnd.apple.mpegurl", ".m4s": "video/iso.segment"}[path.Ext(name)], res.Header.Get("Content-Type"))
				require.Equal(t, "*", res.Header.Get("Access-Control-Allow-Origin"))
				require.Empty(t, res.Header.Get("Vary")+res.Header.Get("Set-Cookie"))
			}
			missing := func(res *http.Response) bool {
				return res.StatusCode == http.StatusNotFound && res.Header.Get("Cache-Control") == "no-store"
			}
			for _, url := range []string{
				directory + "state.json", directory + "90p_x_00001.m4s", directory + "index.m3u8", directory + "..%2F..%2Flive.m3u8",
				strings.TrimSuffix(directory, "/") + "x/live.m3u8", strings.Replace(v.url, "/default/", "/shop/", 1), strings.Replace(v.url, id, "EG_other", 1),
			} {
				res, _ := awaitHLS(t, url)
				require.True(t, missing(res), url)
			}
			live := ffmpegPlays(t, directory+"180p.m3u8")

			alice.Disconnect()
			v.more(t, 3)
			join(t, eu, "r", "alice", personOptions{manual: true})

			var recorders []mesh.Participant
			require.Eventually(t, func() bool {
				people, _ := eu.directory.Participants(t.Context(), "r")
				recorders = slices.DeleteFunc(slices.Clone(people), func(p mesh.Participant) bool {
					return !strings.HasPrefix(string(p.Identity), id)
				})
				return len(recorders) == 1
			}, patience(t), 50*time.Millisecond)
			first := v.run()
			n := nodes[slices.IndexFunc(nodes, func(n *testNode) bool { return n.cfg.ID == recorders[0].Node })]
			if variant == "drain" {
				status, text := n.ask(t, testAdminToken, http.MethodPost, "/v1/drain", "")
				require.Less(t, status, 300, text)
			} else {
				n.stop()
			}
			v.until(t, func() bool { return v.run() != first })
			require.Regexp(t, "DISCONTINUITY(-SEQUENCE:[1-9])?\n", v.text)
			v.more(t, 2)

			egress := repeatingEgress(t, eu.http())
			_, err := egress.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: id})
			require.NoError(t, err)
			v.until(t, func() bool { return strings.HasSuffix(v.text, "#EXT-X-ENDLIST\n") })
			if !shared {
				runNode(t, n.cfg) // The recording waits for the segments on its disk.
			}
			info := awaitEnd(t, egress, id)
			require.Equal(t, livekit.EgressStatus_EGRESS_COMPLETE, info.Status, info.Error)
			result := info.SegmentResults[0]
			require.Equal(t, directory+"live.m3u8", result.LivePlaylistLocation)
			whole, played := ffmpegPlays(t, result.PlaylistLocation)(), live()
			require.Len(t, whole, int(time.Duration(result.Duration)/(100*time.Millisecond)))
			require.Equal(t, whole[len(whole)-1], played[len(played)-1], "ffmpeg plays on to the end")
			_, all := awaitHLS(t, directory+"90p-all.m3u8")
			require.Contains(t, all, "90p_"+first+"_00000.m4s", "it begins before the failover")

			backend, err := token.Mint(testKey, testSecret, token.Claims{Grant: token.Grant{RoomRecord: true}}, time.Hour, time.Now())
			require.NoError(t, err)
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				status, text := eu.ask(t, backend, http.MethodGet, "/v1/recordings", "")
				require.Contains(c, text, result.PlaylistLocation, status)
			}, patience(t), 50*time.Millisecond)
			// 404 is also the answer while its node is silent, and after a 503 that has had its effect.
			var deleted, unsure bool
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				if !deleted {
					status, text, repeated := eu.askRepeating(t, backend, http.MethodDelete, "/v1/recordings/"+id, "")
					deleted, unsure = status == http.StatusNoContent, unsure || repeated
					require.True(c, deleted || unsure && status == http.StatusNotFound, "%d %s", status, text)
				}
				for _, url := range []string{v.url, directory + v.names[v.next-1]} {
					res, _, err := fetchHLS(t.Context(), http.DefaultClient, url)
					require.NoError(c, err)
					require.True(c, missing(res), url)
				}
			}, patience(t), 50*time.Millisecond)
			left, _ := filepath.Glob(filepath.Join(folder, ".hls", "*"))
			require.Empty(t, left)
		})
	}
}
