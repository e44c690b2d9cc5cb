package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// This file chooses the node that keeps the timelines of a mesh without a database. A host has to stay until an operator decides otherwise, and a
// mesh that only uses rooms must not come to depend on a node in that way. So it has an interim host, whose loss costs the timelines and nothing else.
//
// It is a part of the placement. A node that is replaced deletes its file. When calls first need the database, the interim host becomes the
// host, and its file the database.

// replaceInterimAfter lets the timelines outlast a restart of their machine.
const replaceInterimAfter = 10 * time.Minute

// Unplaced reports whether the mesh has no database, and never had one.
func (d *DB) Unplaced() bool {
	return !d.IsPostgres() && d.cfg.Node == "" && !d.Placement().Placed()
}

// interimNode returns the interim host, or "" if none is known or the mesh needs none.
func (d *DB) interimNode() mesh.NodeID {
	if !d.Unplaced() {
		return ""
	}
	return d.Placement().Interim.Node
}

func (d *DB) isInterim() bool { return d.interimNode() == d.self }

// presentInterim returns the interim host if it is a member that answers.
func (d *DB) presentInterim() mesh.NodeID {
	if node := d.interimNode(); slices.Contains(d.cluster.MemberIDs(), node) && d.answers(node) {
		return node
	}
	return ""
}

// reviewInterim notes whether the interim host is there. It deletes this node's file once another place has the timelines, since no erasure and
// no expiry would reach it.
func (d *DB) reviewInterim() {
	interim := d.interimNode()
	if interim != "" && !d.cluster.Gone(interim) {
		d.mu.Lock()
		d.interimSeen = time.Now()
		d.mu.Unlock()
	}
	if d.IsPostgres() || d.Placement().Placed() || cmp.Or(d.Host(), interim, d.self) != d.self {
		d.interimFile.remove()
	}
}

// serveInterim executes a request for timelines in a mesh without a database. Only a Write makes this node the first interim host.
func (d *DB) serveInterim(ctx context.Context, r *session.Request) (*session.Response, error) {
	if d.interimNode() == "" && len(r.Write) == 0 {
		return new(session.Response), nil
	}
	if err := d.claiming.Do(ctx, func() error { return d.claimInterim(ctx) }); err != nil {
		return nil, err
	}
	switch node := d.interimNode(); node {
	case d.self:
		return d.interimFile.do(ctx, r, d.isInterim)
	case "":
		return nil, errors.New("another node is to keep the timelines: try again")
	default:
		return nil, fmt.Errorf("node %s keeps the timelines; if it stays away for %.0f minutes, another node begins anew", node, replaceInterimAfter.Minutes())
	}
}

// claimInterim makes this node the interim host if the mesh has none, or that has been away for long.
func (d *DB) claimInterim(ctx context.Context) error {
	if !d.mayClaimInterim() {
		return nil
	}
	err := d.place(ctx, func(p *Placement) {
		if d.mayClaimInterim() {
			p.Interim = host{d.self, slices.MaxFunc([]time.Time{d.now(), p.Interim.Since.Add(time.Millisecond)}, time.Time.Compare)}
		}
	})
	if d.isInterim() {
		d.log.Info("this node keeps the timelines of sessions", "file", d.interimFile.name)
	}
	return err
}

func (d *DB) mayClaimInterim() bool {
	if !d.Unplaced() || d.isInterim() || d.TimelinesNode() != d.self {
		return false
	}
	quorum := d.cluster.Quorum()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.known.Interim.Node == "" || quorum && time.Since(d.interimSeen) >= replaceInterimAfter
}
