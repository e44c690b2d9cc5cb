package calls

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/previous"
)

// This file serves the nodes of release d655461, and is deleted with package previous. Each of them tells every node its calls, devices and users,
// and expects the same. They are nobody's home. Without such a node, nothing here sends or keeps anything.

const allNodes = math.MaxInt // It is a number of nodes to wait for.

var errNoProjects = errors.New("its release knows no projects: upgrade it")

// previousRelease is this node's end of the streams to those nodes.
type previousRelease struct {
	s     *Service
	peers previousPeers
}

// previousPeers are the methods of previous.Calls.
type previousPeers interface {
	Run(ctx context.Context)
	Has(node mesh.NodeID) bool
	Successor(id string) mesh.NodeID
	Send(node mesh.NodeID, m any)
	Broadcast(m any)
	Sync(ctx context.Context, n int)
	Ask(ctx context.Context, node mesh.NodeID, request, answer any) error
}

// noPeers is for the projects other than the default one, of which that release must learn nothing.
type noPeers struct{}

func (noPeers) Run(context.Context)                              {}
func (noPeers) Has(mesh.NodeID) bool                             { return false }
func (noPeers) Successor(string) mesh.NodeID                     { return "" }
func (noPeers) Send(mesh.NodeID, any)                            {}
func (noPeers) Broadcast(any)                                    {}
func (noPeers) Sync(context.Context, int)                        {}
func (noPeers) Ask(context.Context, mesh.NodeID, any, any) error { return errNoProjects }

// previousNotice is a notice with the fields that only that release has.
type previousNotice struct {
	notice
	Sessions []session  `json:"sessions,omitempty"`
	Calls    []*version `json:"calls,omitempty"`
}

func newPreviousRelease(s *Service) *previousRelease {
	p := &previousRelease{s: s}
	p.peers = previous.NewCalls(s.cluster, p, s.log)
	return p
}

func (p *previousRelease) run(ctx context.Context) { p.peers.Run(ctx) }

// has reports whether a node is of that release.
func (p *previousRelease) has(node mesh.NodeID) bool { return p.peers.Has(node) }

// present reports whether the mesh has a live node of that release.
func (p *previousRelease) present() bool { return p.peers.Successor("") != "" }

// refuseMeetings fails while such a node is live. It would let in whom a host keeps out, and lose the hosts' decisions when it takes a call over.
func (p *previousRelease) refuseMeetings() error {
	if !p.present() {
		return nil
	}
	return &Refusal{
		http.StatusServiceUnavailable, "unavailable", "links and hosts do not work while a node of the mesh runs an earlier release",
		"try again when the operator has upgraded all nodes; 'meridian status' shows their releases",
	}
}

// refuseCommand is refuseMeetings for a verb of meetings. Those that keep nobody out and nobody silent only need a call whose node knows them.
func (p *previousRelease) refuseCommand(c *command) error {
	p.s.mu.Lock()
	e := p.s.calls[c.Call]
	known := e != nil && !p.has(p.s.records.Decider(e.version))
	p.s.mu.Unlock()
	if known && !c.Keep && slices.Contains([]Verb{Mute, Allow, Unlock, End, Raise, Lower}, c.Verb) {
		return nil
	}
	return p.refuseMeetings()
}

// successor returns the node that those nodes expect to take a call over, or "" if there are none.
func (p *previousRelease) successor(id string) mesh.NodeID { return p.peers.Successor(id) }

// stays reports whether a call of such a node stays when another crosses it. That release keeps the one with the lesser ID.
func (p *previousRelease) stays(other, own *call.Record) bool {
	return p.has(mesh.NodeID(other.Node)) && other.ID < own.ID
}

// send sends a notice if the node is of that release, and reports whether it is. n may be nil.
func (p *previousRelease) send(node mesh.NodeID, n *notice) bool {
	has := p.has(node)
	if has && n != nil {
		p.peers.Send(node, n)
	}
	return has
}

func (p *previousRelease) tell(n *notice) { p.peers.Broadcast(n) }

func (p *previousRelease) tellCall(v *version) {
	p.peers.Broadcast(&previousNotice{Calls: []*version{v}})
}

func (p *previousRelease) tellSession(who *person, withSettings bool) {
	p.peers.Broadcast(p.describe(who, withSettings))
}

func (p *previousRelease) describe(who *person, withSettings bool) *previousNotice {
	n := &previousNotice{Sessions: []session{who.ownSession(p.s.self)}}
	if withSettings && who.user != nil {
		n.Users = append(n.Users, who.user)
	}
	return n
}

// sync waits until n of those nodes have handled what they were told, and this node what they had sent by then.
func (p *previousRelease) sync(ctx context.Context, n int) { p.peers.Sync(ctx, n) }

func (p *previousRelease) ask(ctx context.Context, node mesh.NodeID, r *request) (*answer, error) {
	a := new(answer)
	return a, p.peers.Ask(ctx, node, r, a)
}

// Greet implements previous.Handler. It sends all that this node knows, because the peer may have lost its memory.
func (p *previousRelease) Greet(peer mesh.NodeID) {
	s := p.s
	p.peers.Send(peer, s.db.describe())
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, who := range s.people {
		if len(who.inboxes) > 0 || who.user != nil {
			p.peers.Send(peer, p.describe(who, true))
		}
	}
	for id, e := range s.calls {
		n := &previousNotice{notice: notice{Receipts: slices.Clone(e.receipts)}, Calls: []*version{e.version}}
		if e.version.Stored {
			n.Stored = []string{id}
		}
		p.peers.Send(peer, n)
	}
}

// Notice implements previous.Handler.
func (p *previousRelease) Notice(peer mesh.NodeID, body []byte) {
	s := p.s
	var n previousNotice
	if err := json.Unmarshal(body, &n); err != nil {
		s.log.Warn("message about calls not understood", "node", string(peer), "err", err)
		return
	}
	s.mu.Lock()
	for _, x := range n.Sessions {
		if x.Node = peer; len(x.Devices) > 0 || s.people[x.User] != nil {
			if who := s.admitLocked(peer, x.User); who != nil {
				s.setSessionLocked(who, x)
			}
		}
	}
	for _, u := range n.Users { // They come before the calls, whose rings they may block.
		s.takeUserLocked(peer, u)
	}
	for _, v := range n.Calls {
		s.takeLocked(peer, v)
	}
	s.mu.Unlock()
	n.Users = nil
	s.takeNotice(peer, &n.notice)
}

// Lost implements previous.Handler: the devices on that node count as disconnected, unless it has been upgraded and has named them anew.
func (p *previousRelease) Lost(peer mesh.NodeID) {
	s := p.s
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, who := range s.people {
		if _, follows := who.followers[peer]; !follows && slices.ContainsFunc(who.sessions, func(x session) bool { return x.Node == peer }) {
			s.setSessionLocked(who, session{Node: peer})
		}
	}
}

// Answer implements previous.Handler.
func (p *previousRelease) Answer(ctx context.Context, peer mesh.NodeID, body []byte) any {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return answer{Problem: err.Error()}
	}
	a, _ := p.s.answer(ctx, peer, &r) // Its problem is in the answer.
	return a
}
