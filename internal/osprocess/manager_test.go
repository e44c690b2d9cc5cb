package osprocess

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Verifies the sd_notify(3) messages by which systemd waits for the end of a drain.
func TestTellManager(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, l.SetReadDeadline(time.Now().Add(testneed.Patience)))
	heard := func() string {
		b := make([]byte, 512)
		n, err := l.Read(b)
		require.NoError(t, err)
		return string(b[:n])
	}
	t.Setenv("NOTIFY_SOCKET", socket)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	TellManager(ctx, 5*time.Minute, slog.New(slog.DiscardHandler))
	require.Equal(t, "READY=1", heard())
	cancel()
	require.Equal(t, "STOPPING=1\nEXTEND_TIMEOUT_USEC=320000000", heard())
}
