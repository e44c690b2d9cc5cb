package input

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

func TestUnwrapperFollowsAnyWalk(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for _, bits := range []int{32, 33} {
		var u unwrapper
		for truth, i := random.Int64N(1<<bits), 0; i < 1000; i++ {
			require.Equal(t, truth, u.unwrap(truth&(1<<bits-1), bits))
			truth += random.Int64N(1<<(bits-1)) - 1<<(bits-3)
		}
	}
}

func TestFileIsPacedAcrossJumpsAndStalls(t *testing.T) {
	const step = 20 * time.Millisecond
	for name, c := range map[string]struct{ jump, stall, lasts time.Duration }{
		"steady":      {0, 0, 4 * time.Second},
		"forward":     {time.Hour, 0, 4 * time.Second},
		"back":        {-time.Hour, 0, 4 * time.Second},
		"a loop":      {-2 * time.Second, 0, 4 * time.Second},
		"a pause":     {3 * time.Second, 0, 7 * time.Second},
		"short stall": {0, 2500 * time.Millisecond, 4 * time.Second},
		"long stall":  {0, 6 * time.Second, 8 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			p := drain(open(t.Context(), func(s *stream) error {
				s.paced = true
				s.declare(frame.Format{Video: frame.VP8})
				s.declareOpus(2)
				for i := range 200 {
					at := time.Minute + time.Duration(i)*step
					if i == 100 {
						time.Sleep(c.stall)
					}
					if i >= 100 {
						at += c.jump
					}
					s.emit(frame.Frame{DTS: at, Units: [][]byte{{1}}})
					s.emitAudio(at-200*time.Millisecond, []byte{1})
				}
				return nil
			}))
			require.NoError(t, p.err)
			require.Len(t, p.video, 200)
			require.InDelta(t, c.lasts, time.Since(start), float64(3*step), name)
		})
	}
}

func TestFileReadsAheadWithinBoundsAndHeedsTheBitrate(t *testing.T) {
	for interval, want := range map[time.Duration]error{time.Second: errClosed, 80 * time.Millisecond: frame.ErrBitrate} {
		synctest.Test(t, func(t *testing.T) {
			emitted, unit := make(chan struct{}, 1000), make([]byte, 1<<20)
			in, err := open(t.Context(), func(s *stream) (err error) {
				s.paced = true
				s.declare(frame.Format{Video: frame.VP8})
				for at := time.Duration(0); err == nil; at += interval {
					err = s.emit(frame.Frame{DTS: at, Units: [][]byte{unit}})
					emitted <- struct{}{}
				}
				return err
			})
			require.NoError(t, err)
			time.Sleep(time.Hour) // A busy reader is no silence.
			require.Len(t, emitted, queueBytes>>20)
			defer time.AfterFunc(time.Minute, in.Close).Stop()
			require.ErrorIs(t, drain(in, nil).err, want)
		})
	}
}
