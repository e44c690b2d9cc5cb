package sfu

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

func TestDemandTracker(t *testing.T) {
	d := func(set int) rtpstream.Demand {
		if set == 0 {
			return rtpstream.Demand{}
		}
		return rtpstream.Everything(rtpstream.EncodingSet(set))
	}
	tr := demandTracker{delay: 5 * time.Second, reported: d(7)}
	for i, s := range []struct {
		at      time.Duration
		demand  int
		told    int
		changed bool
	}{
		{0, 7, 7, false},
		{1, 1, 7, false},
		{4, 0, 7, false},
		{6, 1, 1, true}, // 5 s after it fell first
		{7, 3, 3, true}, // up at once
		{8, 1, 3, false},
		{9, 3, 3, false}, // back up in time: nothing to tell
		{14, 1, 3, false},
		{15, 4, 7, true}, // part up, part down
		{21, 4, 4, true},
		{22, 0, 4, false},
		{27, 0, 0, true},
		{28, 1, 1, true},
	} {
		got, changed := tr.update(d(s.demand), s.at*time.Second)
		require.Equal(t, d(s.told), got, "step %d", i)
		require.Equal(t, s.changed, changed, "step %d", i)
	}
}
