package calls

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/mesh"
	timeline "github.com/meridian-sfu/meridian/internal/session"
)

// This file chooses the node that keeps the timelines of a mesh without a database. A keeper has to stay until an operator decides otherwise, and a
// mesh that only uses rooms must not come to depend on a node in that way. So it has an interim keeper, whose loss costs the timelines and nothing else.
//
// Nodes learn of it as they learn of a keeper, but of two the later one stays, and the other deletes its file. When calls first need the database,
// the interim keeper becomes the keeper, and its file the database.

const (
	interimKeeperFile = "interim.json"
	// replaceInterimAfter lets the timelines outlast a restart of their machine.
	replaceInterimAfter = 10 * time.Minute
)

// unplaced reports whether the mesh has no database, and never had one.
func (d *database) unplaced() bool {
	return d.s.cfg.Database == "" && d.knownKeeper() == nil && !d.had.Load()
}

// knownInterim returns nil if no interim keeper is known, or the mesh needs none.
func (d *database) knownInterim() *keeper {
	if !d.unplaced() {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.interim
}

// presentInterim returns the interim keeper if it is a member that answers.
func (d *database) presentInterim() mesh.NodeID {
	if k := d.knownInterim(); k != nil && slices.Contains(d.s.members(), k.Node) && d.s.answers(k.Node) {
		return k.Node
	}
	return ""
}

// learnInterim takes an interim keeper, unless a later one is known. k may be nil.
func (d *database) learnInterim(k *keeper) {
	if k == nil || k.Node == "" || !d.unplaced() {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if old := d.interim; old != nil && (k.Since.Before(old.Since) || k.Since.Equal(old.Since) && k.Node >= old.Node) {
		return
	}
	d.interim, d.interimSeen = k, time.Now()
	if err := k.write(d.s.deps.Dir, interimKeeperFile); err != nil {
		d.s.log.Warn("keeper of the timelines not saved", "err", err)
	}
}

// reviewInterim notes whether the interim keeper is there. It deletes this node's file once another place has the timelines, since no erasure and
// no expiry would reach it.
func (d *database) reviewInterim() {
	interim, keeper := d.knownInterim(), d.knownKeeper()
	if interim != nil && !d.s.cluster.Gone(interim.Node) {
		d.mu.Lock()
		d.interimSeen = time.Now()
		d.mu.Unlock()
	}
	if d.s.cfg.Database != "" || d.had.Load() || keeper != nil && keeper.Node != d.s.self || interim != nil && interim.Node != d.s.self {
		d.interimFile.remove()
	}
}

// serveInterim executes a request for timelines in a mesh without a database. Only a Write makes this node the first interim keeper.
func (d *database) serveInterim(ctx context.Context, r *store.Request) (*store.Response, error) {
	if d.knownInterim() == nil && len(r.Sessions.Write) == 0 {
		return &store.Response{Sessions: new(timeline.Response)}, nil
	}
	if err := d.claimInterim(ctx); err != nil {
		return nil, err
	}
	return d.interimFile.do(ctx, r, d.isInterim)
}

func (d *database) isInterim() bool {
	k := d.knownInterim()
	return k != nil && k.Node == d.s.self
}

// claimInterim makes this node the interim keeper if the mesh has none, or that has been away for long. It fails if another node is.
func (d *database) claimInterim(ctx context.Context) error {
	if d.isInterim() {
		return nil
	}
	if !d.s.deps.Joined() {
		return errors.New("this node has not heard from the other nodes yet")
	}
	select {
	case d.claiming <- struct{}{}:
		defer func() { <-d.claiming }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if d.mayClaimInterim() {
		if err := d.s.askAll(ctx, new(request), func(a *answer) {
			d.learn(a.Keeper)
			d.learnHad(a.HadDatabase)
			d.learnInterim(a.Interim)
		}); err != nil {
			return err
		}
	}
	if d.mayClaimInterim() {
		since := d.s.Now()
		if old := d.knownInterim(); old != nil && !since.After(old.Since) {
			since = old.Since.Add(time.Millisecond)
		}
		d.learnInterim(&keeper{Node: d.s.self, Since: since.UTC()})
		d.tellAll()
		d.s.log.Info("this node keeps the timelines of sessions", "file", d.interimFile.name)
	}
	switch k := d.knownInterim(); {
	case k == nil:
		return errors.New("another node is to keep the timelines: try again")
	case k.Node != d.s.self:
		return fmt.Errorf("node %s keeps the timelines; if it stays away for %.0f minutes, another node begins anew", k.Node, replaceInterimAfter.Minutes())
	}
	return nil
}

// mayClaimInterim requires a quorum for a replacement, so that a node which was cut off does not make the mesh delete its timelines.
func (d *database) mayClaimInterim() bool {
	if !d.unplaced() || d.isInterim() || d.s.SessionsNode() != d.s.self {
		return false
	}
	quorum := d.s.cluster.Quorum()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.interim == nil || quorum && time.Since(d.interimSeen) >= replaceInterimAfter
}
