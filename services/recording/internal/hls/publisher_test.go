package hls

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/fmp4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

var testStream = Stream{
	Renditions: Ladder(image.Pt(320, 180), 300, []int{90}), Segment: time.Second, Framerate: 1, AudioKbps: 128, Start: time.Unix(1_700_000_000, 0),
}

// keyframe has a delimiter, the SPS and PPS of x264 for 160×90, and the start of a slice.
const keyframe = "\x00\x00\x00\x01\x09\x10\x00\x00\x00\x01\x67\x42\xc0\x0a\xda\x0a\x37\xe4\xc0\x44\x00\x00\x03\x00\x04\x00\x00\x03\x00\x50\x3c\x48\x9a\x80" +
	"\x00\x00\x00\x01\x68\xce\x0f\xc8\x00\x00\x00\x01\x65"

// disk is a storage. Its hook sees each upload, and may fail it before or after it takes effect.
type disk struct {
	*tests3.Server
	store *storage.Store
	own   bool // other nodes have other disks

	mu      sync.Mutex
	hook    func(r *http.Request) (arrives, answered bool)
	written int64
}

func newDisk(t *testing.T) *disk {
	d := &disk{Server: tests3.New()}
	var err error
	d.store, err = storage.Open(storage.Config{S3: storage.S3Config{
		Endpoint: tests3.Endpoint, Region: tests3.Region, Bucket: tests3.Bucket, AccessKey: tests3.AccessKey, Secret: tests3.Secret, PathStyle: true, Transport: d,
	}})
	require.NoError(t, err)
	return d
}

func (d *disk) RoundTrip(r *http.Request) (res *http.Response, err error) {
	arrives, answered := true, true
	d.mu.Lock()
	if d.written += max(0, r.ContentLength); d.hook != nil && r.Method == http.MethodPut {
		arrives, answered = d.hook(r)
	}
	d.mu.Unlock()
	if arrives {
		res, err = d.Server.RoundTrip(r)
	}
	if !answered {
		return nil, io.ErrUnexpectedEOF
	}
	return res, err
}

func (d *disk) text(name string) string {
	data, _ := d.Object("d/" + name)
	return string(data)
}

func (d *disk) claim(ctx context.Context, leg int) (*Publisher, error) {
	return Claim(ctx, Place{Store: d.store, OwnDisk: d.own, Directory: "d", Whole: "a/b c.m3u8"}, testStream, Owner{Leg: leg})
}

func addSegment(t *testing.T, p *Publisher, index int) error {
	var renditions [][]*Track
	for range testStream.Renditions {
		video := NewVideoTrack(1)
		require.NoError(t, video.Add(time.Duration(index)*time.Second, []byte(keyframe+p.owner.Run)))
		renditions = append(renditions, []*Track{video})
	}
	return p.Add(t.Context(), index, renditions, isOffAir(index))
}

// isOffAir makes short gaps, and one that is longer than a window.
func isOffAir(index int) bool { return index%window == 3 || index >= 30 && index < 50 }

// listed is a segment as a player understands it.
type listed struct {
	name, section, data string
	discontinuity       int
	at, offAirAt        time.Time
}

// player reloads a media playlist, and checks what RFC 8216 §6.2.1 and §6.2.2 allow to change.
type player struct {
	seen        map[int]listed // by media sequence number
	first, next int
	ended       bool
}

func (p *player) reload(t *testing.T, d *disk, name string) {
	text := d.text(name)
	if text == "" {
		return
	}
	var s listed
	sequence, count := 0, 0
	for line := range strings.Lines(text) {
		switch tag, value, _ := strings.Cut(strings.TrimSpace(line), ":"); tag {
		case "#EXT-X-MEDIA-SEQUENCE":
			sequence, _ = strconv.Atoi(value)
			require.GreaterOrEqual(t, sequence, p.first, text)
			p.first = sequence
		case "#EXT-X-DISCONTINUITY-SEQUENCE":
			s.discontinuity, _ = strconv.Atoi(value)
		case "#EXT-X-DISCONTINUITY":
			s.discontinuity++
		case "#EXT-X-MAP":
			s.section = strings.Trim(strings.TrimPrefix(value, "URI="), `"`)
			require.NoError(t, new(fmp4.Init).Unmarshal(strings.NewReader(d.text(s.section))))
		case "#EXT-X-PROGRAM-DATE-TIME":
			s.at, _ = time.Parse(time.RFC3339, value)
		case "#EXT-X-DATERANGE":
			s.offAirAt, _ = time.Parse(time.RFC3339, strings.Split(value, `"`)[3])
		case "#EXT-X-ENDLIST":
			p.ended = true
		default:
			if strings.HasPrefix(tag, "#") {
				continue
			}
			s.name, s.data = tag, d.text(tag)
			require.Equal(t, Sliding(name) && isOffAir(int(s.at.Sub(testStream.Start).Seconds())), s.offAirAt.Equal(s.at), "%s in %s", s.name, text)
			p.take(t, sequence, s)
			sequence, count, s.at, s.offAirAt = sequence+1, count+1, s.at.Add(time.Second), time.Time{}
		}
	}
	require.GreaterOrEqual(t, sequence, p.next, "no segment is taken back")
	require.True(t, count <= window || !Sliding(name))
	p.next = sequence
}

func (p *player) take(t *testing.T, sequence int, s listed) {
	if old, ok := p.seen[sequence]; ok {
		require.Equal(t, old, s)
		return
	}
	var parts fmp4.Parts
	require.NoError(t, parts.Unmarshal([]byte(s.data)))
	require.Len(t, parts, 1, "%s is listed before it is stored", s.name)
	require.Equal(t, s.at.Sub(testStream.Start), time.Duration(parts[0].Tracks[0].BaseTime)*time.Millisecond)
	for number, old := range p.seen {
		require.NotEqual(t, old.name, s.name)
		if number < sequence {
			require.True(t, old.discontinuity < s.discontinuity || old.discontinuity == s.discontinuity && old.section == s.section, "%+v, %+v", old, s)
		}
	}
	p.seen[sequence] = s
}

// Composers die at any upload, lose answers, and go on after their successor has begun, on one storage or on a disk of each node.
func TestPlaylistsOnlyGrowThroughFailures(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) { failComposers(t, rand.New(rand.NewPCG(seed, 0)), 1+2*int(seed%2)) })
		})
	}
}

func failComposers(t *testing.T, random *rand.Rand, nodes int) {
	disks := make([]*disk, nodes)
	for i := range disks {
		disks[i] = newDisk(t)
		disks[i].own = nodes > 1
	}
	viewer, now, leg := &player{seen: map[int]listed{}}, 0, 0
	var d, formerDisk *disk
	var p, former *Publisher
	for range 5 {
		if former, formerDisk = p, d; nodes > 1 || leg == 0 || random.IntN(2) == 0 { // Workers follow each other within a leg.
			leg += 1 + random.IntN(4)/3
		}
		d = disks[random.IntN(nodes)]
		var err error
		p, err = d.claim(t.Context(), leg)
		require.NoError(t, err)
		if former != nil && formerDisk == d {
			require.ErrorIs(t, addSegment(t, former, now+100), ErrSuperseded)
			require.ErrorIs(t, former.End(t.Context()), ErrSuperseded)
		}
		now = max(p.Next(), now+random.IntN(8)-3)
		for n := 1 + random.IntN(16); n > 0; n, now = n-1, now+1 {
			if random.IntN(3) == 0 {
				victim, arrives := []string{".m4s", ".mp4", stateFile, "180p.m3u8", "90p.m3u8", Live}[random.IntN(6)], random.IntN(2) == 0
				d.hook = func(r *http.Request) (bool, bool) {
					hit := strings.HasSuffix(r.URL.Path, victim)
					return !hit || arrives, !hit
				}
				err, d.hook = addSegment(t, p, now), nil
				require.True(t, err == nil || errors.Is(err, storage.ErrUnavailable), err)
				if nodes == 1 || p.begun {
					viewer.reload(t, d, "90p.m3u8")
				}
				if err == nil || n == 1 && p.begun { // It has succeeded, or dies.
					continue
				}
			}
			require.NoError(t, addSegment(t, p, now))
			viewer.reload(t, d, "90p.m3u8")
			require.Equal(t, segmentName("90p", p.owner.Run, now), viewer.seen[viewer.next-1].name)
			require.False(t, viewer.ended)
		}
	}
	last, err := d.claim(t.Context(), leg)
	require.NoError(t, err)
	require.NoError(t, last.End(t.Context()))
	viewer.reload(t, d, "90p.m3u8")
	require.True(t, viewer.ended)

	whole := &player{seen: map[int]listed{}}
	whole.reload(t, d, "90p-all.m3u8")
	require.True(t, whole.ended)
	require.Len(t, whole.seen, last.Totals().Segments)
	require.True(t, nodes > 1 || len(viewer.seen) == len(whole.seen) && viewer.next == len(whole.seen)+legSlack*(last.state.Runs[0].Leg-1)+last.state.Runs[0].First,
		"one storage skips no number")
	for _, s := range viewer.seen {
		require.True(t, nodes > 1 || strings.Contains(d.text("90p-all.m3u8"), s.name))
	}
	_, err = d.claim(t.Context(), leg-1)
	require.ErrorIs(t, err, ErrSuperseded)
}

func TestSuccessorLeavesOutWhatWasPublishedSinceItsClaim(t *testing.T) {
	d := newDisk(t)
	first, err := d.claim(t.Context(), 1)
	require.NoError(t, err)
	require.NoError(t, addSegment(t, first, 0))
	owner := d.text(ownerFile)
	second, err := d.claim(t.Context(), 2)
	require.NoError(t, err)
	d.SetObject("d/"+ownerFile, []byte(owner)) // as if both had claimed at once
	require.NoError(t, addSegment(t, first, 1))
	require.NoError(t, addSegment(t, second, 1))
	require.NoError(t, addSegment(t, second, 2))
	require.ErrorIs(t, addSegment(t, first, 2), ErrSuperseded)
	want := []string{segmentName("90p", first.owner.Run, 0), segmentName("90p", first.owner.Run, 1), segmentName("90p", second.owner.Run, 2)}
	require.Equal(t, want, Newest([]byte(d.text("90p.m3u8")), window))
}

func TestASegmentCostsTheSameAfterHours(t *testing.T) {
	d := newDisk(t)
	p, err := d.claim(t.Context(), 1)
	require.NoError(t, err)
	cost := func(index int) (requests int, written int64) {
		requests, written = d.Requests(), d.written
		require.NoError(t, addSegment(t, p, index))
		return d.Requests() - requests, d.written - written
	}
	for i := range 6 * window {
		cost(i)
	}
	requests, written := cost(6 * window)
	p.state.Runs[0].Count = 43_200 - 2*window
	for i := p.Next(); i < 43_200; i++ {
		cost(i)
	}
	lateRequests, lateWritten := cost(43_200)
	require.Equal(t, requests, lateRequests)
	require.InDelta(t, written, lateWritten, 20+window) // Later indexes have more digits.
}

func TestUploadsHaveCacheHeaders(t *testing.T) {
	d, headers := newDisk(t), map[string]string{}
	d.hook = func(r *http.Request) (bool, bool) {
		headers[path.Base(r.URL.Path)] = r.Header.Get("Content-Type") + "; " + r.Header.Get("Cache-Control")
		return true, true
	}
	p, err := d.claim(t.Context(), 1)
	require.NoError(t, err)
	require.NoError(t, addSegment(t, p, 0))
	require.NoError(t, p.End(t.Context()))
	for name, want := range map[string]string{
		segmentName("90p", p.owner.Run, 0): "video/iso.segment; public, max-age=86400, immutable",
		initName("90p", p.owner.Run):       "video/mp4; public, max-age=86400, immutable",
		"90p.m3u8":                         "application/vnd.apple.mpegurl; public, max-age=0, s-maxage=1,",
		Live:                               "application/vnd.apple.mpegurl; public, max-age=10,",
		"90p-all.m3u8":                     "application/vnd.apple.mpegurl; public, max-age=10,",
		"b c.m3u8":                         "application/vnd.apple.mpegurl; public, max-age=10,",
		stateFile:                          "application/json; no-store",
	} {
		require.True(t, strings.HasPrefix(headers[name], want), "%s: %s", name, headers[name])
	}
	copied, _ := d.Object("a/b c.m3u8")
	require.True(t, bytes.HasSuffix(copied, []byte("\n../d/90p-all.m3u8\n")), "%s", copied)
}

func TestLadderOfRenditions(t *testing.T) {
	heights := []int{180, 720, 360, 360}
	for size, want := range map[image.Point]string{
		{1920, 1080}: "[{1080p (1920,1080) 3000} {720p (1280,720) 1632} {360p (640,360) 577} {180p (320,180) 204}]",
		{720, 1280}:  "[{720p (720,1280) 3000} {360p (360,640) 1060} {180p (180,320) 375}]",
		{666, 400}:   "[{400p (666,400) 3000} {180p (300,180) 905}]",
		{160, 90}:    "[{90p (160,90) 3000}]",
		{}:           "[{audio (0,0) 0}]",
	} {
		require.Equal(t, want, fmt.Sprint(Ladder(size, 3000, heights)))
	}
}
