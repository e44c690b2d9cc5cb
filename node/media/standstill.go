package media

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/media/layers"
)

// This file withholds old video after the process has stood still, as in a suspended machine. What was sent to the node meanwhile then comes
// at once, from sockets and from other nodes' queues. Chromium takes such frames for delay, and holds back the live ones for seconds.

const (
	minStandstill = time.Second            // a worker with clients otherwise runs every controlInterval
	oldVideoFor   = 300 * time.Millisecond // after a standstill
)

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
	g.releaseDelayed()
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
