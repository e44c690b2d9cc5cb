package raft

import (
	"context"
	"io"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	// A server is healthy if it has taken entries within lastContactThreshold, and was at most maxTrailingLogs behind. A leader sends it
	// a request every Config.CommitTimeout. Heartbeats do not count, because a node with a full disk answers them.
	lastContactThreshold = 2 * time.Second
	maxTrailingLogs      = 250

	appendRetry = 200 * time.Millisecond
)

// progress is what a leader knows of the logs of other nodes. It is safe for concurrent use.
type progress struct {
	outdated func(node mesh.NodeID, has, had uint64) // called for a node that has lost committed entries

	mu       sync.Mutex
	had      map[mesh.NodeID]uint64    // guarded by mu; index of the committed entries that a node has had
	current  map[mesh.NodeID]time.Time // guarded by mu; when it was last up to date
	advanced map[mesh.NodeID]time.Time // guarded by mu; when it last took a part of what it was behind
	followed map[mesh.NodeID]following // guarded by mu
}

// following says that a node has accepted the leader of a term, in answer to a request that was sent at a time.
type following struct {
	term uint64
	sent time.Time
}

func newProgress(outdated func(node mesh.NodeID, has, had uint64)) *progress {
	return &progress{
		outdated: outdated, had: map[mesh.NodeID]uint64{}, followed: map[mesh.NodeID]following{},
		current: map[mesh.NodeID]time.Time{}, advanced: map[mesh.NodeID]time.Time{},
	}
}

func (c *progress) following(node mesh.NodeID) following {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.followed[node]
}

// follows reports whether a node has accepted a request of a term that was sent after a time.
func (c *progress) follows(node mesh.NodeID, term uint64, after time.Time) bool {
	last := c.following(node)
	return last.term == term && last.sent.After(after)
}

// note records that a node has the committed entries up to an index.
func (c *progress) note(node mesh.NodeID, index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.had[node] = max(c.had[node], index)
}

// of returns the index up to which a node has had committed entries.
func (c *progress) of(node mesh.NodeID) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.had[node]
}

// healthy reports whether a node keeps up with the log.
func (c *progress) healthy(node mesh.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.current[node]) < lastContactThreshold
}

// advances reports whether a node that is behind is getting closer.
func (c *progress) advances(node mesh.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.advanced[node]) < stageTimeout
}

// slowest returns the lowest index among the nodes that are taking entries or a snapshot.
func (c *progress) slowest() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	index := uint64(math.MaxUint64)
	for _, contacts := range []map[mesh.NodeID]time.Time{c.current, c.advanced} {
		for node, at := range contacts {
			if time.Since(at) < lastContactThreshold {
				index = min(index, c.had[node])
			}
		}
	}
	return index
}

func (c *progress) advance(node mesh.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanced[node] = time.Now()
}

// keepOnly forgets the nodes that are no servers, and so may drop their logs.
func (c *progress) keepOnly(servers []raft.Server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.advanced, func(node mesh.NodeID, _ time.Time) bool { return !isServer(servers, node) })
	maps.DeleteFunc(c.followed, func(node mesh.NodeID, _ following) bool { return !isServer(servers, node) })
	for node := range c.had {
		if !isServer(servers, node) {
			delete(c.had, node)
			delete(c.current, node)
		}
	}
}

func isServer(servers []raft.Server, node mesh.NodeID) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == raft.ServerID(node) })
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0
}

// answered takes a follower's answer. had is what was known before the request was sent, since answers on different streams overtake each other.
func (c *progress) answered(node mesh.NodeID, had uint64, req *raft.AppendEntriesRequest, res *raft.AppendEntriesResponse) {
	switch {
	case isHeartbeat(req):
	case res.LastLog < had:
		c.mu.Lock()
		first := c.had[node] >= had
		delete(c.had, node)
		delete(c.current, node)
		c.mu.Unlock()
		if first {
			c.outdated(node, res.LastLog, had)
		}
	case res.Success:
		last := req.PrevLogEntry + uint64(len(req.Entries))
		c.note(node, min(last, req.LeaderCommitIndex))
		if last+maxTrailingLogs >= req.LeaderCommitIndex {
			c.mu.Lock()
			c.current[node] = time.Now()
			c.mu.Unlock()
		} else {
			c.advance(node)
		}
	}
}

// AppendEntries implements raft.Transport. After a restart of the follower, the leader's first requests come this way.
func (t raftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, res *raft.AppendEntriesResponse) error {
	had, sent := t.progress.of(mesh.NodeID(id)), time.Now()
	err := t.NetworkTransport.AppendEntries(id, target, req, res)
	for err != nil && !isHeartbeat(req) && t.retry(id, req.Term) {
		err = t.NetworkTransport.AppendEntries(id, target, req, res)
	}
	if err == nil {
		t.progress.answered(mesh.NodeID(id), had, req, res)
	}
	if err == nil && res.Success && isHeartbeat(req) {
		t.progress.mu.Lock()
		defer t.progress.mu.Unlock()
		t.progress.followed[mesh.NodeID(id)] = following{req.Term, sent}
	}
	return err
}

// InstallSnapshot implements raft.Transport. Sending a large table counts as progress, unless it fails.
func (t raftTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, res *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.NetworkTransport.InstallSnapshot(id, target, req, res, advancingReader{data, t.progress, mesh.NodeID(id)})
	if err != nil || !res.Success {
		t.progress.mu.Lock()
		defer t.progress.mu.Unlock()
		delete(t.progress.advanced, mesh.NodeID(id))
	}
	return err
}

type advancingReader struct {
	data     io.Reader
	progress *progress
	node     mesh.NodeID
}

func (r advancingReader) Read(b []byte) (int, error) {
	r.progress.advance(r.node)
	return r.data.Read(b)
}

// retryAppend pauses, and reports whether this node still leads the term and has that server. Raft's own retries back off to ten
// seconds, for which a follower that returns would hear its leader and yet miss its entries.
func (o *Ownership) retryAppend(to raft.ServerID, term uint64) bool {
	r, ctx, err := o.running()
	return err == nil && retryAppend(ctx, r, to, term)
}

func retryAppend(ctx context.Context, r *raft.Raft, to raft.ServerID, term uint64) bool {
	return wait.For(ctx, appendRetry) && r.State() == raft.Leader && r.CurrentTerm() == term &&
		isServer(serversOf(r), mesh.NodeID(to))
}

// newProgress returns the record for one Raft instance.
func (o *Ownership) newProgress() *progress {
	return newProgress(func(node mesh.NodeID, has, had uint64) {
		o.m.outdated.Inc()
		o.log.Warn("a node has returned with an outdated data folder: it gets the group's log", "node", node, "index", has, "had", had)
	})
}
