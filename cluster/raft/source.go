package raft

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const maxFollowBackoff = time.Second

var errRefused = errors.New("ownership: watch refused")

// sourceLoop feeds the view: from this node's own table while it votes, otherwise from a voter.
func (o *Ownership) sourceLoop(ctx context.Context) {
	r, _, err := o.running()
	if err != nil {
		return
	}
	backoff := wait.Backoff{Min: o.cfg.StatusInterval / 4, Max: maxFollowBackoff}
	for ctx.Err() == nil {
		if o.clusterID() == "" { // nobody is asked yet
			backoff.Reset()
		}
		if o.usable(r) {
			o.followOwn(ctx, r)
			backoff.Reset()
			continue
		}
		if peer, ok := o.choosePeer(r); ok {
			start := time.Now()
			if err := o.followPeer(ctx, r, peer); err != nil && ctx.Err() == nil {
				o.log.Debug("watch of a voter ended", "node", peer, "err", err)
			}
			if time.Since(start) > o.silence() {
				backoff.Reset()
			}
		}
		for until := time.Now().Add(backoff.Next()); time.Now().Before(until) && !o.usable(r); { // The backoff is for peers alone.
			if !wait.For(ctx, o.cfg.StatusInterval/4) {
				return
			}
		}
	}
}

// usable reports whether this node's own table is current: it votes, knows a leader, and has applied every entry it knows to be
// committed. Before that the table may contain rooms that were closed long ago.
func (o *Ownership) usable(r *raft.Raft) bool {
	_, votes := o.own(r)
	commit := r.CommitIndex()
	return votes && !o.isFounding() && commit > 0 && r.AppliedIndex() >= commit
}

// followOwn feeds the view from this node's table. It returns when this node no longer votes, or has had no leader for so long that
// it may have been removed without learning of it.
func (o *Ownership) followOwn(ctx context.Context, r *raft.Raft) {
	o.setAttached(true)
	defer o.setAttached(false)
	sub := o.fsm.subscribe()
	defer sub.close()
	tick := time.NewTicker(o.cfg.StatusInterval)
	defer tick.Stop()
	patience := 2*o.cfg.ElectionTimeout + o.silence()
	ledAt := time.Now()
	for {
		for b, ok := sub.take(); ok; b, ok = sub.take() {
			o.feed(b)
		}
		g, ok := o.own(r)
		switch {
		case ok:
			ledAt = time.Now()
		case !slices.Contains(g.voters, o.self), o.store.guarded.failure.Load() != nil, time.Since(ledAt) > patience:
			return
		}
		select {
		case <-sub.wake:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (o *Ownership) feed(b batch) {
	o.m.epochs.Add(float64(o.take(o.clusterID(), b)))
}

func (o *Ownership) setAttached(a bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.watch.attached = a
}

func (o *Ownership) isAttached() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.watch.attached
}

// choosePeer returns a node to watch: preferably a live voter of this region, then any live voter, then any live node that knows
// the group.
func (o *Ownership) choosePeer(r *raft.Raft) (mesh.NodeID, bool) {
	cluster := o.clusterID()
	if cluster == "" {
		return "", false
	}
	voters := o.group(r).voters
	var region mesh.Region
	var live []mesh.NodeInfo
	for _, m := range o.deps.Members() {
		switch {
		case m.ID == o.self:
			region = m.Region
		case m.RaftCluster == cluster:
			live = append(live, m)
		}
	}
	if len(live) == 0 {
		return "", false
	}
	rand.Shuffle(len(live), func(i, j int) { live[i], live[j] = live[j], live[i] })
	cost := func(m mesh.NodeInfo) int {
		switch {
		case slices.Contains(voters, m.ID) && m.Region == region:
			return 0
		case slices.Contains(voters, m.ID):
			return 1
		}
		return 2
	}
	// One attempt in four ignores the known voters, because all of them may have been replaced.
	if rand.IntN(4) == 0 {
		return live[0].ID, true
	}
	best := slices.MinFunc(live, func(a, b mesh.NodeInfo) int { return cost(a) - cost(b) })
	return best.ID, true
}

// followPeer feeds the view from a voter until the stream ends, the voter stops sending, or this node's own table is current.
func (o *Ownership) followPeer(ctx context.Context, r *raft.Raft, peer mesh.NodeID) error {
	cluster := o.clusterID()
	s, err := o.open(ctx, peer, &ownershippb.Request{
		Version: wireVersion, ClusterId: cluster, Body: &ownershippb.Request_Watch{Watch: &ownershippb.Watch{Settings: true}},
	})
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	patience := max(o.silence(), o.cfg.RequestTimeout) // the first frame takes more than one round trip
	whole := newWhole()
	for ctx.Err() == nil && !o.usable(r) && o.clusterID() == cluster {
		f := &ownershippb.WatchFrame{}
		err := errors.Join(s.SetReadDeadline(time.Now().Add(patience)), meshnet.ReadMessage(s, maxFrameBytes, f))
		if err != nil {
			return err
		}
		patience = o.silence()
		if refusal := f.GetRefusal(); refusal != nil {
			o.learnVoters(refusal.GetGroup())
			return fmt.Errorf("%w: %s", errRefused, refusal.GetCode())
		}
		if g := f.GetGroup(); g != nil {
			o.setRemote(g)
		}
		b, err := batchFromFrame(f, whole)
		if err != nil {
			return err
		}
		if b.reset || len(b.changes) > 0 {
			o.take(cluster, b)
		}
	}
	return nil
}

// setRemote stores group information received from a voter.
func (o *Ownership) setRemote(m *ownershippb.Group) {
	g := groupFromProto(m)
	g.heard = time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if m.GetClusterId() == o.member.cluster && len(g.voters) > 0 {
		o.watch.remote = g
	}
}

// learnVoters takes the voters that any node names, if they are more recent than the known ones. It does not take the leader: nodes that
// pass that on to each other would keep a dead one alive.
func (o *Ownership) learnVoters(m *ownershippb.Group) {
	g := groupFromProto(m)
	o.mu.Lock()
	defer o.mu.Unlock()
	if known := &o.watch.remote; m.GetClusterId() == o.member.cluster && len(g.voters) > 0 && g.asOf.after(known.asOf) {
		known.voters, known.asOf, known.term = g.voters, g.asOf, max(known.term, g.term)
	}
}

// newWhole returns a batch in which the frames of a whole table are collected.
func newWhole() *batch { return new(batch) }

// batchFromFrame validates a frame and converts it to a batch. The frames of a whole table are collected in whole; the batch is
// empty until the last one.
func batchFromFrame(f *ownershippb.WatchFrame, whole *batch) (batch, error) {
	if f.GetVersion() == 0 {
		return batch{}, errVersion
	}
	b := batch{index: f.GetIndex()}
	for _, m := range f.GetSet() {
		e, err := entryFromProto(m)
		if err != nil {
			return batch{}, err
		}
		if f.GetReset_() {
			whole.entries = append(whole.entries, e)
			continue
		}
		b.changes = append(b.changes, change{room: e.Room, entry: e, index: f.GetIndex()})
	}
	if len(whole.entries) > MaxEntries {
		return batch{}, fmt.Errorf("%w: table of more than %d entries", ErrInvalid, MaxEntries)
	}
	for _, name := range f.GetRemoved() {
		room, err := mesh.ParseQualifiedRoom(name)
		if err != nil {
			return batch{}, err
		}
		b.changes = append(b.changes, change{room: room, removed: true, index: f.GetIndex()})
	}
	if write, err := recordsFromFrame(f, &whole.records); err != nil {
		return batch{}, err
	} else if write.Size() > 0 {
		b.changes = append(b.changes, change{write: write, index: f.GetIndex()})
	}
	if len(b.changes) == 0 && !f.GetReset_() && f.GetIndex() > 0 {
		b.changes = []change{{index: f.GetIndex()}}
	}
	if len(b.changes) > 1 {
		return batch{}, fmt.Errorf("%w: %d changes at one index", ErrInvalid, len(b.changes))
	}
	if f.GetReset_() && !f.GetMore() {
		b.reset, b.entries, b.records = true, whole.entries, whole.records
		*whole = *newWhole()
	}
	return b, nil
}

// writeFrame sends one message within frameWriteTimeout.
func (o *Ownership) writeFrame(s net.Conn, m proto.Message) error {
	if err := s.SetWriteDeadline(time.Now().Add(frameWriteTimeout)); err != nil {
		return err
	}
	return meshnet.WriteMessage(s, m)
}
