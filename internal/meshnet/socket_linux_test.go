//go:build linux && (amd64 || arm64)

package meshnet

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// If the kernel or the interface does not support segmentation, packets are sent one by one.
func TestDirectWithoutSegmentation(t *testing.T) {
	x, y := testPair(t)
	dx, dy := directOf(t, x, y)
	s, ok := dx.socket.(*batchWriter)
	require.True(t, ok, "UDP sockets support batches")
	s.out.SetSegments(false)
	bs := make([][]byte, maxBatch)
	for i := range bs {
		bs[i] = bytes.Repeat([]byte{byte(i)}, 800)
	}
	require.NoError(t, dx.SendBatch(bs))
	for i := range bs {
		b, err := dy.Receive(testCtx(t))
		require.NoError(t, err)
		require.Equal(t, bs[i], b)
	}
}

// If the kernel rejects a message with segments, its packets are sent one by one.
func TestDirectSegmentsRefused(t *testing.T) {
	x, y := testPair(t)
	dx, dy := directOf(t, x, y)
	s := dx.socket.(*batchWriter)
	buf := make([]byte, 60*1100) // longer than a UDP datagram
	sent, err := s.writeRuns(dx.to, dx.local, buf, []run{{start: 0, end: len(buf), size: 1100}})
	require.NoError(t, err)
	require.Equal(t, 60, sent)
	require.True(t, s.out.Segments(), "the error concerns this message only")
	reaches(t, dx, dy, "still here")
}

// withProcessors lets the sockets that the test opens have n readers.
func withProcessors(t *testing.T, n int) {
	before := runtime.GOMAXPROCS(n)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// Peers are read by several goroutines: while the handler of one peer stands still, others are heard and answered by QUIC. The
// packets of each peer stay in order. All 24 peers share a reader once in 4^23 runs.
func TestPeersAreReadInParallel(t *testing.T) {
	withProcessors(t, 4)
	const peers, packets = 24, 100
	ca := testCA(t)
	accepted := make(chan *Conn)
	hub := testNet(t, ca, "hub", func(n *Network) { n.Handle(ALPNMedia, func(c *Conn) { accepted <- c; <-c.Done() }) })
	require.Len(t, hub.direct.(*batchSocket).readers, 4)
	var near, far [peers]*Direct
	for i := range peers {
		c, err := testNet(t, ca, mesh.NodeID(fmt.Sprint("n", i)), nil).Dial(testCtx(t), hub.LocalAddr(), "hub", ALPNMedia)
		require.NoError(t, err)
		far[i], near[i] = directOf(t, c, <-accepted)
	}
	stands, release := make(chan struct{}), make(chan struct{})
	goOn := sync.OnceFunc(func() { close(release) })
	defer goOn()
	near[0].Handle(Handler{Each: func([]byte, time.Time) { close(stands); <-release }})
	require.NoError(t, far[0].SendBatch([][]byte{{0}}))
	<-stands

	complete := make(chan int, peers)
	for i := 1; i < peers; i++ {
		next := uint16(0)
		near[i].Handle(Handler{Each: func(b []byte, _ time.Time) {
			if got := binary.BigEndian.Uint16(b); got != next {
				t.Errorf("peer %d: packet %d came in place of %d", i, got, next)
			}
			if next++; next == packets {
				complete <- i
			}
		}})
		for k := range uint16(packets) {
			require.NoError(t, far[i].Send(binary.BigEndian.AppendUint16(nil, k)))
		}
	}
	await := func() int {
		select {
		case i := <-complete:
			return i
		case <-time.After(patience):
			t.Fatal("the packets of a peer do not arrive")
			return 0
		}
	}
	i := await()
	require.NoError(t, far[i].conn.SendDatagram([]byte("QUIC")))
	b, err := near[i].conn.ReceiveDatagram(testCtx(t))
	require.NoError(t, err)
	require.Equal(t, "QUIC", string(b))
	goOn()
	for range peers - 2 {
		await()
	}
}

// The further sockets of the port report what QUIC needs to know of a packet, and never fragment one (RFC 9000 §14).
func TestSocketOptions(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	require.NoError(t, err)
	defer unix.Close(fd)
	setOptions(fd, true)
	for option, want := range map[int]int{unix.IP_RECVTOS: 1, unix.IP_PKTINFO: 1, unix.IP_MTU_DISCOVER: unix.IP_PMTUDISC_PROBE} {
		got, err := unix.GetsockoptInt(fd, unix.IPPROTO_IP, option)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

// No other node can open the port although its sockets share it, and all of them are closed with the network.
func TestPortIsExclusive(t *testing.T) {
	withProcessors(t, 3)
	n, err := New(testConfig(), testIdentity(t, testCA(t), "a"), nil, nil, nil)
	require.NoError(t, err)
	cfg := testConfig()
	cfg.Listen = n.LocalAddr()
	_, err = New(cfg, n.Identity(), nil, nil, nil)
	require.ErrorIs(t, err, unix.EADDRINUSE)
	require.NoError(t, n.Close())
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(cfg.Listen))
	require.NoError(t, err)
	require.NoError(t, c.Close())
}

// A node that listens on all addresses answers from the one that a peer has dialled, whichever socket reads that peer. The system
// would choose 127.0.0.1.
func TestEverySocketAnswersFromTheDialledAddress(t *testing.T) {
	withProcessors(t, 4)
	ca, cfg := testCA(t), testConfig()
	cfg.Listen = netip.MustParseAddrPort("0.0.0.0:0")
	accepted := make(chan *Conn)
	hub := runNet(t, cfg, testIdentity(t, ca, "hub"), func(n *Network) { n.Handle(ALPNMedia, func(c *Conn) { accepted <- c; <-c.Done() }) })
	require.Len(t, hub.direct.(*batchSocket).readers, 4)
	dialled := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), hub.LocalAddr().Port())
	for i := range 12 {
		c, err := testNet(t, ca, mesh.NodeID(fmt.Sprint("n", i)), nil).Dial(testCtx(t), dialled, "hub", ALPNMedia)
		require.NoError(t, err)
		far, near := directOf(t, c, <-accepted)
		require.Equal(t, dialled.Addr(), near.local)
		reaches(t, far, near, "there")
		reaches(t, near, far, "back")
		far.in.mu.Lock()
		challenged := far.in.path.to
		far.in.mu.Unlock()
		require.False(t, challenged.IsValid(), "media came from %s", challenged)
	}
}
