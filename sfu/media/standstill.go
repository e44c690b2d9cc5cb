package media

import (
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// This file measures for how long the process stands still, and withholds old video after a long standstill, as in a suspended machine. What was
// sent to the node meanwhile then comes at once, from sockets and from other nodes' queues. Chromium takes such frames for delay, and holds back
// the live ones for seconds.

const (
	minStandstill = time.Second            // a worker with clients otherwise runs every controlInterval
	oldVideoFor   = 300 * time.Millisecond // after a standstill
)

// minStall is the time without any worker's control from which the process counts as stalled.
const minStall = controlInterval * 5 / 2

// stallMeter adds up the time by which all workers were late. It is safe for concurrent use.
type stallMeter struct {
	mu    sync.Mutex
	ranAt time.Duration // guarded by mu; 0 while no worker may be due
	total time.Duration // guarded by mu
}

// note is called by a worker after each control. due says whether it has clients, and so has to run again.
func (m *stallMeter) note(now time.Duration, due bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.total, m.ranAt = m.untilLocked(now), max(m.ranAt, now); !due {
		m.ranAt = 0
	}
}

func (m *stallMeter) untilLocked(now time.Duration) time.Duration {
	if m.ranAt != 0 && now-m.ranAt > minStall {
		return m.total + now - m.ranAt - controlInterval
	}
	return m.total
}

// Stalled returns for how long the process has not run although it had clients. It includes a stall that no worker has noticed yet.
func (f *Forwarder) Stalled() time.Duration {
	f.stalls.mu.Lock()
	defer f.stalls.mu.Unlock()
	return f.stalls.untilLocked(f.Now())
}

// noteRunning stops the pictures of all clients if the worker has not run for minStandstill.
func (w *worker) noteRunning(now time.Duration) {
	last := w.ranAt
	if w.ranAt = now; last == 0 || now-last < minStandstill {
		return
	}
	w.mu.Lock()
	members := slices.Clone(w.members)
	w.mu.Unlock()
	for _, g := range members {
		g.withholdVideo(now)
	}
}

// withholdVideo stops all pictures for oldVideoFor. Each then begins anew, with a replay or a keyframe.
func (g *Downlink) withholdVideo(now time.Duration) {
	g.serving.Lock()
	defer g.serving.Unlock()
	g.videoFrom = now + oldVideoFor
	g.standstills++
	g.dropPictures(now)
}

// dropPictures stops all pictures until a replay or a keyframe.
func (g *Downlink) dropPictures(now time.Duration) {
	g.releaseDelayed()
	g.keyBytes = 0
	senders := g.senders.Load()
	if senders == nil {
		return
	}
	for _, s := range *senders {
		s.mu.Lock()
		if s.kind == mesh.Video && s.rewriter.Current() != layers.NoEncoding {
			s.dropPictureLocked(now)
		}
		s.mu.Unlock()
	}
}
