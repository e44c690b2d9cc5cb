package cascade

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/liveness"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// linkHealth is what is known of whether a link works. Times are of the type time.Duration.
type linkHealth struct {
	up, wasUp    atomic.Bool  // wasUp: it was up at least once
	doubtful     atomic.Bool  // the link may be failing: standby flows send as well
	controlHeard atomic.Int64 // time of the last control message
	heard        atomic.Int64 // time of the last datagram on any lane
	returnedAt   atomic.Int64 // time of the first datagram after a silence of Outage; 0 once a report has followed
	resentAt     atomic.Int64 // time of the latest resend after an outage; 0 if there was none

	liveMu sync.Mutex
	live   liveness.Link // guarded by liveMu
}

// noteArrival notes that a datagram has arrived.
func (h *linkHealth) noteArrival(now time.Duration) {
	if t := int64(now); t-h.heard.Swap(t) >= int64(loss.Outage) {
		h.returnedAt.Store(t)
	}
}

// LastAnswer returns when the peer last answered a probe.
func (h *linkHealth) lastAnswer() time.Duration {
	h.liveMu.Lock()
	defer h.liveMu.Unlock()
	return h.live.LastAnswer
}

// answered notes that the peer has answered a probe. The link may come up.
func (l *link) answered(now time.Duration) {
	l.liveMu.Lock()
	up, ask := l.live.Answer(now, time.Duration(l.controlHeard.Load()))
	l.liveMu.Unlock()
	if ask {
		l.ping(now)
	}
	if up {
		l.wasUp.Store(true)
		if !l.up.Swap(true) {
			l.c.linkChanged(l.peer.id, true)
		}
	}
}

// ping asks the peer for an answer on the control stream.
func (l *link) ping(now time.Duration) {
	l.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_Ping{Ping: &cascadepb.Ping{Token: uint64(now)}}})
}

// liveness checks whether the link is alive, and returns when to check again.
func (t *ticker) liveness(now time.Duration) (due time.Duration) {
	l := t.link
	rtt := l.roundTrip()
	h := liveness.Signs{Lanes: time.Duration(l.heard.Load()), Control: time.Duration(l.controlHeard.Load()), RTT: rtt}
	h.CutOff = now-h.Lanes > l.c.cfg.SuspectAfter && l.c.isolated(l, now)
	l.liveMu.Lock()
	action, due := l.live.Tick(now, h)
	downSince, up := l.live.DownSince, l.live.Up
	doubtful := l.live.Doubtful(now)
	closing := !up && now-max(downSince, l.born) >= max(l.c.cfg.DownTimeout, 4*rtt) && !l.live.ComingUp(now)
	l.liveMu.Unlock()
	if l.doubtful.Swap(doubtful) != doubtful {
		l.peer.signalStandbys()
	}
	switch action {
	case liveness.Probe:
		for _, ln := range t.lanes {
			l.probe(ln)
		}
		t.ping(now)
	case liveness.Down:
		if d, ok := l.c.deps.Net.(interface{ Doubt(mesh.NodeID) }); ok {
			d.Doubt(l.peer.id) // the next link must not wait until QUIC gives up the old connection
		}
		if l.up.Swap(false) {
			l.c.linkChanged(l.peer.id, false)
		}
	case liveness.Nothing:
	}
	if closing {
		l.close(cascadepb.CloseReason_CLOSE_REASON_SILENT)
	}
	return due
}
