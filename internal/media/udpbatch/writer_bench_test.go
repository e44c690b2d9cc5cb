package udpbatch

import (
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Measures the packets per second sent by two goroutines in relation to one: on separate sockets that share an address, and on the
// same socket. The variants alternate, and the best run of each counts, because other processes disturb some runs.
func BenchmarkTwoWriters(b *testing.B) {
	if runtime.GOMAXPROCS(0) < 2 {
		b.Skip("needs more than one processor")
	}
	group, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), 2)
	require.NoError(b, err)
	var writers []*Writer
	for _, c := range group {
		b.Cleanup(func() { _ = c.Close() })
		w, err := NewWriter(c)
		require.NoError(b, err)
		writers = append(writers, w)
	}
	first, last := writers[0], writers[len(writers)-1]
	var messages [2][]Message
	for i := range messages {
		sink := socket(b, "127.0.0.1:0")
		_ = sink.SetReadBuffer(4096) // nobody reads
		for range 32 {
			messages[i] = append(messages[i], Message{To: at(sink), Data: make([]byte, 16*1100), Segment: 1100})
		}
	}
	var best [3]float64
	for b.Loop() {
		for i, with := range [...][]*Writer{{first}, {first, last}, {first, first}} {
			best[i] = max(best[i], rate(with, messages[:]))
		}
	}
	b.ReportMetric(best[0], "packets/s")
	b.ReportMetric(best[1]/best[0], "two-sockets/one")
	b.ReportMetric(best[2]/best[0], "same-socket/one")
}

// rate returns the packets per second sent by one goroutine per writer.
func rate(writers []*Writer, messages [][]Message) float64 {
	const turn = 10 * time.Millisecond
	var wg sync.WaitGroup
	sent := make([]int, len(writers))
	begin := time.Now()
	for i, w := range writers {
		wg.Go(func() {
			for time.Since(begin) < turn {
				n, _ := w.Write(messages[i], time.Second)
				sent[i] += n
			}
		})
	}
	wg.Wait()
	total := 0
	for _, n := range sent {
		total += n
	}
	return float64(total) / time.Since(begin).Seconds()
}
