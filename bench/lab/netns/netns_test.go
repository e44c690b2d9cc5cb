package netns

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStale(t *testing.T) {
	own := ownPrefix() + "1.host"
	for name, want := range map[string]bool{
		own: false, "mwan.99999999.5.1.x": true, strings.Replace(own, ".1.host", "9.1.host", 1): true,
		"other": false, "mwan.x.1.1.h": false, "mwan.1.1": false, "mwan.0.1.1.h": false,
	} {
		require.Equal(t, want && startTime(os.Getpid()) != "", stale(name), name)
	}
}
