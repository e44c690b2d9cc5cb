//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The reader is woken once per wait. The test also runs on ARM under emulation, which does not support the program that distributes
// packets among quiet sockets.
func TestNotifierWakesOncePerWait(t *testing.T) {
	var q Quiet
	defer func() { require.NoError(t, q.Close()) }()
	f, err := q.listen(&net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}, 1<<20)
	require.NoError(t, err)
	c, err := net.FilePacketConn(f)
	require.NoError(t, err)
	defer c.Close()
	b, err := newNotifier(f)
	require.NoError(t, err)
	q.files = append(q.files, b.file)

	rang := make(chan error)
	for range 3 {
		go func() { rang <- b.wait() }()
		select {
		case <-rang:
			t.Fatal("no packet arrived")
		case <-time.After(10 * time.Millisecond):
		}
		_, err = socket(t, "127.0.0.1:0").WriteTo([]byte{1}, c.LocalAddr())
		require.NoError(t, err)
		require.NoError(t, <-rang)
		_, _, err = c.ReadFrom(make([]byte, 1))
		require.NoError(t, err)
	}
}
