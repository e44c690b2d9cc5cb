package trunk

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// livePlan is what a node of a Live needs from its LiveConfig.
type livePlan struct {
	Listen  netip.Addr    `json:"listen"`
	From    time.Duration `json:"from"`
	To      time.Duration `json:"to"`
	Late    time.Duration `json:"late"`
	Windows []Window      `json:"windows"`
}

// window returns the index of the window that contains at, or -1.
func (p *livePlan) window(at time.Duration) int {
	return slices.IndexFunc(p.Windows, func(w Window) bool { return at >= w.From && at < w.To })
}

// liveSender sends the workload from plan.From to plan.To.
func (n *node) liveSender(ctx context.Context, peer netip.AddrPort) error {
	s, err := newMeridianSender(ctx, &n.job, n.wire, peer, n.load)
	if err != nil {
		return err
	}
	defer s.close()
	if err := n.begin(ctx, s.ready); err != nil {
		return err
	}
	plan := n.job.Live
	r := &LiveReport{Windows: make([]WindowReport, len(plan.Windows))}
	var lateness []time.Duration
	next := plan.From
	b := make([]byte, 2048)
	for {
		due := plan.From + n.load.peek()
		if due >= plan.To {
			break
		}
		if err := n.sleep(ctx, n.start+int64((due+grid-1)/grid*grid)); err != nil {
			return err
		}
		now := time.Duration(n.clock.now() - n.start)
		lateness = append(lateness, now-due)
		if now >= next {
			r.Samples = append(r.Samples, s.sample(now))
			next = max(next+LiveStep, now)
		}
		for plan.From+n.load.peek() <= now {
			ev := n.load.take()
			audio := n.load.streams[ev.stream].audio
			sent := n.clock.now()
			raw := ev.build(b, audio, true, sent)
			if i := plan.window(time.Duration(sent - n.start)); i >= 0 {
				w := &r.Windows[i]
				w.Offered++
				w.OfferedBytes += uint64(len(raw))
				if audio {
					w.OfferedAudio++
				}
			}
			s.send(&ev, raw)
		}
	}
	r.LateP99 = stats.Quantile(lateness, 0.99)
	r.SocketDrops = socketDrops(n.wire.port)
	return n.parent.Finish(ctx, message{Live: r})
}

func (s *meridianSender) sample(now time.Duration) LiveSample {
	l, ok := s.link()
	if !ok || !l.Up {
		return LiveSample{At: now, State: "down"}
	}
	return LiveSample{
		At: now, State: l.Rate.State, Estimate: uint64(l.Rate.Estimate), Queue: l.Rate.Queue, RTT: l.RTT,
		Withheld: l.Withheld, Flows: len(l.Flows), Packets: l.Out.AudioPackets + l.Out.VideoPackets,
		Bytes: l.Out.AudioBytes + l.Out.VideoBytes, Repair: l.RepairBytes, Padding: l.PaddingBytes,
	}
}

// liveReceiver counts packets until liveStraggle after the end of the media.
func (n *node) liveReceiver(ctx context.Context, peer netip.AddrPort) error {
	plan := n.job.Live
	m := &liveMeter{plan: plan, arrived: make([]uint64, (plan.To+liveStraggle)/LiveStep+1)}
	for _, s := range n.load.streams {
		m.audio = append(m.audio, s.audio)
	}
	for range plan.Windows {
		m.windows = append(m.windows, newMeter(m.audio, 0))
	}
	m.bytes = make([]uint64, len(plan.Windows))
	v, err := newMeridianReceiver(ctx, &n.job, n.wire, peer, n.load, m, n.clock)
	if err != nil {
		return err
	}
	defer v.close()
	if err := n.begin(ctx, v.ready); err != nil {
		return err
	}
	m.begin(n.start)
	if err := n.sleep(ctx, n.start+int64(plan.To+liveStraggle)); err != nil {
		return err
	}
	r := m.report()
	r.SocketDrops = socketDrops(n.wire.port)
	return n.parent.Finish(ctx, message{Live: r})
}

// liveStraggle is how long packets still count after the end of the media.
const liveStraggle = time.Second

// liveMeter keeps a meter for each window. It is safe for concurrent use.
type liveMeter struct {
	plan    *livePlan
	audio   []bool // by stream
	windows []*meter

	mu      sync.Mutex
	start   int64 // guarded by mu; 0 until the start is known
	bytes   []uint64
	arrived []uint64
}

func (m *liveMeter) begin(start int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.start = start
}

func (m *liveMeter) packet(raw []byte, now int64) {
	s, ok := parseStamp(raw)
	if !ok {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.start == 0 {
		return
	}
	if step := int(time.Duration(now-m.start) / LiveStep); step >= 0 && step < len(m.arrived) {
		m.arrived[step] += uint64(len(raw))
	}
	if i := m.plan.window(time.Duration(s.sent - m.start)); i >= 0 {
		m.bytes[i] += uint64(len(raw))
		m.windows[i].packet(raw, now)
	}
}

func (m *liveMeter) report() *LiveReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := &LiveReport{Arrived: m.arrived}
	for i, w := range m.windows {
		a := w.report(m.plan.Late, m.plan.Late)
		var audio []time.Duration
		for k, d := range w.delays {
			if w.audioFlags[k] {
				audio = append(audio, d)
			}
		}
		slices.Sort(audio)
		r.Windows = append(r.Windows, WindowReport{
			Arrived: a.All.Arrived, ArrivedBytes: m.bytes[i], ArrivedAudio: a.Audio.Arrived, LateAudio: a.Audio.Arrived - a.Audio.InTime,
			P50: a.P50, P99: a.P99, AudioP50: stats.Quantile(audio, 0.5), AudioP99: stats.Quantile(audio, 0.99),
		})
	}
	return r
}
