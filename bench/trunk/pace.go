package trunk

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// pace sends the workload on schedule and measures the counted time. Traffic continues for more than a round trip after it, so that
// the last counted packets can be repaired like all others. Packets leave on the grid, when the emulator wakes the sender.
func (n *node) pace(ctx context.Context, s packetSender, p *wakePipe) (*report, error) {
	cell := n.job.Cell
	from, to := n.job.Warmup, n.job.Warmup+cell.Duration
	end := to + 2*cell.RTT + cell.Jitter + Slack + 100*time.Millisecond
	var r report
	var used usage
	var before counters
	begun, done := false, false
	lateness := make([]time.Duration, 0, int(cell.Duration/grid)+1)
	b := make([]byte, 2048)
	for i := range b {
		b[i] = byte(i * 31)
	}
	for {
		due := n.load.peek()
		if err := p.until(ctx, n.clock, n.start+int64((due+grid-1)/grid*grid)); err != nil {
			return nil, err
		}
		now := time.Duration(n.clock.now() - n.start)
		if !begun && due >= from {
			begun, used, before = true, readUsage(), s.counters()
			n.wire.sendMark(markBegin)
		}
		if !done && due >= to {
			done = true
			n.wire.sendMark(markEnd)
			r.Usage = readUsage().minus(used)
			r.Counters = s.counters().minus(before)
		}
		if due >= end {
			break
		}
		if due >= from && due < to {
			lateness = append(lateness, now-due)
		}
		limit := end // not beyond the next reading of the counters
		switch {
		case !begun:
			limit = from
		case !done:
			limit = to
		}
		for n.load.peek() <= now && n.load.peek() < limit {
			ev := n.load.take()
			counted := ev.at >= from && ev.at < to
			audio := n.load.streams[ev.stream].audio
			raw := ev.build(b, audio, counted, n.clock.now())
			if counted {
				r.Offered++
				r.OfferedBytes += uint64(len(raw))
				if audio {
					r.OfferedAudio++
				}
			}
			s.send(&ev, raw)
		}
	}
	slices.Sort(lateness)
	r.LateP99 = stats.Quantile(lateness, 0.99)
	r.LateMax = stats.Quantile(lateness, 1)
	return &r, nil
}

// minus returns the counts since o. Link is not reduced.
func (c counters) minus(o counters) counters {
	c.Packets -= o.Packets
	c.Bytes -= o.Bytes
	c.Repair -= o.Repair
	return c
}
