package signal

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// countingConn counts the bytes of a connection.
type countingConn struct {
	net.Conn
	sent, got *atomic.Int64
}

func (c countingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.got.Add(int64(n))
	return n, err
}

func (c countingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.sent.Add(int64(n))
	return n, err
}

// dialCompressed joins like a browser, which offers compression.
func (f *fixture) dialCompressed(t *testing.T, sent, got *atomic.Int64) (*client, *fakeSession) {
	t.Helper()
	c := f.dial(t, "/rtc", queryV0(t), &websocket.DialOptions{
		CompressionMode: websocket.CompressionContextTakeover, // the offer of browsers; the server decides
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := f.connect(ctx, network, addr)
			return countingConn{conn, sent, got}, err
		}}},
	})
	s := f.session(t)
	require.NotNil(t, c.recv().GetJoin())
	return c, s
}

// Session descriptions are compressed (RFC 7692), which speeds up joins over slow connections.
func TestDescriptionsAreCompressed(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		var sent, got atomic.Int64
		c, s := f.dialCompressed(t, &sent, &got)
		conn := s.conn(t)
		var sdp strings.Builder
		for i := range 400 { // about as repetitive as a browser's
			fmt.Fprintf(&sdp, "a=rtpmap:%d VP8/90000\r\na=rtcp-fb:%d transport-cc\r\n", i, i)
		}
		for range 3 { // each message is compressed on its own
			sent.Store(0)
			got.Store(0)
			c.send(&livekit.SignalRequest{Message: &livekit.SignalRequest_Offer{Offer: &livekit.SessionDescription{Sdp: sdp.String()}}})
			require.Equal(t, sdp.String(), s.next(t).(offered).SDP)
			conn.SendAnswer(SessionDescription{Type: "answer", SDP: sdp.String()}, nil)
			require.Equal(t, sdp.String(), c.recv().GetAnswer().GetSdp())
			require.Less(t, sent.Load(), int64(sdp.Len()/4))
			require.Less(t, got.Load(), int64(sdp.Len()/4))
		}
	})
}

// A message that is too large after decompression is refused.
func TestCompressedFramesObeyTheLimit(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		var sent, got atomic.Int64
		c, s := f.dialCompressed(t, &sent, &got)
		c.write(websocket.MessageBinary, make([]byte, 10<<20))
		require.Less(t, sent.Load(), int64(1<<20))
		require.Equal(t, websocket.StatusMessageTooBig, c.closeError().Code)
		require.ErrorIs(t, s.waitClosed(t), ErrMalformed)
	})
}
