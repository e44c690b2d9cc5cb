package media

import (
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestFreezesCountWhileTheyLast(t *testing.T) {
	const s = time.Second
	var p pictures
	require.Zero(t, p.frozenUntil(5*s), "before the first picture")
	p.add(10 * s)
	p.add(12 * s)
	require.Zero(t, p.frozenUntil(13*s), "while the video starts")
	p.add(13 * s)
	p.add(13*s + s/2)
	require.Zero(t, p.frozenUntil(14*s))
	require.Equal(t, 2*s, p.frozenUntil(15*s+s/2))
	p.add(16*s + s/2)
	p.rest(17 * s)
	require.Equal(t, 3*s, p.frozenUntil(time.Minute), "while no picture is wanted")
}

// RFC 3550 §6.4.1: a receiver report counts every gap, wherever it arose.
func TestReportedLossLeavesOutGapsFromUpstream(t *testing.T) {
	x := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111})
	x.g.Start()
	send := func(packets int) {
		for range packets {
			x.now += 20 * time.Millisecond
			x.write(0, true)
			x.runWorker()
		}
	}
	send(5)
	x.s.noteReport(rtcp.ReceptionReport{SSRC: 7}, x.now)
	x.seq += 3
	send(20)
	x.s.noteReport(rtcp.ReceptionReport{SSRC: 7, TotalLost: 5, Jitter: 480}, x.now)
	c := x.g.Counters().Subscriptions["TR_A"]
	require.EqualValues(t, 3, c.Missing)
	require.Equal(t, Delivery{Packets: 20, Lost: 2}, c.Reported)
	require.Equal(t, 10*time.Millisecond, c.Jitter)
}

func TestStallMeter(t *testing.T) {
	var m stallMeter
	now := time.Second
	for range 100 {
		now += controlInterval + checkLate
		m.note(now, true)
	}
	require.Zero(t, m.untilLocked(now))
	now += controlInterval + 300*time.Millisecond
	require.Equal(t, 300*time.Millisecond, m.untilLocked(now), "before a worker has noticed it")
	m.note(now, false)
	m.note(now+time.Hour, true)
	require.Equal(t, 300*time.Millisecond, m.untilLocked(now+time.Hour), "a node without clients rests")
}
