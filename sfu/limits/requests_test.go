package limits

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// An address that asks in a loop is refused by name after its burst. Others are served meanwhile, and it gets its rate afterwards.
func TestRequestsOfAnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, busy := NewRequests(Config{RequestsPerAddress: 5}), netip.MustParseAddr("198.51.100.1")
		allowed := func() (n int) {
			for range 100 {
				if r.Allow(busy) == nil {
					n++
				}
			}
			return n
		}
		require.Equal(t, 50, allowed())
		require.ErrorContains(t, r.Allow(busy), "5 a second (limits.requests_per_address)")
		require.NoError(t, r.Allow(netip.MustParseAddr("198.51.100.2")))
		time.Sleep(time.Second)
		require.Equal(t, 5, allowed())

		r = NewRequests(Config{})
		require.Equal(t, 100, allowed())
	})
}
