package localroom

import (
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file moves a client to an edge that is nearer to it. It is the handover of a drain (move.go), with two differences. The client's token names
// the new edge, so that other nodes forward its resumes there. And its session here is ready to go on, in case that edge does not take it over.

// steadyChecks is the number of round trips, of about 15 seconds, from which the lowest is no longer that of a passing queue.
const steadyChecks = 5

// relocation is the state of a session's move to a nearer edge.
type relocation struct {
	done  bool        // The client has been asked, so it is never asked again.
	to    mesh.NodeID // nearer edge, or empty once the client has come back
	tried bool        // This node has passed on a resume of the client.
}

// Movable is a client that would hardly notice a move to another node.
type Movable struct {
	Session *Session
	Room    mesh.RoomName
	Client  netip.Addr // address at which the client gets its media
	RTT     time.Duration
}

// Movable returns the clients that may be moved to a nearer edge.
func (r *Room) Movable() (list []Movable) {
	r.call(func() {
		for _, s := range r.sessions {
			if s.mayRelocate() {
				p := s.endpoint.Path()
				list = append(list, Movable{Session: s, Room: r.name, Client: p.Client, RTT: p.RTT})
			}
		}
	})
	return list
}

// mayRelocate reports whether the session is a person's, has a path that is known well, and can keep its connection and keys at another node.
// Any other client would lose its media for a second or more, and its application would get new tracks.
func (s *Session) mayRelocate() bool {
	if s.ended || s.conn == nil || s.endpoint == nil || s.arrival != nil || !s.mediaFailedAt.IsZero() || s.relocation.done || s.req.Claims.Stays {
		return false
	}
	p := s.endpoint.Path()
	return s.record.Kind == "standard" && !s.record.Helper() && !s.record.Ringing() && !needsNewConnections(s.req) &&
		p.Movable && p.Measured >= steadyChecks && isDirect(p.Client, s.req.RemoteAddr)
}

// Relocate asks a client that Room.Movable has listed to go on at another node, and reports whether it still could.
func (s *Session) Relocate(node mesh.NodeID, to signal.Destination) (asked bool) {
	s.room.call(func() {
		if asked = s.mayRelocate(); asked {
			s.relocation = relocation{done: true, to: node}
			s.signalling.superseded++ // The client may be back before this connection has reported its end.
			s.move([]signal.Destination{to})
		}
	})
	return asked
}

// comesBack reports whether a client that was asked to move resumes its session here after all. Its first resume is for the nearer edge, and any
// further one shows that this has failed.
func (s *Session) comesBack(req signal.JoinRequest) bool {
	m := &s.relocation
	if m.to == "" || s.endpoint.HandedOver() {
		return false
	}
	if !m.tried && req.Claims.Edge == m.to {
		m.tried = true
		return false
	}
	s.log.Info("participant stays: the nearer edge has not taken it over", "node", m.to)
	s.askedToMove, m.to = false, ""
	return true
}

// sendBack asks a client whose handover to this nearer edge has failed to resume at its former node. It reports false for other clients.
func (s *Session) sendBack() bool {
	if !s.arriving() || s.conn == nil || s.req.Claims.Edge != s.room.rooms.cfg.Node {
		return false
	}
	s.relocation = relocation{done: true, to: s.record.Node}
	s.refreshToken()
	s.evict(signal.LeaveMediaFailure, signal.ActionResume)
	return true
}

// edge returns the node to which others forward the client's resumes, or "".
func (s *Session) edge() mesh.NodeID {
	if s.relocation.to == "" && !s.askedToMove && s.req.Claims.Edge == s.room.rooms.cfg.Node {
		return s.req.Claims.Edge
	}
	return s.relocation.to
}
