package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/compose"
)

func TestProgressLine(t *testing.T) {
	require.Equal(t, "[======                  ]  25%  0:15:00 of 1:00:00  5.0x  0:09:00 left",
		progressLine(compose.Progress{Done: 15 * time.Minute, Total: time.Hour}, 10*time.Minute, 2*time.Minute))
	require.Equal(t, "live  0:01:05", progressLine(compose.Progress{Done: 65 * time.Second}, 0, 0))
}
