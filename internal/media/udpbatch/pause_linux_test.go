//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// The poller accepts the timer and reports each expiry. Otherwise Sleep would silently fall back to Go's timers.
func TestPauseUsesTheSystemsTimer(t *testing.T) {
	p := NewPause()
	defer p.Close()
	require.NoError(t, p.file.SetReadDeadline(time.Now().Add(testneed.Patience)))
	for range 3 {
		p.length, p.until = time.Millisecond, time.Time{}
		require.NoError(t, p.raw.Read(p.await))
		require.False(t, time.Now().Before(p.until))
	}
}
