package test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// A camera without layers does not fit the path for a while, and nobody speaks. The link then sends no media, and still
// notices that the path is wide again.
func TestVideoReturnsWithoutAudio(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := testnet.Link{Delay: 20 * ms}
		n := newBottleneck(t, path, 1)
		n.addSource("TR_V", false, 1500e3)
		n.cams[0].plain = true
		time.Sleep(2 * time.Second)
		n.produce()
		n.watch(6 * time.Second)
		require.Zero(t, n.status().Withheld)
		path.Rate, path.Queue = 500e3, 300*ms
		n.set(path)
		n.watch(10 * time.Second)
		require.Equal(t, 1, n.status().Withheld)
		path.Rate = 0
		n.set(path)
		n.watch(8 * time.Second)
		require.Zero(t, n.status().Withheld)
		from := time.Now()
		time.Sleep(time.Second)
		require.Greater(t, n.tally(from).video, 1.4e6)
	})
}
