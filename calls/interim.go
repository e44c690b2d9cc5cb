package calls

import (
	"cmp"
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
// It is a part of the placement. A node that is replaced deletes its file. When calls first need the database, the interim keeper becomes the
// keeper, and its file the database.

// replaceInterimAfter lets the timelines outlast a restart of their machine.
const replaceInterimAfter = 10 * time.Minute

// unplaced reports whether the mesh has no database, and never had one.
func (d *database) unplaced() bool {
	return d.s.cfg.Database == "" && d.s.cfg.DatabaseNode == "" && !d.placement().placed()
}

// interimNode returns the interim keeper, or "" if none is known or the mesh needs none.
func (d *database) interimNode() mesh.NodeID {
	if !d.unplaced() {
		return ""
	}
	return d.placement().Interim.Node
}

func (d *database) isInterim() bool { return d.interimNode() == d.s.self }

// presentInterim returns the interim keeper if it is a member that answers.
func (d *database) presentInterim() mesh.NodeID {
	if node := d.interimNode(); slices.Contains(d.s.members(), node) && d.s.answers(node) {
		return node
	}
	return ""
}

// reviewInterim notes whether the interim keeper is there. It deletes this node's file once another place has the timelines, since no erasure and
// no expiry would reach it.
func (d *database) reviewInterim() {
	interim := d.interimNode()
	if interim != "" && !d.s.cluster.Gone(interim) {
		d.mu.Lock()
		d.interimSeen = time.Now()
		d.mu.Unlock()
	}
	if d.s.cfg.Database != "" || d.placement().placed() || cmp.Or(d.keeperNode(), interim, d.s.self) != d.s.self {
		d.interimFile.remove()
	}
}

// serveInterim executes a request for timelines in a mesh without a database. Only a Write makes this node the first interim keeper.
func (d *database) serveInterim(ctx context.Context, r *store.Request) (*store.Response, error) {
	if d.interimNode() == "" && len(r.Sessions.Write) == 0 {
		return &store.Response{Sessions: new(timeline.Response)}, nil
	}
	if err := d.claiming.do(ctx, func() error { return d.claimInterim(ctx) }); err != nil {
		return nil, err
	}
	switch node := d.interimNode(); node {
	case d.s.self:
		return d.interimFile.do(ctx, r, d.isInterim)
	case "":
		return nil, errors.New("another node is to keep the timelines: try again")
	default:
		return nil, fmt.Errorf("node %s keeps the timelines; if it stays away for %.0f minutes, another node begins anew", node, replaceInterimAfter.Minutes())
	}
}

// claimInterim makes this node the interim keeper if the mesh has none, or that has been away for long.
func (d *database) claimInterim(ctx context.Context) error {
	if !d.mayClaimInterim() {
		return nil
	}
	if err := d.askLastRelease(ctx); err != nil {
		return err
	}
	err := d.place(ctx, func(p *placement) {
		if d.mayClaimInterim() {
			p.Interim = keeper{d.s.self, latest(d.s.Now(), p.Interim.Since.Add(time.Millisecond))}
		}
	})
	if d.isInterim() {
		d.tellLastRelease(false, d.s.cluster.Others()...)
		d.s.log.Info("this node keeps the timelines of sessions", "file", d.interimFile.name)
	}
	return err
}

func (d *database) mayClaimInterim() bool {
	if !d.unplaced() || d.isInterim() || d.s.SessionsNode() != d.s.self {
		return false
	}
	quorum := d.s.cluster.Quorum()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.known.Interim.Node == "" || quorum && time.Since(d.interimSeen) >= replaceInterimAfter
}
