package meshnet

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// minPathBytes is the datagram size that every path usable for QUIC supports (RFC 9000 §14).
const minPathBytes = 1200

// smallMTU is a socket whose path supports datagrams of at most minPathBytes.
type smallMTU struct {
	net.PacketConn
	silent  bool // larger datagrams are lost, as behind a router whose ICMP messages are filtered; otherwise the interface rejects them
	largest atomic.Int64
}

func (c *smallMTU) SetReadBuffer(n int) error { return c.PacketConn.(*net.UDPConn).SetReadBuffer(n) }

func (c *smallMTU) WriteTo(b []byte, addr net.Addr) (int, error) {
	if len(b) > minPathBytes {
		if c.silent {
			return len(b), nil
		}
		return 0, &net.OpError{Op: "write", Net: "udp", Err: syscall.EMSGSIZE}
	}
	c.largest.Store(max(c.largest.Load(), int64(len(b))))
	return c.PacketConn.WriteTo(b, addr)
}

// Two nodes connect over such a path, and direct media passes both ways.
func TestSmallMTU(t *testing.T) {
	for _, silent := range []bool{false, true} {
		ends := [2]*smallMTU{}
		for i := range ends {
			pc, err := net.ListenPacket("udp", "127.0.0.1:0")
			require.NoError(t, err)
			ends[i] = &smallMTU{PacketConn: pc, silent: silent}
		}
		x, y := pairOf(t, testConfig(), testConfig(), ends[0], ends[1])
		dx, dy := directOf(t, x, y)
		for _, way := range [][2]*Direct{{dx, dy}, {dy, dx}} {
			largest := bytes.Repeat([]byte{'m'}, way[0].MaxDatagramBytes())
			reaches(t, way[0], way[1], string(largest))
		}

		s, err := x.OpenStream(testCtx(t))
		require.NoError(t, err)
		sent := bytes.Repeat([]byte("raft"), 64<<10)
		go func() {
			_, _ = s.Write(sent)
			_ = s.Close()
		}()
		in, err := y.AcceptStream(testCtx(t))
		require.NoError(t, err)
		got, err := io.ReadAll(in)
		require.NoError(t, err)
		require.True(t, bytes.Equal(sent, got))

		datagram := make([]byte, x.MaxDatagramBytes())
		require.NoError(t, x.SendDatagram(datagram))
		b, err := y.ReceiveDatagram(testCtx(t))
		require.NoError(t, err)
		require.Len(t, b, len(datagram))
		require.Equal(t, int64(minPathBytes), ends[0].largest.Load(), "the path's maximum size is used")
	}
}
