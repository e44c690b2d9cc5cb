package hls

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWarmerHoldsAPlaylistUntilItsSegmentIsCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Warmer
		cache, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
		expect := func(from netip.Addr, latest, want int, wantStore bool, after time.Duration) {
			t.Helper()
			began := time.Now()
			got, store := w.Playlist(t.Context(), from, "d/90p.m3u8", []byte(segmentName("90p", "r", latest)))
			require.Equal(t, []any{segmentName("90p", "r", want), wantStore, after}, []any{string(got), store, time.Since(began)})
		}
		expect(cache, 1, 1, false, 0)
		expect(other, 1, 1, false, 0)
		w.Sent(other, "d/"+segmentName("90p", "r", 1))
		w.Sent(cache, "d/"+segmentName("90p", "r", 0))
		time.AfterFunc(100*time.Millisecond, func() { w.Sent(cache, "d/"+segmentName("90p", "r", 1)) })
		expect(cache, 2, 1, true, 100*time.Millisecond+warmSettle)

		time.Sleep(time.Second)
		expect(other, 1, 1, true, 0)
		expect(cache, 2, 2, false, 0)
		expect(cache, 2, 2, true, warmWithin) // The first player has paused.
		expect(cache, 3, 3, false, 0)

		time.Sleep(warmKeep + time.Second)
		w.Sweep()
		require.Empty(t, w.warming)
	})
}
