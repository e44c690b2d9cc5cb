package rtpstream

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The callback runs within four packets of speech, but not for a single loud packet, nor for each syllable.
func TestOnVoice(t *testing.T) {
	src := NewSource(SourceInfo{Audio: true, ClockRate: 48000, Encodings: 1}, &fakeFeedback{})
	told := 0
	src.OnVoice(127-45, func() { told++ })
	src.OnVoice(0, func() { t.Error("second registration called") })
	var pool Pool
	var seq uint16
	write := func(level uint8, packets int) {
		for range packets {
			seq++
			p, err := fill(&pool, rtpBytes(seq, uint32(seq)*960, 1, 2, 3))
			require.NoError(t, err)
			p.AudioLevel, p.Arrival = level, time.Duration(seq)*20*time.Millisecond
			src.Stream(0).Write(p)
			p.Release()
		}
	}
	for _, step := range []struct {
		level         uint8
		packets, told int
	}{
		{80, 50, 0}, {30, 1, 0}, {80, 50, 0}, // a click
		{30, 4, 1}, {48, 5, 1}, {35, 10, 1}, // syllables
		{80, 50, 1}, {42, 5, 2}, // quieter speech after a pause
	} {
		write(step.level, step.packets)
		require.Equal(t, step.told, told, "%+v", step)
	}
}
