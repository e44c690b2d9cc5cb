package load

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// The kernel discards RTP for an unread subscriber, and nothing else.
func TestUnreadSocket(t *testing.T) {
	r, err := newReader(func() time.Duration { return 0 })
	require.NoError(t, err)
	defer r.close()
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { r.run(ctx); close(done) }()
	defer func() { stop(); <-done }()

	everything := func([]byte, time.Duration) bool { return true }
	local := netip.MustParseAddr("127.0.0.1")
	from, err := r.open(local, everything)
	require.NoError(t, err)
	defer from.close()
	to, err := r.open(local, everything)
	require.NoError(t, err)
	defer to.close()
	require.NoError(t, to.blind())

	at := netip.AddrPortFrom(local, uint16(to.local.Port))
	for _, head := range [][2]byte{{0x80, 96}, {0x90, 0x80 | 96}, {0, 1}, {0x80, 111}, {22, 254}, {0x81, 201}} {
		require.NoError(t, from.send(append(head[:], make([]byte, 18)...), at))
	}
	for _, want := range []byte{1, 254, 201} {
		select {
		case d := <-to.queue:
			require.Equal(t, want, d.b[1])
		case <-time.After(testneed.Patience):
			t.Fatal("no packet arrived")
		}
	}
	require.Empty(t, to.queue)
}

// Arrival times are those of the kernel, however late a packet is read. After the first socket of a machine has enabled them, the
// kernel takes a moment to start.
func TestArrivals(t *testing.T) {
	for range 100 {
		if tellsArrival(t) {
			return
		}
	}
	t.Fatal("no packet has an arrival time")
}

// tellsArrival reads a packet 20 ms after it arrived, and reports whether its arrival time is correct.
func tellsArrival(t *testing.T) bool {
	start := time.Now()
	r, err := newReader(func() time.Duration { return time.Since(start) })
	require.NoError(t, err)
	defer r.close()
	arrived := make(chan time.Duration, 1)
	to, err := r.open(netip.MustParseAddr("127.0.0.1"), func(_ []byte, at time.Duration) bool { arrived <- at; return false })
	require.NoError(t, err)
	defer to.close()

	sent := time.Since(start)
	require.NoError(t, to.send(append([]byte{0x80, 96}, make([]byte, 18)...), netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(to.local.Port))))
	time.Sleep(20 * time.Millisecond)
	read := time.Since(start)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { r.run(ctx); close(done) }()
	defer func() { stop(); <-done }()
	at := <-arrived
	require.Greater(t, at, sent-time.Millisecond) // the two clocks are not read at exactly the same time
	return at < read
}
