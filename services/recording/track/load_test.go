package track

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// load is calls of six, in which everybody sends 50 packets of audio and 150 of video a second.
type load struct {
	start     time.Time
	pool      rtpstream.Pool
	sources   []*rtpstream.Source // a microphone and a camera in turn
	recorders []*Recorder
	round     int
	payload   []byte
}

const (
	packetsPerFrame = 5
	packetsPerRound = 6 * (25 + 15*packetsPerFrame) // of one call
)

func newLoad(t testing.TB, create func(FileInfo) (io.WriteCloser, error), calls int, now func() time.Time) *load {
	l := &load{start: time.Now(), payload: make([]byte, 1150)}
	for range 6 * calls {
		clock := NewClock()
		for _, info := range []rtpstream.SourceInfo{{MIMEType: Opus, Audio: true, ClockRate: 48000}, {MIMEType: VP8, ClockRate: 90000}} {
			s := rtpstream.NewSource(info, noFeedback{})
			s.Stream(0).SetClock(rtpstream.SenderClock{NTP: 1 << 62})
			k, err := newRecorder(Config{Source: s, Clock: clock, Create: create}, now)
			require.NoError(t, err)
			l.sources, l.recorders = append(l.sources, s), append(l.recorders, k)
		}
	}
	return l
}

// produce writes half a second of media to every source.
func (l *load) produce() {
	for i := 25 * l.round; i < 25*(l.round+1); i++ {
		for m := 0; m < len(l.sources); m += 2 {
			l.write(l.sources[m], packet{payloadType: opusType, seq: uint16(i), timestamp: uint32(960 * i), payload: l.payload[:80]}, i%25*20)
		}
	}
	for i := 15 * l.round * packetsPerFrame; i < 15*(l.round+1)*packetsPerFrame; i++ {
		frame, part := i/packetsPerFrame, i%packetsPerFrame
		d := rtpstream.VP8Descriptor{Start: part == 0, HasPictureID: true, LongPictureID: true, PictureID: uint16(frame) & 0x7fff, HasTL0: true, HasTID: true}
		copy(l.payload[len(d.Append(l.payload[:0])):], shot{key: frame == 0}.marshal())
		for c := 1; c < len(l.sources); c += 2 {
			x := packet{payloadType: videoType, seq: uint16(i), timestamp: uint32(3000 * frame), marker: part == packetsPerFrame-1, payload: l.payload}
			l.write(l.sources[c], x, frame%15*33)
		}
	}
	l.round++
}

func (l *load) write(s *rtpstream.Source, x packet, millisecond int) {
	p, _ := x.parse(&l.pool)
	p.Arrival = time.Duration(l.round)*flushEvery + time.Duration(millisecond)*ms
	s.Stream(0).Describe(p)
	s.Stream(0).Write(p)
	p.Release()
}

// BenchmarkFlush reports the time of Flush per packet. With 200 calls the packets have left the processor's cache by then.
func BenchmarkFlush(b *testing.B) {
	dir := b.TempDir()
	for _, test := range []struct {
		name   string
		calls  int
		create func(FileInfo) (io.WriteCloser, error)
	}{
		{"1 call", 1, discard},
		{"200 calls", 200, discard},
		{"20 calls to files", 20, func(FileInfo) (io.WriteCloser, error) { return os.CreateTemp(dir, "") }},
	} {
		b.Run(test.name, func(b *testing.B) {
			now := time.Now()
			l := newLoad(b, test.create, test.calls, func() time.Time { return now })
			least := time.Hour
			for b.Loop() {
				b.StopTimer()
				l.produce()
				now = now.Add(flushEvery) // as if the round had taken its time
				b.StartTimer()
				began := time.Now()
				for _, k := range l.recorders {
					k.Flush(time.Duration(l.round) * flushEvery)
				}
				least = min(least, time.Since(began))
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*test.calls*packetsPerRound), "ns/packet")
			b.ReportMetric(float64(least)/float64(test.calls*packetsPerRound), "least-ns/packet")
			require.EqualValues(b, 15*b.N, l.recorders[1].Stats().Frames)
			for _, k := range l.recorders {
				require.NoError(b, k.Close(time.Duration(l.round)*flushEvery))
			}
		})
	}
}
