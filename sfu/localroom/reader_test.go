package localroom

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// sendTo sends size bytes to readers of these rates in bytes per second. It returns how long that took, and the
// longest wait.
func sendTo(size int, rates ...int) (total, longest time.Duration) {
	began, sent := time.Now(), 0
	var readers []*reader
	for _, rate := range rates {
		readers = append(readers, &reader{patience: readerPatience, backlog: func() int {
			return max(0, sent-int((time.Since(began)+time.Millisecond).Seconds()*float64(rate)))
		}})
	}
	for sent < size {
		sent += 15000
		var to recipients
		before := time.Now()
		for _, r := range readers {
			to.add(r.lag(before), r.lag)
		}
		to.await(nil)
		longest = max(longest, time.Since(before))
	}
	return time.Since(began), longest
}

func TestSendersWaitForReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mib, fast = 1 << 20, 1 << 40
		total, longest := sendTo(20*mib, mib)
		require.InDelta(t, 19, total.Seconds(), 1, "the only reader sets the pace")
		require.Less(t, longest, time.Second)

		total, _ = sendTo(15*mib, mib, fast)
		require.Zero(t, total, "a slow reader does not delay a fast one")
		total, _ = sendTo(30*mib, mib, fast)
		require.InDelta(t, 14, total.Seconds(), 1, "unless it is far behind")

		for _, rates := range [][]int{{0}, {0, fast}, {mib / 8, fast}} {
			total, longest = sendTo(30*mib, rates...)
			require.Equal(t, total, longest, "one wait for a reader that is too slow")
			require.InDelta(t, readerPatience, longest, float64(2*readerPollInterval))
		}

		ended := make(chan struct{})
		close(ended)
		var to recipients
		to.add(farBehind, func(time.Time) lag { return farBehind })
		to.await(ended)
	})
}
