package compose

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	srt "github.com/datarhei/gosrt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestSRTCarriesPictureAndSound(t *testing.T) {
	t.Parallel()
	f := shortCall(t)
	listener, err := srt.Listen("srt", "127.0.0.1:0", srt.DefaultConfig())
	require.NoError(t, err)
	defer listener.Close()
	var served sync.WaitGroup
	served.Go(func() {
		request, err := listener.Accept2()
		if !assert.NoError(t, err) {
			return
		}
		assert.Equal(t, "#!::r=live,m=publish", request.StreamId())
		assert.NoError(t, request.SetPassphrase("s3cret-s3cret"))
		conn, err := request.Accept()
		if assert.NoError(t, err) {
			data, _ := io.ReadAll(conn)
			assert.NoError(t, os.WriteFile(f.path("got.ts"), data, 0o600))
		}
	})
	job := f.job(Output{Format: SRT, URL: "srt://" + listener.Addr().String() + "?streamid=#!::r=live,m=publish&passphrase=s3cret-s3cret&latency=5000"})
	job.SampleRate = 44100
	require.Equal(t, "srt://"+listener.Addr().String()+"/{redacted}", mustRun(t, job)[0].Location)
	served.Wait()
	assert.InDelta(t, rampAt(2*time.Second), play(t, f.path("got.ts"), true, false).brightness(2*time.Second, 50, 20), 1.5)
	assert.InDelta(t, targetLevel, listen(t, f.path("got.ts"), 0).level(2*time.Second, 3*time.Second), 0.015)
}

// soundServer takes sound by WebSocket.
type soundServer struct {
	URL     string
	samples atomic.Int64
	closed  chan struct{} // the fields below are valid afterwards
	film
	texts map[string]time.Duration // with the length of the sound before each
}

func newSoundServer(t *testing.T) *soundServer {
	s := &soundServer{closed: make(chan struct{}), texts: map[string]time.Duration{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(s.closed)
		assert.Equal(t, "audio/x-raw", r.Header.Get("Content-Type"))
		assert.Equal(t, "key=s3cret", r.URL.RawQuery)
		conn, err := websocket.Accept(w, r, nil)
		if !assert.NoError(t, err) {
			return
		}
		defer conn.CloseNow()
		assert.NoError(t, conn.Write(r.Context(), websocket.MessageText, []byte(strings.Repeat("a transcript ", 5000))))
		for {
			kind, data, err := conn.Read(r.Context())
			if err != nil {
				assert.Equal(t, websocket.StatusNormalClosure, websocket.CloseStatus(err))
				return
			}
			if kind == websocket.MessageText {
				s.texts[string(data)] = fromSamples(int64(len(s.sound)))
				continue
			}
			for ; len(data) >= 4; data = data[4:] {
				s.sound = append(s.sound, float64(int16(binary.LittleEndian.Uint16(data)))/fullScale)
			}
			s.samples.Store(int64(len(s.sound)))
		}
	}))
	t.Cleanup(server.Close)
	s.URL = "ws" + strings.TrimPrefix(server.URL, "http") + "/in?key=s3cret"
	return s
}

func TestSourceToAWebSocket(t *testing.T) {
	t.Parallel()
	f, tone, server := newFixture(t), clipOf(t, "tone"), newSoundServer(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.ScreenAudio, "a.webm", tone.between(0, time.Second).then(0, tone.between(2*time.Second, 3*time.Second)))
	f.events("001-a", timeline.Event{At: 1000, Type: timeline.Muted}, timeline.Event{At: 2000, Type: timeline.Unmuted}, ended(3000))
	job := f.job(Output{Format: WebSocket, URL: server.URL})
	job.AudioOnly, job.Verbatim = true, true
	require.NotContains(t, mustRun(t, job)[0].Location, "s3cret")
	<-server.closed
	require.Len(t, server.sound, 3*48000)
	require.Equal(t, map[string]time.Duration{`{"muted":true}`: time.Second, `{"muted":false}`: 2 * time.Second}, server.texts)
	assert.InDelta(t, 0.088, server.level(2200*ms, 2900*ms), 0.005, "the loudness of the clip")
	assert.Less(t, server.level(1200*ms, 1900*ms), 0.001)
}

func TestOnlyPublicKeepsAStreamToItsNetworks(t *testing.T) {
	t.Parallel()
	f, server := newFixture(t), newSoundServer(t)
	f.events("001-a", began(0))
	f.source("001-a", 0, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone").between(0, time.Second))
	f.events("001-a", ended(1000))
	job := f.job(Output{Format: WebSocket, URL: server.URL})
	job.AudioOnly = true
	for _, private := range []bool{true, false} {
		job.Guard(dialguard.Policy{Private: private})
		_, err := Run(t.Context(), job, nil)
		require.ErrorContains(t, err, "an address that is not public")
		require.ErrorContains(t, err, "recording.webhook_networks")
	}
	job.Networks = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
	require.Positive(t, mustRun(t, job)[0].Size)
	<-server.closed
}

// A job in a child process begins without outputs. The second stream joins the pass of the first, and the third gets a new one.
// The fourth takes the index of the third.
func TestStreamsAreAddedAndRemoved(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	f := newFixture(t)
	servers := []*soundServer{newSoundServer(t), newSoundServer(t), newSoundServer(t), newSoundServer(t)}
	var outputs []Output
	job := f.job()
	leg := newRecorder(t, job.Store, "001-a")
	leg.write("a.webm", clipOf(t, "tone").bytes(t))
	leg.write(timeline.FileName, lines(began(0), fileEvent(0, "ada", timeline.Microphone, "a.webm"), timeline.Event{At: 3000, Type: timeline.Alive}))
	job.Live, job.AudioOnly, job.AwaitsStreams, job.Latest = true, true, true, func() []Output { return outputs }
	add := func(i int) { outputs = append(outputs, Output{Format: WebSocket, URL: servers[i].URL}) }
	closed := func(i int) bool {
		select {
		case <-servers[i].closed:
			return true
		default:
			return false
		}
	}
	steps := []struct {
		when func() bool
		do   func()
	}{
		{func() bool { return true }, func() { add(0) }},
		{func() bool { return servers[0].samples.Load() > 0 }, func() { add(1) }},
		{func() bool { return servers[1].samples.Load() > 0 }, func() { outputs[0].RemovedAt = time.Now() }},
		{func() bool { return closed(0) }, func() { assert.False(t, closed(1)); outputs[1].RemovedAt = time.Now() }},
		{func() bool { return closed(1) }, func() { add(2) }},
		{func() bool { return servers[2].samples.Load() > 0 }, func() {
			outputs[2] = Output{Format: WebSocket, URL: servers[3].URL, Generation: 1}
		}},
		{func() bool { return closed(2) && servers[3].samples.Load() > 0 }, func() {
			leg.write(timeline.FileName, lines(ended(3000)))
			leg.close()
		}},
	}
	ctx, cancel := context.WithTimeout(t.Context(), testneed.Patience)
	defer cancel()
	results, err := Exec(ctx, []string{self, serveArgument}, job, func(Progress) {
		if len(steps) > 0 && steps[0].when() {
			steps[0].do()
			steps = steps[1:]
		}
	})
	require.Empty(t, steps)
	require.NoError(t, err)
	require.Len(t, results, 3)
	require.Equal(t, 1, results[2].Generation)
	servers = slices.Delete(servers, 2, 3)
	for i, r := range results {
		<-servers[i].closed
		require.Empty(t, r.Error)
		require.Positive(t, r.Size)
	}
}

func TestWorkerLearnsOfStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job, added := newFixture(t).job(), Output{Format: RTMP, URL: "rtmp://host.invalid/app/key"}
		var latest latestOutputs
		job.Live, job.AwaitsStreams, job.Latest = true, true, latest.get
		w := &Worker{Store: job.Store, WorkDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
		w.run = func(ctx context.Context, job Job, _ func(Progress)) ([]Result, error) {
			latest.Store(&[]Output{added})
			err := wait.Sleep(ctx, 3*queuePoll)
			assert.Equal(t, []Output{added}, job.Latest())
			return []Result{{}}, err
		}
		var wg sync.WaitGroup
		t.Cleanup(wg.Wait)
		wg.Go(func() { assert.NoError(t, w.Run(t.Context())) })
		results, err := Submit(t.Context(), job, nil)
		require.NoError(t, err)
		require.Len(t, results, 1)
	})
}

func TestStreamURLs(t *testing.T) {
	for address, want := range map[string]string{
		"srt://h.invalid:9000?mode=caller&pkt_size=1316&streamid=s3cret": "",
		"WSS://h.invalid/s3cret":                 "",
		"file:///s3cret":                         "begins with rtmp",
		"twitch://s3cret":                        "begins with rtmp",
		"ws:///s3cret":                           "wss://host/path",
		"srt://h.invalid?streamid=s3cret":        "srt://host:port",
		"srt://:9000?streamid=s3cret":            "srt://host:port",
		"srt://h.invalid:9000/s3cret":            "srt://host:port",
		"srt://h.invalid:9000?mode=listener":     "mode must be caller",
		"srt://h.invalid:9000?passphrase=s3cret": "passphrase must have 10 to 79",
		"srt://h.invalid:9000?latency=200000":    "milliseconds",
		"srt://h.invalid:9000?maxbw=s3cret":      "maxbw must be left out",
		"srt://h.invalid:9000?s3cret":            "must be left out",
	} {
		_, err := StreamTo(address)
		if want == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "s3cret")
	}
}
