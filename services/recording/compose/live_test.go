package compose

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// recorder writes a leg as a node does.
type recorder struct {
	t      *testing.T
	upload *storage.Upload
	files  map[string]io.WriteCloser
}

func newRecorder(t *testing.T, c storage.Config, leg string) *recorder {
	spool := storage.NewSpool(t.TempDir(), slog.New(slog.DiscardHandler))
	c.UploadInterval = 100 * ms
	upload, err := spool.Begin(c, testID+"/"+leg)
	require.NoError(t, err)
	done := make(chan error)
	go func() { done <- spool.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	return &recorder{t, upload, map[string]io.WriteCloser{}}
}

func (r *recorder) write(name string, data []byte) {
	var err error
	if r.files[name] == nil {
		r.files[name], err = r.upload.Create(name)
		require.NoError(r.t, err)
	}
	_, err = r.files[name].Write(data)
	require.NoError(r.t, err)
}

func (r *recorder) close() {
	for _, f := range r.files {
		require.NoError(r.t, f.Close())
	}
	r.upload.Close()
	<-r.upload.Done()
}

func TestLiveFollowsIntoAnotherLeg(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	job := f.job(Output{Format: HLS, Path: "live.m3u8", SegmentSeconds: 1})
	job.Live = true
	video, audio := clipOf(t, "ramp").between(0, 5*time.Second).bytes(t), clipOf(t, "tone").between(0, 5*time.Second).bytes(t)
	first := newRecorder(t, job.Store, "001-a")
	first.write("v.webm", video[:len(video)*9/10])
	first.write("a.webm", audio[:len(audio)*9/10])
	first.write("s.mkv", clipOf(t, "h264").between(0, 100*ms).bytes(t))
	first.write(timeline.FileName, lines(began(0), fileEvent(0, "ada", timeline.Camera, "v.webm"), fileEvent(0, "ada", timeline.Microphone, "a.webm"),
		fileEvent(0, "ada", timeline.Screen, "s.mkv"), timeline.Event{At: 1500, Type: timeline.FileEnded, File: "s.mkv"},
		timeline.Event{At: 5000, Type: timeline.Alive}))

	failed := false
	results, err := Run(t.Context(), job, func(p Progress) {
		if p.Outputs[0].Segments == 0 || failed {
			return
		}
		require.Zero(t, p.Total)
		require.FileExists(t, f.path("live_00000.ts"))
		first.write("v.webm", video[len(video)*9/10:])
		first.write("a.webm", audio[len(audio)*9/10:])
		first.close()
		second := newRecorder(t, job.Store, "002-b")
		second.write("v.webm", clipOf(t, "vp9").bytes(t))
		second.write(timeline.FileName, lines(began(7000), timeline.Event{At: 5000, Type: timeline.Gap, Until: 7000},
			fileEvent(7000, "ada", timeline.Camera, "v.webm"), ended(8000)))
		second.close()
		failed = true
	})
	require.NoError(t, err)
	require.Equal(t, 8, results[0].Segments)
	film := play(t, results[0].Location, true, true)
	assert.InDelta(t, 150, film.brightness(0, 25, 40), 2, "the only frame of a file that still grows")
	assert.InDelta(t, rampAt(1500*ms), film.brightness(1500*ms, 50, 20), 2)
	assert.InDelta(t, rampAt(4900*ms), film.brightness(4900*ms, 50, 20), 2)
	assert.InDelta(t, targetLevel, film.level(4600*ms, 4950*ms), 0.015)
	assert.InDelta(t, background, film.brightness(6*time.Second, 50, 20), 2, "the card")
	assert.InDelta(t, 200, film.brightness(7*time.Second, 50, 20), 3)
}

// The stream begins near the newest event, and goes on though nothing more is recorded.
func TestLiveStreamOutlastsAStall(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	refusing, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer refusing.Close()
	go func() {
		if conn, err := refusing.Accept(); err == nil {
			conn.Close()
		}
	}()
	finish, served := make(chan struct{}), make(chan struct{})
	var pictures, sounds atomic.Int64
	go func() {
		defer close(served)
		conn, err := listener.Accept()
		if !assert.NoError(t, err) {
			return
		}
		defer conn.Close()
		server := &gortmplib.ServerConn{RW: conn}
		reader := &gortmplib.Reader{Conn: server}
		if !assert.NoError(t, server.Initialize()) || !assert.NoError(t, server.AcceptConn()) || !assert.NoError(t, reader.Initialize()) {
			return
		}
		assert.Equal(t, "/live/s3cret", server.URL.Path)
		reader.OnDataH264(reader.Tracks()[0], func(at, _ time.Duration, _ [][]byte) {
			if pictures.Add(1); at == 4*time.Second {
				close(finish)
			}
		})
		reader.OnDataMPEG4Audio(reader.Tracks()[1], func(time.Duration, []byte) { sounds.Add(1) })
		for reader.Read() == nil {
			continue
		}
	}()

	f := newFixture(t)
	job := f.job(Output{Format: RTMP, URL: "rtmp://" + listener.Addr().String() + "/live/s3cret"},
		Output{Format: RTMP, URL: "rtmp://" + refusing.Addr().String() + "/live/s3cret"})
	job.Live, job.Finish = true, finish
	leg := newRecorder(t, job.Store, "001-a")
	leg.write("v.webm", clipOf(t, "ramp").between(0, 2*time.Second).bytes(t))
	leg.write(timeline.FileName, lines(began(0), fileEvent(60_000, "ada", timeline.Camera, "v.webm"), timeline.Event{At: 63_000, Type: timeline.Alive}))
	ctx, cancel := context.WithTimeout(t.Context(), testneed.Patience)
	defer cancel()
	results, err := Run(ctx, job, func(p Progress) { require.GreaterOrEqual(t, p.Done, 58*time.Second) })
	require.NoError(t, err)
	<-served
	require.Empty(t, results[0].Error)
	require.Equal(t, "rtmp://"+listener.Addr().String()+"/live/{redacted}", results[0].Location)
	require.Greater(t, pictures.Load(), int64(40))
	require.Greater(t, sounds.Load(), int64(180))
	require.Contains(t, results[1].Error, refusing.Addr().String())
	require.NotContains(t, results[1].Error, "s3cret")
}
