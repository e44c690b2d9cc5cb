package db

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file gives the leader its engine, and tells the mesh who leads.

const (
	// seatsTime is how long the writes to a new database wait for its further voters.
	seatsTime = 10 * time.Second
	// defendFor is how long a group that has had a leader outlasts the news of another database.
	defendFor = 10 * time.Second
)

// lead keeps the engine in step with the replica's leadership.
func (d *DB) lead(ctx context.Context, c *localCopy, s raft.Standing) error {
	l := c.replica.Leadership()
	if l != nil && s.Leader == d.self {
		d.announce(c, s)
	}
	if l != c.leadership {
		c.leadership = nil
		d.setEngine(nil)
	}
	switch p := d.Placement(); {
	case l != nil && c.leadership == nil:
		engine := c.file.Lead(l, raft.MaxAppended)
		if err := sqldb.Migrate(ctx, engine); err != nil {
			return err
		}
		if c.leadership, c.leadsSince = l, time.Now(); time.Since(c.founded) < seatsTime {
			engine = newcomer{engine, c.replica, c.founded.Add(seatsTime)}
		}
		d.setEngine(engine)
	case l == nil && time.Since(c.led) >= maintainInterval && d.Opened() == nil:
		if c.replica.Alone() && p.Seats.Leader == d.self && len(p.Seats.Voters) == 1 {
			d.setEngine(c.file.Lead(readOnly{c.replica}, 1))
		}
	}
	return nil
}

// announce puts the leader's view of the seats into the placement.
func (d *DB) announce(c *localCopy, s raft.Standing) {
	p := d.Placement()
	old := p.Seats
	p.Seats = seats{
		Term: s.Term, Revision: old.Revision, Index: old.Index, Leader: d.self, Voters: s.Voters, Copies: s.Copies,
		Standby: len(s.Voters) == 1 && len(s.Copies) > 1 && c.replica.Settled(),
	}
	for _, node := range c.replica.Behind() { // A new leader has yet to hear from some.
		if c.leadership != nil && time.Since(c.leadsSince) >= maintainInterval || slices.Contains(old.Behind, node) {
			p.Seats.Behind = append(p.Seats.Behind, node)
		}
	}
	if len(s.Voters) == 1 && len(d.cluster.Live()) > 1 { // No vote would keep it from returning with an older disk.
		p.Seats.Index = s.Applied
	}
	if p.Group == c.Group && !reflect.DeepEqual(old, p.Seats) {
		p.Seats.Revision, p.Seats.Index = old.Revision+1, s.Applied
		d.learn(p)
	}
}

// defends reports whether a replica goes on although the placement names another database. A node that was cut off may
// have founded that from a backup, and this group has what was acknowledged since. Its leader takes the place back.
func (d *DB) defends(ctx context.Context, c *localCopy, s raft.Standing) bool {
	p := d.Placement()
	if p.Imposed || len(s.Voters) < 2 || p.Group != "" && p.Group < c.Group || time.Since(c.led) > defendFor {
		return false
	}
	if l := c.replica.Leadership(); l != nil && l.Confirm(ctx) == nil {
		d.reclaim(c.generation, p)
	}
	return true
}

// newcomer is the engine of a database that has just been founded. It acknowledges no write that one disk has alone,
// if other nodes are about to vote.
type newcomer struct {
	sqldb.Engine
	replica *raft.Replica
	until   time.Time
}

// Do implements sqldb.Engine.
func (n newcomer) Do(ctx context.Context, k sqldb.Kind, user string, work func(*sqldb.Session) error) error {
	for k.Writes() && !n.replica.Settled() && time.Now().Before(n.until) {
		if err := wait.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return n.Engine.Do(ctx, k, user, work)
}

// readOnly is the log of a single voter that cannot lead, as with a full disk.
type readOnly struct{ replica *raft.Replica }

// Append implements sqldb.Log.
func (r readOnly) Append([]byte, func(any, error)) error {
	if problem := r.replica.Standing().Problem; problem != "" {
		return fmt.Errorf("its log takes no entry: %s", problem)
	}
	return raft.ErrNotLeader
}

// Confirm implements sqldb.Log.
func (r readOnly) Confirm(context.Context) error {
	if !r.replica.Alone() {
		return raft.ErrNotLeader
	}
	return nil
}
