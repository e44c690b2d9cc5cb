package broadcast

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/streamurl"
)

// frames returns ten pictures a second with a keyframe each second, as long as more says so.
func frames(more func(i int) bool) Source {
	i := -1
	return func(context.Context) (Packet, error) {
		if i++; !more(i) {
			return Packet{}, io.EOF
		}
		return Packet{At: time.Duration(i) * 100 * time.Millisecond, Video: true, Keyframe: i%10 == 0, Data: []byte{0, 0, 0, 1, 0x65, 1, 2, 3}}, nil
	}
}

type fakeConnection func(Packet) error

func (c fakeConnection) write(p Packet) error { return c(p) }
func (fakeConnection) close()                 {}

func TestKeepsPaceAndDialsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var sent []time.Duration
		s := Stream{URL: "rtmp://host/app/s3cret", Video: true, Source: frames(func(i int) bool { return i < 50 })}
		s.Sent = func(_ int, at time.Duration) {
			if at < time.Second || at >= 3*time.Second { // between them it catches up
				require.Equal(t, cushion+at, time.Since(began))
			}
			sent = append(sent, at)
		}
		dials := 0
		require.NoError(t, send(t.Context(), s, func(_ context.Context, _ *url.URL, _ Stream, first Packet) (connection, error) {
			require.True(t, first.Keyframe)
			if dials++; dials == 2 {
				return nil, errors.New("refused")
			}
			return fakeConnection(func(p Packet) error {
				if dials == 1 && p.At == 500*time.Millisecond {
					return io.EOF
				}
				return nil
			}), nil
		}))
		require.Equal(t, []time.Duration{400 * time.Millisecond, 2 * time.Second}, sent[4:6])
		require.Len(t, sent, 35)
	})
}

func TestURLs(t *testing.T) {
	for raw, want := range map[string][2]string{
		"rtmp://a.example/live2/s3cret":    {"rtmp://a.example/live2/{redacted}", "live2 s3cret"},
		"rtmps://a.example/x/y/key?s3cret": {"rtmps://a.example/x/{redacted}", "x/y key?s3cret"},
		"rtmp://a.example/s3cret":          {"rtmp://a.example/{redacted}", "s3cret "},
	} {
		u, err := url.Parse(raw)
		require.NoError(t, err)
		app, key := streamurl.SplitRTMP(u)
		require.Equal(t, want, [2]string{Redact(raw), app + " " + key})
		require.NotContains(t, streamurl.Scrub(errors.New("no stream "+raw), u), "s3cret")
	}
}

func TestWHIP(t *testing.T) {
	pc, err := newPeerConnection("localhost", h264Codec, nil)
	require.NoError(t, err)
	defer pc.Close()
	timestamps, deleted := make(chan uint32, 2), make(chan struct{})
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for range cap(timestamps) {
			if p, _, err := track.ReadRTP(); err == nil {
				timestamps <- p.Timestamp - 9000*uint32(p.SequenceNumber)
			}
		}
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		offer, _ := io.ReadAll(r.Body)
		switch token := r.Header.Get("Authorization"); {
		case token != "Bearer s3cret":
			http.Error(w, "unknown: "+token, http.StatusUnauthorized)
		case r.Method == http.MethodDelete && r.URL.Path == "/session":
			close(deleted)
		default:
			assert.NoError(t, pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: string(offer)}))
			answer, _ := pc.CreateAnswer(nil)
			gathered := webrtc.GatheringCompletePromise(pc)
			assert.NoError(t, pc.SetLocalDescription(answer))
			<-gathered
			w.Header().Set("Location", "/session")
			w.WriteHeader(http.StatusCreated)
			io.WriteString(w, pc.LocalDescription().SDP)
		}
	}))
	defer server.Close()

	s := Stream{Video: true, Audio: true, Sent: func(int, time.Duration) {}}
	s.URL, s.Source = strings.Replace(server.URL, "//", "//:wr0ng@", 1)+"/whip", frames(func(int) bool { return true })
	err = WHIP(t.Context(), s)
	require.ErrorContains(t, err, "401 Unauthorized: unknown: Bearer {redacted}")

	s.URL, s.Source = server.URL+"/whip#s3cret", frames(func(int) bool { return len(timestamps) < cap(timestamps) })
	var asked atomic.Int32
	s.MayReach = func(a netip.Addr) bool { asked.Add(1); return a.IsLoopback() }
	require.NoError(t, WHIP(t.Context(), s))
	require.Greater(t, asked.Load(), int32(2), "the offer, the deletion, and the candidates of the answer")
	require.Equal(t, <-timestamps, <-timestamps, "100 ms are 9000 ticks")
	<-deleted
}
