package udpbatch

import (
	"bytes"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func socket(t testing.TB, address string) *net.UDPConn {
	t.Helper()
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)))
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetReadBuffer(4 << 20)
	return c
}

func at(c *net.UDPConn) netip.AddrPort { return c.LocalAddr().(*net.UDPAddr).AddrPort() }

// arrive reads packets and checks their order, lengths and contents.
func arrive(t *testing.T, c *net.UDPConn, fill byte, sizes ...int) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(testneed.Patience)))
	buf := make([]byte, 2000)
	for _, size := range sizes {
		n, _, err := c.ReadFromUDPAddrPort(buf)
		require.NoError(t, err)
		require.Equal(t, bytes.Repeat([]byte{fill}, size), buf[:n])
	}
}

func several(n, size int) (sizes []int) {
	for range n {
		sizes = append(sizes, size)
	}
	return sizes
}

// Messages of all shapes to several destinations arrive as separate packets, with and without segmentation.
func TestWriterSegmentsMessages(t *testing.T) {
	for _, segments := range []bool{true, false} {
		from, x, y := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
		w, err := NewWriter(from)
		require.NoError(t, err)
		w.SetSegments(segments && w.Segments())
		ms := []Message{
			{To: at(x), Data: bytes.Repeat([]byte{1}, 3*1000+17), Segment: 1000},
			{To: at(y), Data: bytes.Repeat([]byte{2}, 100)},
			{To: at(y), From: netip.MustParseAddr("127.0.0.1"), Data: bytes.Repeat([]byte{2}, 2*300), Segment: 300},
			{To: netip.MustParseAddrPort("[2001:db8::1]:9"), Data: []byte{9}}, // cannot be sent from this socket
			{To: at(x), Data: bytes.Repeat([]byte{1}, 64*500), Segment: 500},
		}
		sent, err := w.Write(ms, time.Second)
		require.Error(t, err, "one packet could not be sent")
		require.Equal(t, 4+1+2+64, sent)
		arrive(t, x, 1, append([]int{1000, 1000, 1000, 17}, several(64, 500)...)...)
		arrive(t, y, 2, 100, 300, 300)
		require.Equal(t, 4, ms[0].Packets())
		require.Equal(t, 1, ms[1].Packets())
	}
}

// More messages than fit into one system call take several.
func TestWriterTakesManyMessages(t *testing.T) {
	from, x := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	w, err := NewWriter(from)
	require.NoError(t, err)
	var ms []Message
	for range 3*MaxMessages + 1 {
		ms = append(ms, Message{To: at(x), Data: []byte{7, 7}})
	}
	sent, err := w.Write(ms, time.Second)
	require.NoError(t, err)
	require.Equal(t, len(ms), sent)
	arrive(t, x, 7, several(len(ms), 2)...)
}

// If the kernel rejects a message, its packets are sent one by one, and the next message uses segmentation again.
func TestWriterSplitsRejectedMessages(t *testing.T) {
	from, x := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	w, err := NewWriter(from)
	require.NoError(t, err)
	had := w.Segments()
	sent, err := w.Write([]Message{
		{To: at(x), Data: []byte{3}},
		{To: at(x), Data: bytes.Repeat([]byte{3}, 60*1100), Segment: 1100}, // longer than a UDP datagram
		{To: at(x), Data: bytes.Repeat([]byte{3}, 200), Segment: 100},
	}, time.Second)
	require.NoError(t, err)
	require.Equal(t, 63, sent)
	require.Equal(t, had, w.Segments(), "the error concerns this message only")
	arrive(t, x, 3, append(append([]int{1}, several(60, 1100)...), 100, 100)...)
}

// A dual-stack socket can send to IPv4 addresses.
func TestWriterOnADualSocket(t *testing.T) {
	from, err := net.ListenUDP("udp", nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = from.Close() })
	x := socket(t, "127.0.0.1:0")
	w, err := NewWriter(from)
	require.NoError(t, err)
	sent, err := w.Write([]Message{{To: at(x), Data: []byte{4, 4, 4}, Segment: 2}}, 0)
	require.NoError(t, err)
	require.Equal(t, 2, sent)
	arrive(t, x, 4, 2, 1)
}

func TestWriterOnAClosedSocket(t *testing.T) {
	from, x := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	w, err := NewWriter(from)
	require.NoError(t, err)
	require.NoError(t, from.Close())
	sent, err := w.Write([]Message{{To: at(x), Data: []byte{4}}}, time.Second)
	require.ErrorIs(t, err, net.ErrClosed)
	require.Zero(t, sent)
	_, err = NewWriter(from)
	require.Error(t, err)
}

func TestWriterAllocatesNothing(t *testing.T) {
	from, x := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	w, err := NewWriter(from)
	require.NoError(t, err)
	ms := []Message{{To: at(x), Data: make([]byte, 5000), Segment: 1000}, {To: at(x), Data: make([]byte, 10)}}
	require.Zero(t, testing.AllocsPerRun(100, func() { _, _ = w.Write(ms, time.Second) }))
}
