package broadcast

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/dialguard"
)

func TestStreamConnectsOnlyWhereItMay(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.Redirect(w, r, "/further", http.StatusFound)
	}))
	defer server.Close()
	// The stream may make a number of connections.
	to := func(scheme string, connections int32) Stream {
		var made atomic.Int32
		return Stream{
			URL: scheme + "://" + server.Listener.Addr().String() + "/live/key", Audio: true,
			Source:   func(context.Context) (Packet, error) { return Packet{}, nil },
			MayReach: func(netip.Addr) bool { return made.Add(1) <= connections },
		}
	}
	for scheme, send := range map[string]func(context.Context, Stream) error{"rtmp": RTMP, "rtmps": RTMP, "ws": WebSocket, "wss": WebSocket, "http": WHIP} {
		require.ErrorContains(t, send(t.Context(), to(scheme, 0)), dialguard.ErrPrivate.Error(), scheme)
	}
	srt := to("srt", 0)
	srt.URL = "srt://" + server.Listener.Addr().String()
	require.ErrorContains(t, SRT(t.Context(), srt), dialguard.ErrPrivate.Error())
	require.Zero(t, requests.Load())
	require.ErrorContains(t, WHIP(t.Context(), to("http", 1)), dialguard.ErrPrivate.Error(), "a redirect")
	require.EqualValues(t, 1, requests.Load())
}
