package input

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	// A second of 25 pictures, and of noise, so that no two packets are alike.
	pictures = "-f lavfi -i testsrc=s=160x90:r=25:d=1,format=yuv420p "
	noise    = "-f lavfi -i anoisesrc=d=1:r=48000:seed=1 "
	// likeOBS has the defaults of OBS.
	likeOBS = "-c:v libx264 -preset veryfast -profile:v high -bf 3 -x264-params b-adapt=0 -c:a aac -ac 2 "
)

var loopback = Options{MayReach: netip.Addr.IsLoopback}

func ffmpegIn(t testing.TB, dir, args string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), testneed.Program(t, "ffmpeg"), strings.Fields("-nostdin -v error -y "+args)...)
	cmd.Dir = dir
	return cmd
}

// encode runs ffmpeg in a new directory, and returns the path of its last argument.
func encode(t testing.TB, args string) string {
	dir := t.TempDir()
	out, err := ffmpegIn(t, dir, args).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return filepath.Join(dir, args[strings.LastIndex(args, " ")+1:])
}

func contentOf(t testing.TB, path string) []byte {
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return b
}

func serveHTTP(t testing.TB, h http.Handler) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

// played is all that an input gave.
type played struct {
	frame.Format
	video, audio []frame.Frame
	err          error // nil after io.EOF
}

func (p *played) add(f frame.Frame) error {
	if f.Audio {
		p.audio = append(p.audio, f)
	} else {
		p.video = append(p.video, f)
	}
	return nil
}

func drain(in frame.Input, err error) (p played) {
	if err != nil {
		return played{err: err}
	}
	defer in.Close()
	for p.Format = in.Format(); ; {
		f, err := in.Read()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				p.err = err
			}
			return p
		}
		p.add(f)
	}
}

// demux runs a demuxer without queue and pace. A panic is not contained.
func demux(run func(*stream, *played) error) *played {
	s, p := newStream(context.Background()), &played{}
	defer s.Close()
	s.divert = func(f frame.Frame) error {
		if len(p.video)+len(p.audio) > 1<<16 {
			return errClosed
		}
		return p.add(f)
	}
	p.err = run(s, p)
	p.Format = s.Format()
	return p
}

// probe returns the presentation times that ffprobe finds for the track "v" or "a", in decoding order.
func probe(t *testing.T, path, track string) (times []time.Duration) {
	out, err := exec.Command(testneed.Program(t, "ffprobe"), "-v", "error", "-select_streams", track, "-show_entries", "packet=pts_time", "-of", "default=nw=1:nk=1", path).Output()
	require.NoError(t, err)
	for field := range strings.FieldsSeq(string(out)) {
		seconds, err := strconv.ParseFloat(field, 64)
		require.NoError(t, err)
		times = append(times, time.Duration(seconds*float64(time.Second)))
	}
	return times
}

// requireSame checks that the frames have the times of a file's, up to one offset for both tracks, and that H.264 and H.265 decode alike.
func requireSame(t *testing.T, path string, p played, tolerance time.Duration) {
	t.Helper()
	require.NoError(t, p.err)
	var offsets []time.Duration
	for track, frames := range map[string][]frame.Frame{"v": p.video, "a": p.audio} {
		times := probe(t, path, track)
		require.Equal(t, len(times), len(frames), "frames of track %s", track)
		for i, f := range frames {
			offsets = append(offsets, f.PTS-times[i])
		}
	}
	require.LessOrEqual(t, slices.Max(offsets)-slices.Min(offsets), tolerance)
	format, ok := map[frame.Codec]string{frame.H264: "h264", frame.H265: "hevc"}[p.Video]
	if !ok {
		return
	}
	var annexB bytes.Buffer
	for _, f := range p.video {
		for _, unit := range f.Units {
			annexB.Write(append([]byte{0, 0, 0, 1}, unit...))
		}
	}
	const digest = " -an -vsync passthrough -f md5 -"
	decode := ffmpegIn(t, "", "-f "+format+" -i -"+digest)
	decode.Stdin = &annexB
	got, err := decode.CombinedOutput()
	require.NoError(t, err, "%s", got)
	want, err := ffmpegIn(t, "", "-i "+path+digest).Output()
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))
}

// pipeListener is a listener for virtual time.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

type pipeConn struct {
	net.Conn
	remote netip.AddrPort
}

func (c pipeConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }
func (l *pipeListener) Addr() net.Addr  { return &net.TCPAddr{} }
func (l *pipeListener) Close() error    { close(l.closed); return nil }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) dial(from string) net.Conn {
	client, server := net.Pipe()
	l.conns <- pipeConn{server, netip.AddrPortFrom(netip.MustParseAddr(from), 1)}
	return client
}

// background runs a server until the end of the test.
func background(t testing.TB, serve func(context.Context) error) {
	done := make(chan error, 1)
	go func() { done <- serve(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
}

// recorder accepts the key "0123456789", and reports what each encoder sent.
func recorder() (Handler, <-chan played) {
	results := make(chan played, 64)
	return func(ctx context.Context, e *Encoder) error {
		if e.Key != "0123456789" {
			return ErrKey
		}
		p := drain(e.Accept(ctx))
		results <- p
		return p.err
	}, results
}

func await[T any](t testing.TB, c <-chan T) (value T) {
	select {
	case value = <-c:
	case <-time.After(testneed.Patience):
		t.Fatal("nothing came")
	}
	return value
}
