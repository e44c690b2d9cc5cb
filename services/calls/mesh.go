package calls

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// This file has the messages between nodes, besides the records of calls. They are JSON: fields may be added, but not changed.

const (
	gatherFor   = time.Second // Receipts, measurements and the IDs of stored calls wait this long for company in a small mesh.
	maxGathered = 1000
)

var limits = cluster.Limits{RequestBytes: 32 << 20, AnswerBytes: 32 << 20, Parallel: 4096}

// messenger sends requests and notices to other nodes.
type messenger struct {
	*tenant
	replicas *replicator

	service   *cluster.Service // a part, unless the project is the default one
	notices   *cluster.Feed[notice]
	asking    *cluster.Method[request, answer]
	gathered  map[mesh.NodeID]*notice  // guarded by mu; not sent yet
	contacted map[mesh.NodeID]struct{} // guarded by mu; nodes that were sent a notice
}

// notice tells a node what has changed.
type notice struct {
	Users    []*user.User `json:"users,omitempty"`
	Moved    *user.User   `json:"moved,omitempty"` // a user whose new home the receiver is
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

	// The others are for the home of a user.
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

// takeLeave waits a moment for the nodes that have yet to get what this one has sent.
func (ms *messenger) takeLeave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	others := ms.cluster.Others()
	ms.notices.Sync(ctx, others, len(others))
	ms.replicas.records.Await(ctx, others)
}
