package raft

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// groupInfo describes the Raft group: according to Raft itself on a voter, according to a voter on a watcher.
type groupInfo struct {
	leader mesh.NodeID
	term   uint64
	voters []mesh.NodeID // sorted
	asOf   position      // end of the log from which the voters were read
	heard  time.Time     // when a voter sent this; zero on a voter
}

// position is the end of a log.
type position struct{ term, index uint64 }

// after reports whether a log is more up to date than another (Raft §3.6.1).
func (p position) after(q position) bool {
	return cmp.Or(cmp.Compare(p.term, q.term), cmp.Compare(p.index, q.index)) > 0
}

// end returns the end of this node's log.
func (s *store) end(r *raft.Raft) position {
	var last raft.Log
	index := r.LastIndex()
	if index > 0 && s.logs.GetLog(index, &last) != nil {
		last.Term, _ = strconv.ParseUint(r.Stats()["last_snapshot_term"], 10, 64)
	}
	return position{last.Term, index}
}

// serversOf returns the servers of Raft's latest configuration. It does not block.
func serversOf(r *raft.Raft) []raft.Server { return r.GetConfiguration().Configuration().Servers }

// silence is how long a node or a leader may send nothing before another one is asked.
func (o *Ownership) silence() time.Duration { return 6 * o.cfg.StatusInterval }

// votersOf returns the voters of Raft's latest configuration, sorted. It does not block.
func votersOf(r *raft.Raft) []mesh.NodeID {
	var ids []mesh.NodeID
	for _, s := range serversOf(r) {
		if s.Suffrage == raft.Voter {
			ids = append(ids, mesh.NodeID(s.ID))
		}
	}
	slices.Sort(ids)
	return ids
}

// own returns what this node's Raft knows. ok is true if the node votes, can store entries and knows a leader.
func (o *Ownership) own(r *raft.Raft) (g groupInfo, ok bool) {
	_, leader := r.LeaderWithID()
	st := o.currentStore()
	g = groupInfo{leader: mesh.NodeID(leader), term: r.CurrentTerm(), asOf: st.end(r), voters: votersOf(r)}
	return g, leader != "" && slices.Contains(g.voters, o.self) && !st.recovering.Load() && st.guarded.failure.Load() == nil
}

// group returns the best information this node has. A voter that lost its leader still knows the voters.
func (o *Ownership) group(r *raft.Raft) groupInfo {
	g, ok := o.own(r)
	if ok {
		return g
	}
	o.mu.Lock()
	remote := o.watch.remote
	o.mu.Unlock()
	fresh := time.Since(remote.heard) <= o.silence()
	if !fresh || remote.leader == o.self { // this node led the group before it lost its log, and others have not noticed yet: they would confirm it to each other
		remote.leader = ""
	}
	if len(remote.voters) == 0 || remote.leader == "" && len(g.voters) > 0 && !remote.asOf.after(g.asOf) {
		g.leader = ""
		return g
	}
	return remote
}

// groupProto returns what this node tells others about the group.
func (o *Ownership) groupProto(r *raft.Raft) *ownershippb.Group {
	g, end := o.group(r), o.store.end(r)
	o.mu.Lock()
	waiting, leaving := o.member.waiting, o.member.leaving
	o.mu.Unlock()
	return &ownershippb.Group{
		ClusterId: o.clusterID(), Leader: string(g.leader), Term: g.term, Voters: idStrings(g.voters),
		Index: o.fsm.index(), LastLogIndex: end.index, LastLogTerm: end.term, WouldBootstrap: waiting,
		Leaving: leaving, CouldRefound: max(o.view.newest(o.clusterID()), end.index) + 1,
		VotersTerm: g.asOf.term, VotersIndex: g.asOf.index, Recovering: o.store.recovering.Load(),
	}
}

// Status returns what this node knows of the group.
func (o *Ownership) Status() Status {
	entries, index := o.view.size()
	s := Status{Role: RoleWatcher, ClusterID: o.clusterID(), Entries: entries, Applied: index}
	o.mu.Lock()
	s.WaitsFor = cmp.Or(o.waits.what, anElection)
	o.mu.Unlock()
	r, _, err := o.running()
	if err != nil {
		return s
	}
	g := o.group(r)
	s.Leader, s.Ready, s.Term, s.Voters = g.leader, g.leader != "", g.term, slices.Clone(g.voters)
	if s.Ready {
		s.WaitsFor = ""
	}
	switch _, votes := o.own(r); {
	case r.State() == raft.Leader:
		s.Role = RoleLeader
	case votes:
		s.Role = RoleFollower
	case !s.Ready && slices.Contains(g.voters, o.self) && !o.currentStore().recovering.Load():
		s.Role = RoleCandidate
	}
	return s
}

// observe updates the metrics and logs changes of the leader.
func (o *Ownership) observe() {
	s := o.Status()
	if s.Role == RoleFollower { // for the time when this node leads
		o.progress.note(s.Leader, o.fsm.index())
	}
	o.m.leader.Set(boolGauge(s.Role == RoleLeader))
	o.m.ready.Set(boolGauge(s.Ready))
	o.m.term.Set(float64(s.Term))
	o.m.voters.Set(float64(len(s.Voters)))
	o.m.entries.Set(float64(s.Entries))
	o.mu.Lock()
	changed := o.watch.lastLead != s.Leader
	o.watch.lastLead = s.Leader
	o.mu.Unlock()
	switch {
	case changed && s.Leader == "":
		o.log.Warn("ownership group has no leader")
	case changed:
		o.log.Info("ownership group has a leader", "node", s.Leader, "role", s.Role, "term", s.Term)
	}
}

func boolGauge(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func idStrings(ids []mesh.NodeID) []string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = string(id)
	}
	return out
}

// idsFromStrings returns the valid node IDs in a list, at most limit.
func idsFromStrings(in []string, limit int) []mesh.NodeID {
	var out []mesh.NodeID
	for _, s := range in {
		if id, err := mesh.ParseNodeID(s); err == nil && len(out) < limit {
			out = append(out, id)
		}
	}
	return out
}

// groupFromProto converts group information received from another node.
func groupFromProto(m *ownershippb.Group) groupInfo {
	g := groupInfo{term: m.GetTerm(), voters: idsFromStrings(m.GetVoters(), 2*maxVoters)}
	slices.Sort(g.voters)
	g.asOf = position{m.GetVotersTerm(), m.GetVotersIndex()}
	if id, err := mesh.ParseNodeID(m.GetLeader()); err == nil {
		g.leader = id
	}
	return g
}
