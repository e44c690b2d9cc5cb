package layers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Allocations that Chromium sends for three encodings, see rtpstream.ParseAllocation.
var (
	saysAll   = []byte{0x21, 0x00, 100, 100, 100}
	saysTwo   = []byte{0x11, 0x00, 100, 100}
	saysFirst = []byte{0x01, 0x00, 100}
	saysNone  = []byte{0}
)

// A requested encoding that is not sent is unavailable. One that was not requested is available.
func TestPublishedEncodings(t *testing.T) {
	const ms = time.Millisecond
	var came [rtpstream.MaxEncodings]time.Duration
	o := NewPublished([]string{"q", "h", "f"}, []string{"q", "h", "f"})
	at := func(now time.Duration) rtpstream.EncodingSet {
		return o.Available(func(e uint8) time.Duration { return came[e] }, now)
	}
	seq := uint64(0)
	says := func(raw []byte, now time.Duration) bool {
		seq++
		return o.TakeReport(0, seq, raw, now)
	}
	require.Equal(t, rtpstream.AllEncodings, at(100*ms), "nothing was said")
	require.True(t, says(saysFirst, 200*ms))
	require.EqualValues(t, 0b1001, at(200*ms), "it begins with the smallest, as its way proves wider")
	require.True(t, says(saysTwo, 300*ms))
	require.False(t, says(saysTwo, 300*ms))
	require.EqualValues(t, 0b1011, at(300*ms))
	require.True(t, says(saysAll, 400*ms))
	require.Equal(t, rtpstream.AllEncodings, at(400*ms))

	o.Request(0b001, 1000*ms)
	require.True(t, says(saysFirst, 1200*ms))
	require.Equal(t, rtpstream.AllEncodings, at(5000*ms), "nobody wants more")
	o.Request(0b101, 5000*ms)
	require.False(t, says(saysFirst, 5100*ms), "it has not heard of it")
	require.Equal(t, rtpstream.AllEncodings, at(5900*ms))
	require.EqualValues(t, 0b1011, at(5000*ms+encoderStartTimeout), "it had its time")
	o.Request(0b101, 7000*ms)
	require.EqualValues(t, 0b1011, at(7000*ms), "nothing new")

	came[2] = 5500 * ms
	require.EqualValues(t, 0b1011, at(7000*ms), "it was on its way")
	came[2] = 7000 * ms
	require.Equal(t, rtpstream.AllEncodings, at(7000*ms), "the word that it comes was lost")
	came[2] = 0
	require.True(t, says(saysNone, 8000*ms))
	require.Equal(t, rtpstream.AllEncodings, at(8000*ms), "a pause")

	require.False(t, says([]byte{0x20, 0}, 9000*ms), "no sense")
	require.True(t, says(saysFirst, 9000*ms))
	require.False(t, o.TakeReport(0, seq-2, saysAll, 9100*ms), "a probe repeats what was said before")
	require.EqualValues(t, 0b1011, at(9100*ms))
	require.True(t, o.TakeReport(1, 1, saysAll, 9200*ms), "on another stream")
}

// An encoding that has stopped must be sent for a while before it is available again, longer each time.
func TestEncodingsThatStoppedAreOnProbation(t *testing.T) {
	var came [rtpstream.MaxEncodings]time.Duration
	o := NewPublished([]string{"q", "h", "f"}, []string{"q", "h", "f"})
	now, seq := 10*time.Second, uint64(0)
	has := func() bool { return o.Available(func(e uint8) time.Duration { return came[e] }, now).Has(1) }
	says := func(raw []byte) {
		seq++
		o.TakeReport(0, seq, raw, now)
	}
	comes := func(lasts time.Duration) {
		says(saysTwo)
		now += lasts
		came[1] = now
		says(saysFirst)
	}
	says(saysTwo)
	require.True(t, has(), "at once the first time")
	says(saysFirst)
	require.False(t, has())
	for _, proof := range []time.Duration{minProbation, 2 * minProbation, 4 * minProbation, maxProbation, maxProbation} {
		now += 5 * time.Second
		says(saysTwo)
		now += proof - time.Millisecond
		require.False(t, has(), proof)
		now += time.Millisecond
		require.True(t, has(), proof)
		comes(0)
		require.False(t, has())
	}
	comes(stableAfter)
	says(saysTwo)
	now += minProbation
	require.True(t, has(), "it had lasted")

	// Time without demand does not count.
	o = NewPublished([]string{"q", "h", "f"}, []string{"q", "h", "f"})
	says(saysTwo)
	o.Request(0b001, now)
	says(saysFirst)
	o.Request(0b011, now)
	says(saysTwo)
	require.True(t, has())

	// An encoding that started and stopped is unavailable at once.
	now += 100 * time.Millisecond
	came[1] = now
	says(saysFirst)
	require.False(t, has())
}

// Streams are numbered in the order of the offer, encodings by size.
func TestPublishedEncodingsInAnotherOrder(t *testing.T) {
	o := NewPublished([]string{"q", "h", "f"}, []string{"f", "h", "q"})
	require.True(t, o.TakeReport(2, 1, saysTwo, 1))
	require.EqualValues(t, 0b1110, o.Available(func(uint8) time.Duration { return 0 }, 2))
}

// A change in the allocation that a client sends wakes the downlink, which updates the available encodings.
// A client gets an available encoding at once. If there is bandwidth left, the wanted encoding keeps its demand, and is
// sent once it is available and fits.
// There is also demand for the encodings between the sent and the wanted one. Otherwise the publisher would be told to
// stop one that has just started.
