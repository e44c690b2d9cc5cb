package ingest

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDelayAndOffsetAreFoundDespiteDroppedFrames(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		delay, offset, first := 3000*random.Float64(), 1800*random.Float64()-900, random.IntN(loopFrames)
		var sent, shown []frame
		var beeps []float64
		for i := first; i < first+40*frameRate; i++ {
			f := frame{At: 1e12 + float64(i)*1000/frameRate, Number: i % loopFrames}
			sent, f.At = append(sent, f), f.At+delay
			if random.IntN(4) > 0 {
				shown = append(shown, f)
			}
			if i%beepFrames == 0 {
				beeps = append(beeps, f.At+offset)
			}
		}
		late := delays(sent, shown)
		require.Len(t, late, len(shown))
		for _, d := range late {
			require.InDelta(t, delay, d, 0.01, "seed %d", seed)
		}
		last, worst := judgeOffsets(offsets(shown, beeps))
		require.InDelta(t, offset, last, 0.01, "seed %d", seed)
		require.InDelta(t, offset, worst, 0.01, "seed %d", seed)
	}
}

func TestWorstOffsetIsThatOfHalfAMinute(t *testing.T) {
	all := make([]float64, 4*offsetBeeps)
	all[2] = 500
	for i := range offsetBeeps {
		all[offsetBeeps+i] = -120
	}
	last, worst := judgeOffsets(all)
	require.Equal(t, [2]float64{0, -120}, [2]float64{last, worst})
}

func TestEncoderNumbersFramesByTheirPTS(t *testing.T) {
	var e encoder
	for _, line := range []string{"#tb 0: 1/15360", "#media_type 0: video", "0,      -1024,          0,      512,    40217, 0x5d0c", "0,     122368,     124416,      512,    9, 0x1, F=0x0"} {
		e.hear([]byte(line))
	}
	require.Len(t, e.frames(), 2)
	require.Equal(t, [2]int{0, 3}, [2]int{e.frames()[0].Number, e.frames()[1].Number})
}

func TestIngestTableShowsMissingAudioAndOverload(t *testing.T) {
	var b strings.Builder
	require.NoError(t, WriteTable(&b, []*Turn{
		{Server: "meridian", Results: []Result{{Scene: "aac", Delay: 100, Beeps: 9, Offset: 10, WorstOffset: 20, Lines: 720}}},
		{Server: "peer", Results: []Result{{Scene: "aac", Delay: 70, Busy: 0.95}}},
		{Server: "meridian", Results: []Result{{Scene: "aac", Delay: 120, Beeps: 9, Offset: 20, WorstOffset: -60}}},
	}))
	require.Contains(t, b.String(), "| aac | meridian | **110** | 0 | +15 | -60 |")
	require.Contains(t, b.String(), "| aac | peer | **70** | 0 | no audio |")
	require.Contains(t, b.String(), "overloaded, so delays may be too long: aac with peer.")
}
