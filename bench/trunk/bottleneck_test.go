package trunk

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

var bottleneckCell = Cell{
	RTT: 80 * time.Millisecond, Rate: 2e6, Duration: 8 * time.Second,
	Bottleneck: 1e6, BottleneckFrom: 2 * time.Second, BottleneckTo: 4 * time.Second,
}

// Traffic of twice the bottleneck's rate for 700 ms, then of half of it.
func TestRunWithBottleneck(t *testing.T) {
	const counted = int64(time.Hour)
	n := newBottleneck(bottleneckCell, counted)
	shaper := testnet.NewShaper(bottleneckCell.withoutBottleneck().link(), 1, 2)
	for at := time.Duration(0); at < bottleneckCell.Duration; at += 2 * time.Millisecond {
		now := counted + int64(at)
		n.update(now, []*testnet.Shaper{shaper})
		if at >= 2700*time.Millisecond && at < bottleneckCell.BottleneckTo && at%(8*time.Millisecond) != 0 {
			continue
		}
		came := time.Unix(0, now)
		wait := shaper.Wait(came)
		_, v := shaper.Packet(came, 500)
		n.packet(now, 500, wait, v)
		if at > 4500*time.Millisecond {
			require.Zero(t, wait, "gone")
		}
	}
	r := n.report()
	require.InDelta(t, 760, millis(r.StepDown), 60, "the queue of 100 ms has to drain first")
	require.Greater(t, r.QueueP99, 90*time.Millisecond)
	require.LessOrEqual(t, r.QueueMax, 104*time.Millisecond)
	require.Positive(t, r.Overflow)
	require.Equal(t, uint64(350+162), r.Packets)

	n = newBottleneck(bottleneckCell, 0)
	n.packet(int64(2*time.Second), 500, 70*time.Millisecond, testnet.Pass)
	require.Positive(t, n.stepDown())
	for i := range n.steps {
		n.steps[i].queue = maxFittingDelay
	}
	require.Negative(t, n.stepDown(), "never")
}

func TestRecovery(t *testing.T) {
	const warmup = time.Second
	inTime, late := bottleneckCell.limits()
	k := newArrivalLog(bottleneckCell, warmup, 1)
	load := newWorkload(bottleneckCell.Rate, 1)
	audio := make([]bool, len(load.streams))
	for i, s := range load.streams {
		audio[i] = s.audio
	}
	var offered, lost uint64
	for load.peek() < warmup+bottleneckCell.Duration {
		ev := load.take()
		at := ev.at - warmup
		delay := 41 * time.Millisecond
		switch {
		case audio[ev.stream]:
			if at >= bottleneckCell.BottleneckFrom && at < bottleneckCell.BottleneckTo {
				offered++
				if ev.counter%10 == 0 {
					lost++
					continue
				}
			}
		case ev.stream == len(audio)-1 && at >= bottleneckCell.BottleneckFrom && at < 5500*time.Millisecond:
			continue // the largest encoding returns 1.5 s after the end of the bottleneck
		}
		k.arrived(ev.stream, ev.counter, delay)
	}
	r := k.report(bottleneckCell, audio, inTime, late)
	require.Equal(t, offered, r.Offered)
	require.Equal(t, offered-lost, r.Audio.InTime)
	require.InDelta(t, 1500, millis(r.Recovery), 100)

	k = newArrivalLog(bottleneckCell, warmup, 1)
	require.Negative(t, k.report(bottleneckCell, audio, inTime, late).Recovery, "no stream has recovered")
	k.arrived(0, 1<<20, 1) // a counter beyond all packets
}

func TestEpisode(t *testing.T) {
	tr := &trial{emulator: &report{Emulator: &emulatorReport{}}, receiver: &report{}}
	require.Nil(t, tr.episode())
	tr.emulator.Emulator.Bottleneck = &bottleneckReport{StepDown: 700 * time.Millisecond, QueueP99: 80 * time.Millisecond, Overflow: 5, Packets: 100}
	tr.receiver.Recovery = &recoveryReport{Offered: 100, Audio: count{Arrived: 100, InTime: 98, Late: 99}, Recovery: -1}
	e := tr.episode()
	require.InDelta(t, 700, *e.StepDown, 1e-9)
	require.Nil(t, e.Recovery)
	require.InDelta(t, 0.05, e.Overflow, 1e-9)
	require.InDelta(t, 0.02, e.AudioResidualLoss, 1e-9)
	require.InDelta(t, 0.01, e.AudioResidualLossLate, 1e-9)
}
