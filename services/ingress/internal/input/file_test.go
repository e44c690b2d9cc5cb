package input

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// hurried reads a stream without its pace.
type hurried struct{ *stream }

func (h hurried) Read() (frame.Frame, error) {
	if f, ok := <-h.frames; ok {
		return f, nil
	}
	return h.stream.Read()
}

func pullFile(t *testing.T, path string) played {
	in, err := Pull(t.Context(), serveHTTP(t, http.FileServer(http.Dir(filepath.Dir(path))))+"/"+filepath.Base(path), loopback)
	if err == nil {
		require.True(t, in.(*stream).paced)
		in = hurried{in.(*stream)}
	}
	return drain(in, err)
}

func TestPulledFilesHaveTheFramesThatFfmpegFinds(t *testing.T) {
	t.Parallel()
	source := encode(t, pictures+noise+likeOBS+"-g 10 in.mp4")
	copied, hls := "-i "+source+" -c copy ", "-f hls -hls_time 0.6 -hls_list_size 0 "
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte("0123456789abcdef"), 0o600))
	for name, c := range map[string]struct {
		args         string
		video, audio frame.Codec
		like         string
	}{
		"MP4, moov last":   {args: copied + "a.mp4"},
		"MP4, moov first":  {args: copied + "-movflags +faststart a.mp4"},
		"MP4, fragmented":  {args: copied + "-movflags frag_keyframe+empty_moov a.mp4"},
		"QuickTime":        {args: copied + "a.mov"},
		"TS, 33 bits wrap": {args: copied + "-output_ts_offset 95441.8 a.ts", like: source},
		"FLV":              {args: copied + "a.flv"},
		"Matroska":         {args: copied + "a.mkv"},
		"HLS of TS":        {args: copied + hls + "a.m3u8"},
		"HLS of fMP4":      {args: copied + hls + "-hls_segment_type fmp4 a.m3u8", like: source},
		"HLS byte ranges":  {args: copied + hls + "-hls_flags single_file a.m3u8", like: source},
		"H.265 in MP4":     {args: pictures + "-c:v libx265 -x265-params log-level=0 a.mp4", video: frame.H265},
		"H.265, Opus, TS":  {args: pictures + noise + "-c:v libx265 -x265-params log-level=0 -c:a libopus a.ts", video: frame.H265, audio: frame.Opus},
		"WebM":             {args: pictures + noise + "-c:v libvpx -deadline realtime -c:a libopus a.webm", video: frame.VP8, audio: frame.Opus},
		"VP9, MP3 in MP4":  {args: pictures + noise + "-c:v libvpx-vp9 -deadline realtime -c:a libmp3lame a.mp4", video: frame.VP9, audio: frame.MP3},
		"AV1 in Matroska":  {args: pictures + "-c:v libaom-av1 -usage realtime -cpu-used 8 a.mkv", video: frame.AV1},
		"MP3":              {args: noise + "-ar 22050 -write_xing 0 a.mp3", audio: frame.MP3},
		"ADTS":             {args: noise + "a.aac", audio: frame.AAC},
		"Ogg Opus":         {args: noise + "a.opus", audio: frame.Opus},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if c.video == "" && c.audio == "" {
				c.video, c.audio = frame.H264, frame.AAC
			}
			path := encode(t, c.args)
			p := pullFile(t, path)
			requireSame(t, cmp.Or(c.like, path), p, 2*time.Millisecond)
			require.Equal(t, []frame.Codec{c.video, c.audio}, []frame.Codec{p.Video, p.Audio})
		})
	}
	t.Run("HLS with AES-128, variants and its audio apart", func(t *testing.T) {
		t.Parallel()
		info := secret + ".info"
		require.NoError(t, os.WriteFile(info, []byte("key\n"+secret+"\n"), 0o600))
		dir := filepath.Dir(encode(t, copied+hls+"-hls_key_info_file "+info+" -an video.m3u8"))
		out, err := ffmpegIn(t, dir, "-copyts "+copied+hls+"-vn -avoid_negative_ts disabled audio.m3u8").CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.NoError(t, os.WriteFile(dir+"/key", contentOf(t, secret), 0o600))
		require.NoError(t, os.WriteFile(dir+"/all.m3u8", []byte(`#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="other",URI="missing.m3u8"
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="main",DEFAULT=YES,URI="audio.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=100000,AUDIO="a"
small.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=3000000,AUDIO="a"
video.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=40000000,AUDIO="a"
huge.m3u8
`), 0o600))
		requireSame(t, source, pullFile(t, dir+"/all.m3u8"), 100*time.Millisecond) // The two were muxed apart.
	})
}

func TestOtherAudioOfAFileBecomesOpus(t *testing.T) {
	t.Parallel()
	for args, pictureCount := range map[string]int{noise + "-c:a libvorbis a.ogg": 0, noise + "a.wav": 0, noise + "a.flac": 0, pictures + noise + "-c:a libvorbis a.mkv": 25} {
		p := pullFile(t, encode(t, args))
		require.NoError(t, p.err, args)
		require.Equal(t, frame.Opus, p.Audio)
		require.InDelta(t, 50, len(p.audio), 2)
		require.Len(t, p.video, pictureCount)
	}
}

func TestUnknownCodecOfAFileIsNamed(t *testing.T) {
	t.Parallel()
	for args, name := range map[string]string{
		pictures + "a.ts": "MPEG-2", noise + "a.ts": "MP2", noise + "-c:a ac3 a.ts": "AC-3", pictures + "a.flv": "Sorenson",
		pictures + "-c:v mpeg4 a.mp4": "MPEG-4 Part 2", pictures + "-c:v mjpeg a.mkv": "MJPEG", pictures + noise + "-c:v libvpx -c:a aac a.ts": "VP8",
		pictures + "a.avi": "none of HLS",
	} {
		err := pullFile(t, encode(t, args)).err
		require.ErrorIs(t, err, frame.ErrCodec, args)
		require.ErrorContains(t, err, name)
	}
}

// padded returns an MP4 file whose moov follows a gap.
func padded(t *testing.T, gap int) (path string, content []byte) {
	path = encode(t, pictures+noise+likeOBS+"a.mp4")
	b := contentOf(t, path)
	moov := bytes.LastIndex(b, []byte("moov")) - 4
	return path, slices.Concat(b[:moov], []byte{byte(gap >> 24), byte(gap >> 16), byte(gap >> 8), byte(gap)}, []byte("free"), make([]byte, gap-8), b[moov:])
}

type countingReader struct {
	io.ReadSeeker
	n *atomic.Int64
}

func (r countingReader) Read(p []byte) (int, error) {
	r.n.Add(int64(len(p)))
	return r.ReadSeeker.Read(p)
}

func TestDistantMoovIsFetchedByRange(t *testing.T) {
	t.Parallel()
	path, content := padded(t, 48<<20)
	var read atomic.Int64
	url := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/plain" {
			r.Header.Del("Range")
		}
		http.ServeContent(w, r, "a.mp4", time.Time{}, countingReader{bytes.NewReader(content), &read})
	}))
	requireSame(t, path, drain(Pull(t.Context(), url, loopback)), time.Millisecond)
	require.Less(t, read.Load(), int64(len(content)/2))
	require.ErrorIs(t, drain(Pull(t.Context(), url+"/plain", loopback)).err, errNoRanges)
}

func TestBrokenDownloadGoesOnOrFails(t *testing.T) {
	t.Parallel()
	path := encode(t, pictures+noise+likeOBS+"a.ts")
	content := contentOf(t, path)
	url := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") != "" && r.URL.Path != "/plain" {
			http.ServeContent(w, r, "a.ts", time.Time{}, bytes.NewReader(content))
			return
		}
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		w.Write(content[:len(content)/2])
	}))
	requireSame(t, path, drain(Pull(t.Context(), url, loopback)), time.Millisecond)
	require.ErrorContains(t, drain(Pull(t.Context(), url+"/plain", loopback)).err, errLost.Error())
}

// RFC 8216 §6.3.3, §4.3.2.3, §4.3.2.5.
func TestLivePlaylistIsFollowedOverFailuresAndANewMap(t *testing.T) {
	t.Parallel()
	const hls = "-c:v libx264 -g 5 -sc_threshold 0 -f hls -hls_time 0.2 -hls_list_size 0 -hls_segment_type fmp4 a.m3u8"
	mux := http.NewServeMux()
	mux.Handle("/old/", http.StripPrefix("/old", http.FileServer(http.Dir(filepath.Dir(encode(t, pictures+hls))))))
	mux.Handle("/new/", http.StripPrefix("/new", http.FileServer(http.Dir(filepath.Dir(encode(t, pictures+"-s 80x46 "+hls))))))
	list := func(first int, entries ...string) string {
		text := fmt.Sprintf("#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXT-X-MAP:URI=\"old/init.mp4\"\n", first)
		for _, e := range entries {
			if !strings.HasPrefix(e, "#") {
				e = "#EXTINF:0.2,\n" + e + ".m4s"
			}
			text += e + "\n"
		}
		return text
	}
	answers := []string{
		list(0, "old/a0", "old/a1", "old/a2", "old/a3"), "", list(0, "old/a0", "old/a1", "old/a2"),
		list(3, "old/a3", "old/a4", "#EXT-X-DISCONTINUITY", `#EXT-X-MAP:URI="new/init.mp4"`, "new/a0", "#EXT-X-ENDLIST"),
	}
	var loads atomic.Int32
	mux.HandleFunc("/live", func(w http.ResponseWriter, _ *http.Request) {
		answer := answers[loads.Add(1)-1]
		if answer == "" {
			w.WriteHeader(http.StatusBadGateway)
		}
		io.WriteString(w, answer)
	})
	p := drain(Pull(t.Context(), serveHTTP(t, mux)+"/live", loopback))
	require.NoError(t, p.err)
	require.Len(t, p.video, 5*5)
	require.Equal(t, p.video[0].Units[0], p.video[15].Units[0], "the SPS")
	require.NotEqual(t, p.video[0].Units[0], p.video[20].Units[0])
}

func TestEndlessPlaylistsSegmentsAndKeysAreRefused(t *testing.T) {
	t.Parallel()
	url := serveHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n")
		switch r.URL.Path {
		case "/key":
			io.WriteString(w, "#EXT-X-KEY:METHOD=AES-128,URI=\"endless\"\n#EXTINF:1,\nkey\n")
		case "/map":
			io.WriteString(w, "#EXT-X-MAP:URI=\"endless\"\n#EXTINF:1,\nkey\n")
		default:
			io.Copy(w, rand.NewChaCha8([32]byte{}))
		}
	}))
	for path, what := range map[string]string{"/endless": "the playlist", "/key": "the key", "/map": "the initialization segment"} {
		require.ErrorContains(t, drain(Pull(t.Context(), url+path, loopback)).err, what+" has more than")
	}
}

func readContainer(b []byte) *played {
	return demux(func(s *stream, _ *played) error {
		r := bufio.NewReader(bytes.NewReader(b))
		switch kind, _ := sniff(b[:min(len(b), sniffBytes)]); kind {
		case containerMP4:
			return newMP4(s).read(bytes.NewReader(b))
		case containerFLV:
			return readFLV(s, r)
		case containerMatroska:
			return readMatroska(s, r)
		case containerAudio:
			return readAudio(s, r, &unwrapper{})
		}
		ts := newTS(s, &unwrapper{})
		ts.eager = true
		_, err := ts.Write(b)
		return cmp.Or(err, ts.flush())
	})
}

func containerSeeds(t testing.TB) (seeds [][]byte) {
	const tiny = "-f lavfi -i color=s=16x16:d=0.2 -f lavfi -i anullsrc=d=0.1 "
	dir := filepath.Dir(encode(t, tiny+likeOBS+"a.mp4 "+likeOBS+"-movflags frag_keyframe+empty_moov b.mp4 "+likeOBS+"a.flv "+likeOBS+"a.mkv "+
		likeOBS+"a.ts -c:v libx264 -c:a libopus b.ts a.mp3"))
	paths, _ := filepath.Glob(dir + "/*")
	for _, path := range paths {
		seeds = append(seeds, contentOf(t, path))
	}
	return seeds
}

func requireBounded(t *testing.T, p *played) {
	for _, f := range slices.Concat(p.video, p.audio) {
		require.True(t, sizeOf(f) > 0 && sizeOf(f) <= maxFrameBytes)
		require.False(t, slices.ContainsFunc(f.Units, func(unit []byte) bool { return len(unit) == 0 }))
	}
}

func FuzzIngressContainers(f *testing.F) {
	for _, seed := range containerSeeds(f) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) { requireBounded(t, readContainer(b)) })
}

func TestDamagedFilesEndWithoutAPanic(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for _, seed := range containerSeeds(t) {
		whole := readContainer(seed)
		require.NoError(t, whole.err)
		require.NotEmpty(t, whole.audio)
		for range 500 {
			b := bytes.Clone(seed)
			for range 1 + random.IntN(8) {
				b[random.IntN(len(b))] = []byte{0, 1, 0xff, byte(random.Uint32())}[random.IntN(4)]
			}
			requireBounded(t, readContainer(b[:len(b)-random.IntN(2)*random.IntN(len(b))]))
		}
	}
}

func FuzzIngressPlaylist(f *testing.F) {
	f.Add("#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MAP:URI=\"i\",BYTERANGE=\"1@2\"\n#EXTINF:1,\n#EXT-X-BYTERANGE:5\na\n")
	f.Add("#EXTM3U\n#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"a\",NAME=\"n\",URI=\"a\"\n#EXT-X-STREAM-INF:BANDWIDTH=1,AUDIO=\"a\"\nv\n")
	base, _ := parseURL("http://127.0.0.1/")
	f.Fuzz(func(t *testing.T, text string) {
		r := &rendition{p: &puller{url: base}, s: newStream(t.Context())}
		r.choose(base, []byte(text))
		if r.parse(base, []byte(text)) == nil {
			require.GreaterOrEqual(t, len(r.maps), len(r.list.Segments))
			require.GreaterOrEqual(t, r.next, r.list.MediaSequence)
		}
	})
}

func TestPictureLeavesMPEGTSBeforeTheNextBegins(t *testing.T) {
	t.Parallel()
	content := contentOf(t, encode(t, pictures+"-c:v libx264 -tune zerolatency -x264-params slices=3 a.ts"))
	begun, late := 0, 0
	p := demux(func(s *stream, p *played) error {
		ts := newTS(s, &unwrapper{})
		ts.eager = true
		for packet := range slices.Chunk(content, tsPacketBytes) {
			if bytes.HasPrefix(packet, []byte{tsSync, 0x41, 0}) {
				late += begun - len(p.video)
				begun++
			}
			if _, err := ts.Write(packet); err != nil {
				return err
			}
		}
		return ts.flush()
	})
	require.Equal(t, readContainer(content).video, p.video)
	require.Len(t, p.video, 25)
	require.LessOrEqual(t, late, provenEnds+1, "one may fill its last packet exactly")
}
