package localroom

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/sfu/room"
)

// Clients in a region 150 ms away learn of a new speaker within 300 ms, whatever the phase of the periodic ranking. The test runs in virtual time with
// real sources: packets of 20 ms, 10 ms to the edge, 150 ms between the nodes.
func TestSpeakersAreAnnouncedInTime(t *testing.T) {
	const way = 20*time.Millisecond + 10*time.Millisecond + 150*time.Millisecond
	for _, level := range []uint8{20, 30, 38, 42} {
		for offset := time.Duration(0); offset < speakerInterval; offset += 60 * time.Millisecond {
			begin := 3*time.Second + offset
			media := rtpstream.NewSource(rtpstream.SourceInfo{Audio: true, ClockRate: 48000}, nil)
			speakers := room.Speakers{Places: 5}
			var announced, now time.Duration
			rank := func() {
				loud, _ := media.Loudness()
				for _, s := range speakers.Rank(time.Unix(0, int64(now)), []room.MicrophoneLevel{{Source: "TR_a", Participant: "PA_a", Loudness: loud}}) {
					if s.Active && announced == 0 {
						announced = now
					}
				}
			}
			media.OnVoice(room.SpeechFrom, func() { rank() })
			var pool rtpstream.Pool
			for seq := range 300 {
				captured := time.Duration(seq) * 20 * time.Millisecond
				now = captured + way
				p := pool.Get()
				raw := p.Buffer()[:0]
				raw = append(raw, 0x80, 111, byte(seq>>8), byte(seq), 0, 0, 0, 0, 0, 0, 0, 0, 1)
				require.NoError(t, p.Parse(len(raw)))
				p.AudioLevel, p.Arrival = 75, now
				if captured >= begin {
					p.AudioLevel = level
				}
				media.Stream(0).Write(p)
				p.Release()
				if now%speakerInterval < 20*time.Millisecond {
					rank()
				}
			}
			require.Positive(t, announced)
			require.GreaterOrEqual(t, announced, begin)
			require.LessOrEqual(t, announced-begin, 300*time.Millisecond, "−%d dBov at %v", level, offset)
		}
	}
}
