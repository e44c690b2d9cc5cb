package calls

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file has the messages between nodes, besides the records of calls. They are JSON: fields may be added, but not changed.

const (
	gatherFor   = time.Second // Receipts, measurements and the IDs of stored calls wait this long for company in a small mesh.
	maxGathered = 1000
)

// settleAfter is how long a new shard node may still lack what its sources send again.
const settleAfter = 2 * time.Second

var serviceLimits = cluster.Limits{RequestBytes: 32 << 20, AnswerBytes: 32 << 20, Parallel: 4096}

// messenger sends requests and notices to other nodes, and knows which of them have just come or gone.
type messenger struct {
	*scope
	service *cluster.Service // a part of the default project's, unless this is that project
	notices *cluster.Feed[notice]
	asking  *cluster.Method[request, answer]

	gathered  map[mesh.NodeID]*notice   // guarded by mu; not sent yet
	contacted map[mesh.NodeID]struct{}  // guarded by mu; nodes that were sent a notice
	changed   map[mesh.NodeID]time.Time // guarded by mu; nodes that have come or gone within settleAfter
}

// receiver takes the messages of other nodes. It breaks a cycle: the parts that they are for send by the messenger.
// Its methods are called without the lock, and must wait until those parts are built.
type receiver interface {
	takeNotice(from mesh.NodeID, n *notice)
	answer(ctx context.Context, from mesh.NodeID, r *request) (*answer, error)
	resync(node mesh.NodeID) // as in cluster.FeedConfig
	lost(node mesh.NodeID)   // as in cluster.FeedConfig
}

func newMessenger(sc *scope, service *cluster.Service, to receiver) *messenger {
	return &messenger{
		scope:   sc,
		service: service,
		notices: cluster.NewFeed(service, "notices", cluster.FeedConfig[notice]{
			Messages: maxPeoplePerNode, Bytes: 512 << 20, Gather: 10 * time.Millisecond, Resync: to.resync, Lost: to.lost,
			Receive: func(_ context.Context, from mesh.NodeID, n *notice) { to.takeNotice(from, n) },
		}),
		asking:    cluster.NewMethod(service, "ask", 2*db.OpenTimeout, to.answer),
		gathered:  map[mesh.NodeID]*notice{},
		contacted: map[mesh.NodeID]struct{}{},
		changed:   map[mesh.NodeID]time.Time{sc.self: time.Now()},
	}
}

// notice tells a node what has changed.
type notice struct {
	Users    []*user.User `json:"users,omitempty"`
	Moved    *user.User   `json:"moved,omitempty"` // a user whose new shard node the receiver is
	Receipts []receipt    `json:"receipts,omitempty"`
	Stored   []string     `json:"stored,omitempty"` // ended calls that are in the database
	Interest *interest    `json:"interest,omitempty"`
	State    *userState   `json:"standing,omitempty"`
	Room     *roomNews    `json:"room,omitempty"`

	Measured []measurements `json:"measured,omitempty"`
	Leftover *version       `json:"leftover,omitempty"` // of a node that has started, or stops
}

// request asks a node for one thing.
type request struct {
	Command *command  `json:"command,omitempty"`
	Erase   string    `json:"erase,omitempty"` // a user
	Logged  *logQuery `json:"logged,omitempty"`
	Refusal *roomNews `json:"refusal,omitempty"`

	// The others are for the primary of a user.
	Query    *query     `json:"query,omitempty"`
	Changed  *user.User `json:"changed,omitempty"` // answered once all nodes that need the user have this version
	Repeat   *repeat    `json:"repeat,omitempty"`
	Crossing *crossing  `json:"crossing,omitempty"`
}

// answer answers a request.
type answer struct {
	Decision   decision     `json:"decision,omitzero"`
	AuditLines int          `json:"audit_lines,omitempty"`
	Recordings []string     `json:"recordings,omitempty"`
	Webhooks   int          `json:"webhooks,omitempty"` // waiting events that name an erased user
	States     []*userState `json:"standings,omitempty"`
	Taken      bool         `json:"taken,omitempty"`   // key reserved by another node
	Crossed    string       `json:"crossed,omitempty"` // ID of the call in the other direction
	Unlogged   bool         `json:"unlogged,omitempty"`
	Problem    string       `json:"problem,omitempty"`
}

// sendLocked sends a notice to another node, after those that were gathered for it.
func (ms *messenger) sendLocked(node mesh.NodeID, n *notice) {
	if node == ms.self {
		return
	}
	if gathered := ms.gathered[node]; gathered != nil {
		delete(ms.gathered, node)
		ms.notices.Send(node, gathered)
	}
	if ms.contacted[node] = struct{}{}; n != nil {
		ms.notices.Send(node, n)
	}
}

// gatherLocked adds to what some nodes are told within three times gatherFor.
func (ms *messenger) gatherLocked(nodes []mesh.NodeID, add func(*notice)) {
	for _, node := range nodes {
		if node == ms.self {
			continue
		}
		if ms.gathered[node] == nil {
			ms.gathered[node] = new(notice)
		}
		n := ms.gathered[node]
		if add(n); len(n.Receipts)+len(n.Stored)+len(n.Measured) >= maxGathered {
			ms.sendLocked(node, nil)
		}
	}
}

func (ms *messenger) sendGathered() {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for node := range ms.gathered {
		ms.sendLocked(node, nil)
	}
}

// ask sends a request to a node, which may be this one.
func (ms *messenger) ask(ctx context.Context, node mesh.NodeID, r *request) (*answer, error) {
	return ms.asking.Call(ctx, node, r)
}

// noteChange notes that a node has come or gone.
func (ms *messenger) noteChange(c cluster.Change) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.changed[c.Node] = time.Now(); !c.Live {
		delete(ms.gathered, c.Node)
	}
}

// movesLocked reports whether the primary of a key has changed a moment ago.
func (ms *messenger) movesLocked(key string) bool {
	nodes := ms.cluster.Homes(key, 1)
	for node := range ms.changed {
		nodes = append(nodes, node)
	}
	_, moves := ms.changed[cluster.HomesAmong(nodes, key, 1)[0]]
	return moves
}

// settleLocked forgets the changes of the mesh that are over.
func (ms *messenger) settleLocked(now time.Time) {
	if !ms.joined() { // This node is a new shard node until the others have had time to notice it.
		ms.changed[ms.self] = now
	}
	for node, at := range ms.changed {
		if now.Sub(at) >= settleAfter {
			delete(ms.changed, node)
		}
	}
}
