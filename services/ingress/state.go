package ingress

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/input"
)

const (
	statusInactive   = livekit.IngressState_ENDPOINT_INACTIVE
	statusBuffering  = livekit.IngressState_ENDPOINT_BUFFERING
	statusPublishing = livekit.IngressState_ENDPOINT_PUBLISHING
	statusError      = livekit.IngressState_ENDPOINT_ERROR
	statusComplete   = livekit.IngressState_ENDPOINT_COMPLETE
)

// state is the latest session of an ingress. Its node writes it, and all nodes have it in memory.
type state struct {
	ID      string      `json:"id"`
	Node    mesh.NodeID `json:"node"`
	Epoch   uint64      `json:"epoch"` // at least the Unix milliseconds of the takeover, so that it wins over a state that its node had not got yet
	Version uint64      `json:"version"`

	Running   bool   `json:"running,omitempty"`   // Node has the session. A pull also runs between two attempts.
	Successor bool   `json:"successor,omitempty"` // The session has replaced another, and yields to none while it gets media.
	Over      bool   `json:"over,omitempty"`      // The pull is not repeated. Node has to store that.
	Started   string `json:"started,omitempty"`   // ID of the ingress_started that no ingress_ended has followed

	Shown *livekit.IngressState `json:"shown"`
}

func (v *state) head() (cluster.Head, bool) {
	return cluster.Head{Key: v.ID, Place: v.ID, Writer: v.Node, Epoch: v.Epoch, Version: v.Version}, v.ID != "" && v.Node != "" && v.Shown != nil
}

// replaces ranks the node above the version, so that two which take over at once do not take turns.
func (v *state) replaces(old *state) bool {
	return cmp.Or(cmp.Compare(v.Epoch, old.Epoch), cmp.Compare(v.Node, old.Node), cmp.Compare(v.Version, old.Version)) > 0
}

func (v *state) clone() *state {
	next := *v
	next.Shown = proto.CloneOf(v.Shown)
	return &next
}

// stop marks the session as ended.
func (v *state) stop(status livekit.IngressState_Status, cause string) *state {
	v.Running, v.Shown.Status, v.Shown.Error, v.Shown.EndedAt = false, status, cause, time.Now().UnixNano()
	return v
}

// lost returns the state after its node has failed.
func (v *state) lost() *state {
	return v.clone().stop(statusError, fmt.Sprintf("node %s has failed: the stream continues at another node, if its source is still there", v.Node))
}

// runningLocked returns the state of an ingress whose session is on a live node, or nil.
func (s *Service) runningLocked(id string) *state {
	if v := s.states.Get(id); v != nil && v.Running && !s.deps.Cluster.Gone(v.Node) {
		return v
	}
	return nil
}

// shownState returns the state for the API. It does not wait for the successor of a failed node.
func (s *Service) shownState(e *entry) *livekit.IngressState {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch v := s.states.Get(e.ID); {
	case v == nil && e.isPull() && len(s.pullers(e)) == 0:
		return &livekit.IngressState{Status: statusBuffering, Error: "the URL waits for a node: all that may have its room are down or draining"}
	case v == nil && e.isPull():
		return &livekit.IngressState{Status: statusBuffering}
	case v == nil:
		return new(livekit.IngressState)
	case v.Running && s.deps.Cluster.Gone(v.Node):
		return v.lost().Shown
	default:
		return proto.CloneOf(v.Shown)
	}
}

// putLocked makes next the state, and sends the webhooks. Whoever replaces a session announces its end, so that this precedes the next start.
// e is nil if the ingress is unknown.
func (s *Service) putLocked(e *entry, next *state) {
	now, old := time.Now(), cmp.Or(s.states.Get(next.ID), new(state))
	next.Node, next.Epoch, next.Version, next.Started, next.Shown.UpdatedAt = s.self, old.Epoch, old.Version+1, old.Started, now.UnixNano()
	same := old.Shown.GetResourceId() == next.Shown.GetResourceId()
	if old.Node != s.self || !same {
		next.Epoch = max(old.Epoch+1, uint64(now.UnixMilli())) // #nosec G115 -- after 1970
	}
	switch publishing := next.Shown.GetStatus() == statusPublishing; {
	case old.Started != "" && !same:
		next.Started = ""
		s.announce(e, "ingress_ended", old.Started, next.Epoch, old.clone().stop(statusInactive, string(endReplaced)).Shown)
	case old.Started != "" && !publishing:
		next.Started = ""
		s.announce(e, "ingress_ended", old.Started, next.Epoch, next.Shown)
	case same && old.Running && !next.Running && (old.Shown.GetStatus() == statusBuffering || next.Over): // It has failed before its start.
		s.announce(e, "ingress_ended", next.Shown.GetResourceId(), next.Epoch, next.Shown)
	}
	if next.Started == "" && next.Shown.GetStatus() == statusPublishing {
		next.Started = mesh.NewID("")
		s.announce(e, "ingress_started", next.Started, next.Epoch, next.Shown)
	}
	s.states.Put(next)
}

// announce sends a webhook, whose ID follows from its name and what it is about.
func (s *Service) announce(e *entry, name, about string, epoch uint64, shown *livekit.IngressState) {
	if e == nil || e.info == nil {
		return
	}
	info := proto.CloneOf(e.info)
	if info.StreamKey, info.State = "", shown; e.isPull() {
		info.Url = input.Redact(info.GetUrl())
	} else {
		info.Url = s.pushURL(e)
	}
	sum := sha256.Sum256([]byte(name + " " + about))
	s.deps.Announce(Event{ID: "EV_" + hex.EncodeToString(sum[:8]), Name: name, Room: e.room(), Epoch: epoch, Info: info})
}

// stateChangedLocked ends the session of this node that another has replaced. Any other state of another node is a mistake, which review corrects.
func (s *Service) stateChangedLocked(_ mesh.NodeID, v, _ *state) {
	for session := range s.sessions {
		if v != nil && v.Running && session.entry.ID == v.ID && session.state != nil && v.Shown.GetResourceId() != session.id {
			session.yieldLocked()
		}
	}
}

// inheritLocked takes the state of a node that is gone.
func (s *Service) inheritLocked(v *state) {
	if v.Running {
		s.putLocked(s.store.get(v.ID), v.lost())
	} else {
		s.putLocked(nil, v.clone())
	}
}

// reviewStatesLocked corrects what is wrong about this node's sessions, and withdraws the states of deleted ingresses.
func (s *Service) reviewStatesLocked() {
	held := map[string]bool{}
	for session := range s.sessions {
		if session.state == nil {
			continue
		}
		held[session.entry.ID] = true
		if v := s.states.Get(session.entry.ID); v == nil || v.Node != s.self { // The others have taken this node for failed.
			session.putLocked()
		}
	}
	if s.states.Own() == 0 {
		return
	}
	var unheld []*state
	for v := range s.states.All() {
		if v.Node == s.self && !held[v.ID] {
			unheld = append(unheld, v)
		}
	}
	for _, v := range unheld {
		if e := s.store.get(v.ID); v.Running { // in the process before this one
			s.putLocked(e, v.lost())
		} else if e == nil || e.Ended != 0 {
			s.states.Withdraw(v.ID)
		}
	}
}

// noteRefusal shows why an encoder with the right key was refused, unless another one has the ingress.
func (s *Service) noteRefusal(e *entry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := describe(err)
	if v := s.states.Get(e.ID); v == nil || !v.Running && v.Shown.GetError() != text {
		s.putLocked(e, (&state{ID: e.ID, Shown: new(livekit.IngressState)}).stop(statusError, text))
	}
}

// clearError forgets the error that a state had before an update, as LiveKit's server does.
func (s *Service) clearError(e *entry, before *state) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := s.states.Get(e.ID); v != nil && v == before && !v.Running && v.Shown.GetError() != "" {
		next := v.clone()
		next.Shown.Status, next.Shown.Error = statusInactive, ""
		s.putLocked(e, next)
	}
}
