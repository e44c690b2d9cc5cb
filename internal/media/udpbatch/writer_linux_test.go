//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"bytes"
	"net/netip"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// If an interface cannot segment messages, the system returns EIO. Then all packets are sent one by one, and none is lost.
func TestWriterWithoutSegmentationSupport(t *testing.T) {
	from, x := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	w, err := NewWriter(from)
	require.NoError(t, err)
	w.SetSegments(true)
	send, refused := w.send, 0
	w.send = func(fd uintptr) bool {
		if w.spans[w.at].packets > 1 {
			refused++
			w.took, w.errno = 0, unix.EIO
			return true
		}
		all := w.n
		w.n = w.at + 1
		defer func() { w.n = all }()
		return send(fd)
	}
	for range 2 {
		sent, err := w.Write([]Message{
			{To: at(x), Data: []byte{5}},
			{To: at(x), Data: bytes.Repeat([]byte{5}, 250), Segment: 100},
			{To: at(x), Data: bytes.Repeat([]byte{5}, 200), Segment: 100},
		}, time.Second)
		require.NoError(t, err)
		require.Equal(t, 6, sent)
		require.False(t, w.Segments())
		arrive(t, x, 5, 1, 100, 100, 50, 100, 100)
	}
	require.Equal(t, 1, refused, "segmentation is not tried again")
}

// narrow moves the goroutine permanently to a new network, in which 10.9.9.2 is reached at 8 Mbit/s.
func narrow(t *testing.T) {
	t.Helper()
	testneed.Namespaces(t)
	testneed.Programs(t, "tc")
	runtime.LockOSThread()
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
	for _, c := range [][]string{
		{"ip", "link", "add", "near", "type", "veth", "peer", "name", "far"},
		{"ip", "address", "add", "10.9.9.1/24", "dev", "near"},
		{"ip", "link", "set", "near", "up"},
		{"ip", "link", "set", "far", "up"},
		{"ip", "neighbour", "add", "10.9.9.2", "lladdr", "02:00:00:00:00:02", "dev", "near"},
		{"tc", "qdisc", "add", "dev", "near", "root", "tbf", "rate", "8mbit", "burst", "10k", "limit", "10m"},
	} {
		out, err := exec.Command(c[0], c[1:]...).CombinedOutput()
		require.NoError(t, err, "%v: %s", c, out)
	}
}

// Write waits for a full socket as long as patience allows.
func TestWriterWaitsForFullSocket(t *testing.T) {
	t.Run("narrow", func(t *testing.T) { // its thread ends with the subtest
		narrow(t)
		group, err := Listen(netip.MustParseAddrPort("10.9.9.1:0"), 1)
		require.NoError(t, err)
		defer group[0].Close()
		require.NoError(t, group[0].SetWriteBuffer(64<<10))
		known, err := NewWriter(group[0])
		require.NoError(t, err)
		q, err := NewQuiet(group, 64<<10)
		require.NoError(t, err)
		defer q.Close()
		ms := make([]Message, 400) // takes 0.4 s to send
		for i := range ms {
			ms[i] = Message{To: netip.MustParseAddrPort("10.9.9.2:9"), Data: make([]byte, 1000)}
		}
		for _, w := range []*Writer{known, q.Writers[0]} {
			sent, err := w.Write(ms, 0)
			require.ErrorIs(t, err, ErrFull)
			require.Less(t, sent, len(ms))
			sent, err = w.Write(ms, testneed.Patience)
			require.NoError(t, err)
			require.Equal(t, len(ms), sent)
		}
	})
}

func TestWriteIfFreeWaitsForNothing(t *testing.T) {
	from, x := socket(t, "127.0.0.1:0"), socket(t, "127.0.0.1:0")
	w, err := NewWriter(from)
	require.NoError(t, err)
	w.mu.Lock()
	require.False(t, w.WriteIfFree(Message{To: at(x), Data: []byte{1}}), "during another write")
	w.mu.Unlock()

	send := w.send
	w.send = func(uintptr) bool {
		w.took, w.errno = 0, unix.EAGAIN
		return true
	}
	require.False(t, w.WriteIfFree(Message{To: at(x), Data: []byte{2}}), "a full socket")
	w.send = send
	require.True(t, w.WriteIfFree(Message{To: at(x), Data: []byte{3}}))
	arrive(t, x, 3, 1)
}
