package status

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLikelyCPU(t *testing.T) {
	require.InDelta(t, 0.03, likelyCPU(0, 0.03), 0, "gossip has not told of so small a load")
	require.InDelta(t, 0.4, likelyCPU(0.4, 0.03), 0)
}
