package media

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// runWorker lets the worker send what is queued, and run control.
func (x *bench) runWorker() {
	x.g.wake()
	x.g.worker.round(x.now, nil, x.buf)
}

func TestOldVideoIsWithheldAfterStandstill(t *testing.T) {
	for name, c := range map[string]struct {
		kind   mesh.MediaKind
		pause  time.Duration
		atOnce int
	}{
		"video":       {mesh.Video, 5 * time.Second, 1},
		"short pause": {mesh.Video, minStandstill - time.Millisecond, 3},
		"audio":       {mesh.Audio, 5 * time.Second, 3},
	} {
		t.Run(name, func(t *testing.T) {
			x := newBench(t, c.kind, 1, Binding{SSRC: 7, PayloadType: 96})
			x.g.Start()
			x.now = 10 * time.Second
			x.write(0, true)
			x.runWorker()

			x.now += c.pause
			x.write(0, true)
			x.write(0, false)
			x.runWorker()
			require.Len(t, x.sent(), c.atOnce)

			x.now += oldVideoFor
			x.write(0, false)
			x.runWorker()
			sent := x.sent()
			require.Len(t, sent, 4, "all since the keyframe")
			if c.atOnce == 1 {
				require.InDelta(t, (c.pause + oldVideoFor).Seconds(), float64(sent[3].header.Timestamp-sent[0].header.Timestamp)/90000, 0.01, "timestamps follow the clock")
			}
		})
	}
}
