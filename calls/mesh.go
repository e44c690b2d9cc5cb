package calls

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/calls/user"
	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/db"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file has the messages between nodes, besides the records of calls. They are JSON: fields may be added, but not changed.

const (
	gatherFor   = time.Second // Receipts, measurements and the IDs of stored calls wait this long for company in a small mesh.
	maxGathered = 1000
)

var limits = cluster.Limits{RequestBytes: 32 << 20, AnswerBytes: 32 << 20, Parallel: 4096}

// notice tells a node what has changed.
type notice struct {
	db.Placement      // only from and to nodes of release fc90cf29
	Compare      bool `json:"compare,omitempty"` // The sender wants the placement that the receiver knows.

	Users    []*user.User `json:"users,omitempty"`
	Moved    *user.User   `json:"moved,omitempty"` // The sender takes the receiver for a new home of this user.
	Receipts []receipt    `json:"receipts,omitempty"`
	Stored   []string     `json:"stored,omitempty"` // These calls have ended, and are in the database.
	Interest *interest    `json:"interest,omitempty"`
	Standing *standing    `json:"standing,omitempty"`
	Room     *roomNews    `json:"room,omitempty"`

	Measured []measurements `json:"measured,omitempty"`
	Leftover *version       `json:"leftover,omitempty"` // of a node that stops
}

// request asks a node for one thing.
type request struct {
	Command *command  `json:"command,omitempty"`
	Erase   string    `json:"erase,omitempty"` // It is a user.
	Logged  *logQuery `json:"logged,omitempty"`
	Refusal *roomNews `json:"refusal,omitempty"` // Release fc90cf29 ignores it.

	// The others are for the home of a user.
	Query    *query     `json:"query,omitempty"`
	Changed  *user.User `json:"changed,omitempty"` // It is answered when all nodes that need the user have this version.
	Repeat   *repeat    `json:"repeat,omitempty"`
	Crossing *crossing  `json:"crossing,omitempty"`
}

// answer answers a request. An empty request gets the placement of the database.
type answer struct {
	Decision   decision    `json:"decision,omitzero"`
	AuditLines int         `json:"audit_lines,omitempty"`
	Recordings []string    `json:"recordings,omitempty"`
	Webhooks   int         `json:"webhooks,omitempty"` // It counts the waiting events that name an erased user.
	Standings  []*standing `json:"standings,omitempty"`
	Taken      bool        `json:"taken,omitempty"`    // Another node has reserved the key.
	Crossed    string      `json:"crossed,omitempty"`  // It is the ID of the call in the other direction.
	Unlogged   bool        `json:"unlogged,omitempty"` // Release fc90cf29, which has no log, never sets it.
	Problem    string      `json:"problem,omitempty"`

	db.Placement
}

// join adds the service of calls to the cluster.
func (s *Service) join() {
	s.service = s.cluster.Service("calls", limits)
	s.addMethods()
	s.cluster.Subscribe(s.noteChange)
}

// addMethods adds what each project has of its own.
func (s *Service) addMethods() {
	s.records = cluster.NewRecords(s.service, "calls", s.recordsConfig())
	s.notices = cluster.NewFeed(s.service, "notices", cluster.FeedConfig[notice]{
		Messages: maxPeoplePerNode, Bytes: 512 << 20, Gather: 10 * time.Millisecond, Resync: s.resync, Lost: s.lost,
		Receive: func(_ context.Context, peer mesh.NodeID, n *notice) { s.takeNotice(peer, n) },
	})
	s.asking = cluster.NewMethod(s.service, "ask", 2*db.OpenTimeout, s.answer)
}

// sendLocked sends a notice to another node, after those that were gathered for it.
func (s *Service) sendLocked(node mesh.NodeID, n *notice) {
	if node == s.self {
		return
	}
	if gathered := s.gathered[node]; gathered != nil {
		delete(s.gathered, node)
		s.notices.Send(node, gathered)
	}
	if s.contacted[node] = struct{}{}; n != nil {
		s.notices.Send(node, n)
	}
}

// stretch returns how long to gather in this mesh what a mesh of three gathers for d, and at most limit. So further nodes add few writes.
func (s *Service) stretch(d, limit time.Duration) time.Duration {
	return min(max(d*time.Duration(len(s.cluster.Live()))/3, d), limit)
}

// gatherLocked adds to what some nodes are told within three times gatherFor.
func (s *Service) gatherLocked(nodes []mesh.NodeID, add func(*notice)) {
	for _, node := range nodes {
		if node == s.self {
			continue
		}
		if s.gathered[node] == nil {
			s.gathered[node] = new(notice)
		}
		n := s.gathered[node]
		if add(n); len(n.Receipts)+len(n.Stored)+len(n.Measured) >= maxGathered {
			s.sendLocked(node, nil)
		}
	}
}

func (s *Service) sendGathered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node := range s.gathered {
		s.sendLocked(node, nil)
	}
}

func (s *Service) takeNotice(peer mesh.NodeID, n *notice) {
	if s.db.LearnFrom(n.Placement); n.Compare {
		s.root.tellLastRelease(false, peer)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range n.Receipts {
		s.takeReceiptLocked(r)
	}
	for _, id := range n.Stored {
		s.noteStoredLocked(id)
	}
	for _, m := range n.Measured {
		s.keepLocked(s.calls[m.Call], m, false)
	}
	if n.Leftover.valid() {
		s.adoptLeftoverLocked(n.Leftover)
	}
	if n.Interest != nil {
		s.takeInterestLocked(peer, n.Interest)
	}
	for _, u := range n.Users {
		s.takeUserLocked(peer, u)
	}
	if n.Moved != nil && s.admitLocked(peer, n.Moved.ID) != nil { // This node may not know yet that it is a home.
		s.takeUserLocked(peer, n.Moved)
	}
	if n.Standing != nil {
		s.takeStandingLocked(peer, n.Standing)
	}
	if n.Room != nil {
		s.passRoomNewsLocked(n.Room)
	}
}

// ask sends a request to a node, which may be this one.
func (s *Service) ask(ctx context.Context, node mesh.NodeID, r *request) (*answer, error) {
	return s.asking.Call(ctx, node, r)
}

func (s *Service) answer(ctx context.Context, peer mesh.NodeID, r *request) (*answer, error) {
	a := new(answer)
	var err error
	switch {
	case r.Command != nil:
		if a.Decision, _ = s.execute(*r.Command); r.Command.Verb == erase && a.Decision.Record != nil {
			s.awaitHolders(ctx, r.Command.Call)
		}
	case r.Erase != "":
		*a, err = s.forget(ctx, r.Erase)
	case r.Logged != nil:
		a.Unlogged = !s.hasLogged(ctx, r.Logged)
	case r.Refusal != nil:
		s.mu.Lock()
		s.passRoomNewsLocked(r.Refusal)
		s.mu.Unlock()
	case r.Query != nil:
		a.Standings = s.answerQuery(peer, r.Query)
	case r.Changed != nil:
		s.passChange(ctx, peer, r.Changed)
	case r.Repeat != nil:
		a.Decision, a.Taken = s.answerRepeat(peer, r.Repeat)
	case r.Crossing != nil:
		a.Crossed = s.answerCrossing(r.Crossing)
	default:
		a.Placement = s.db.Placement()
	}
	if err != nil {
		a.Problem = err.Error()
	}
	return a, nil
}
