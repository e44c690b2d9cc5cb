package broadcast

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/streamurl"
)

// sendThrough sends 100 seconds to a service that is away when away says so. It returns how late the latest packet was.
func sendThrough(t *testing.T, away func(since time.Duration) bool) (ended, latest time.Duration, err error) {
	began := time.Now()
	s := Stream{URL: "rtmp://host/app/s3cret", Video: true, Source: frames(func(i int) bool { return i <= 1000 })}
	s.Sent = func(_ int, at time.Duration) { latest = max(latest, time.Since(began)-cushion-at) }
	err = send(t.Context(), s, func(context.Context, *url.URL, Stream, Packet) (connection, error) {
		if away(time.Since(began)) {
			time.Sleep(4 * time.Second)
			return nil, errors.New("no route")
		}
		return fakeConnection(func(Packet) error {
			if away(time.Since(began)) {
				return io.EOF
			}
			return nil
		}), nil
	})
	return time.Since(began), latest, err
}

func TestServiceMayBeAwayForThirtySeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, latest, err := sendThrough(t, func(since time.Duration) bool { // twice for 24 s
			return since < 80*time.Second && since%(40*time.Second) > 16*time.Second
		})
		require.NoError(t, err)
		require.Equal(t, cushion+100*time.Second, ended)
		require.LessOrEqual(t, latest, cushion, "what fell due meanwhile is left out")

		ended, _, err = sendThrough(t, func(since time.Duration) bool { return since >= 10*time.Second })
		require.ErrorContains(t, err, "rtmp://host/app/{redacted}: no route")
		require.InDelta(t, 42.5, ended.Seconds(), 2.5)

		ended, _, err = sendThrough(t, func(time.Duration) bool { return true })
		require.Error(t, err)
		require.Equal(t, 4*time.Second, ended, "a wrong address fails at once")
	})
}

func TestServiceThatDropsEachConnectionIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Stream{URL: "rtmp://host/app/key", Video: true, Source: frames(func(i int) bool { return i < 1000 }), Sent: func(int, time.Duration) {}}
		require.Error(t, send(t.Context(), s, func(context.Context, *url.URL, Stream, Packet) (connection, error) {
			return fakeConnection(func(p Packet) error { return map[bool]error{true: io.ErrClosedPipe}[p.At > time.Second] }), nil
		}))
	})
}

func TestWebSocketFollowsNoRedirectAndNamesNoSecret(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "/s3cret", r.URL.Path)
		http.Redirect(w, r, "/elsewhere", http.StatusFound)
	}))
	address := "ws" + strings.TrimPrefix(server.URL, "http") + "/s3cret?key=s3cret2"
	s := Stream{URL: address, Audio: true, Source: frames(func(int) bool { return true })}
	err := WebSocket(t.Context(), s)
	server.Close()
	require.ErrorContains(t, err, "302")
	require.NotContains(t, err.Error(), "s3cret")
}

func TestWHIPOffersTheProfileOfTheStream(t *testing.T) {
	for profile, want := range map[byte]string{0x42: "42e01f", 0x4d: "4d001f", 0x64: "64001f"} {
		keyframe := Packet{Video: true, Data: []byte{0, 0, 0, 1, 9, 0x10, 0, 0, 0, 1, 0x67, profile, 0, 0x1f}}
		require.Contains(t, h264Of(keyframe).SDPFmtpLine, "profile-level-id="+want)
	}
}

func FuzzSRTURL(f *testing.F) {
	f.Add("srt://h:1?streamid=#!::r=a,m=publish&passphrase=0123456789&latency=20&pbkeylen=32")
	f.Add("srt://h:1?%zz&=&latency=-1")
	f.Fuzz(func(t *testing.T, address string) {
		u, err := url.Parse(address)
		if err != nil {
			return
		}
		if config, err := streamurl.SRTConfig(u); err == nil {
			require.NoError(t, config.Validate())
			if config.Passphrase != "" {
				require.Equal(t, "{redacted}", streamurl.Scrub(errors.New(config.Passphrase), u))
			}
		}
	})
}
