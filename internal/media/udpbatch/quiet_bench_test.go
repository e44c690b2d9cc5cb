//go:build linux && (amd64 || arm64)

package udpbatch

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Measures the processor time per message when 50 messages to different destinations are sent every millisecond: over a quiet
// socket, and the difference to a socket watched by Go's poller. The two alternate.
func BenchmarkQuietWriter(b *testing.B) {
	group, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), 1)
	require.NoError(b, err)
	defer group[0].Close()
	watched, err := NewWriter(group[0])
	require.NoError(b, err)
	q, err := NewQuiet(group, 1<<20)
	require.NoError(b, err)
	defer q.Close()
	go func() { _ = q.Readers[0].Await() }() // a goroutine waits for packets, as in any server; with more than one processor, a thread does
	ms := make([]Message, 50)
	for i := range ms {
		sink := socket(b, "127.0.0.1:0")
		_ = sink.SetReadBuffer(4096) // nobody reads
		ms[i] = Message{To: at(sink), Data: make([]byte, 300), Segment: 150}
	}
	var spent [2]time.Duration
	rounds := 0
	for b.Loop() {
		for i, w := range [...]*Writer{watched, q.Writers[0]} {
			began := processorTime()
			for range 50 {
				_, _ = w.Write(ms, 0)
				time.Sleep(time.Millisecond)
			}
			spent[i] += processorTime() - began
		}
		rounds += 50
	}
	b.ReportMetric(float64(spent[1])/float64(rounds*len(ms)), "cpu-ns/message")
	b.ReportMetric(float64(spent[1])/float64(spent[0]), "quiet/watched")
}

// processorTime returns the processor time used by the process.
func processorTime() time.Duration {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
