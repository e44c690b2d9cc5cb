package drain

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

const (
	tickInterval    = time.Second      // between two groups
	maxGroupSize    = 5                // most clients asked to move at once, unless the deadline requires more
	moveTime        = 15 * time.Second // from the last request to move to the deadline
	handOverTimeout = time.Second      // for all rooms together: an ownership group without quorum does not answer
	seatTimeout     = 10 * time.Second // for passing on the Raft seat, which begins with the drain
	// seatOvertime is how long beyond the deadline an ephemeral node waits for that. Its log ends with it, and the unit
	// and the chart allow at least twice as much.
	seatOvertime = 10 * time.Second
	// after the last move, until all subscribers get that participant's media from its new node
	changeOverTime = time.Second

	// announceTime is how long an ephemeral node drains at least, for gossip to tell it which others do. A scale-in stops
	// several at once, and they would leave their webhooks, calls and usage with each other.
	announceTime = 3 * time.Second

	// noticeTime is how long a voter of the database waits to learn that the whole mesh stops.
	noticeTime = time.Second
)

// DrainerDeps has what NewDrainer builds on.
type DrainerDeps struct {
	Draining   *State
	Gossip     *gossip.Gossip
	Cluster    *cluster.Cluster
	Raft       *raft.Ownership
	Directory  *directory.Directory
	Rooms      *localroom.Registry
	DB         *db.DB
	Recordings *recording.Service
	Handoff    *Handoff
	Pins       *edge.Pins
	Edges      *edge.Selector
}

// Drainer moves the node's clients, rooms and Raft seat to other nodes.
type Drainer struct {
	cfg  Config
	deps DrainerDeps
	log  *slog.Logger

	mu       sync.Mutex
	since    time.Time // guarded by mu; zero while the node is not draining
	deadline time.Time // guarded by mu
	asked    int       // guarded by mu; clients asked to move
	warning  string    // guarded by mu; of what stays on the node
}

// NewDrainer creates the drainer.
func NewDrainer(cfg Config, deps DrainerDeps, log *slog.Logger) *Drainer {
	return &Drainer{cfg: cfg, deps: deps, log: log}
}

// Start starts to move all clients to other nodes within the given time. If the node is draining already, only the
// deadline changes.
func (d *Drainer) Start(within time.Duration) {
	now, warning := time.Now(), d.unmovedData()
	d.mu.Lock()
	starts := d.since.IsZero()
	if starts {
		d.since, d.asked = now, 0
	}
	d.deadline, d.warning = now.Add(within), warning
	d.mu.Unlock()
	if starts {
		d.deps.Draining.active.Store(true)
		d.deps.Gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.Draining = true })
		d.log.Info("draining", "participants", d.deps.Rooms.Attached(), "within", within)
		if warning != "" && len(d.deps.Cluster.Others()) > 0 { // in a mesh of one node, nobody expects data to move
			d.log.Warn("a drain does not move all data", "problem", warning)
		}
	}
}

// unmovedData describes the data of which this node has the only copy. It is empty if there is none.
func (d *Drainer) unmovedData() string {
	var what []string
	if slices.Equal(d.deps.DB.Status().Copies, []mesh.NodeID{d.cfg.Node}) {
		what = append(what, "the calls database (in "+d.cfg.DatabaseDir+"; without this node, only connected devices ring)")
	}
	if n, _ := d.deps.Recordings.OnlyCopies(); n > 0 {
		what = append(what, fmt.Sprintf("%d of the recordings (in %s)", n, d.cfg.DataDir))
	}
	if len(what) == 0 {
		return ""
	}
	return fmt.Sprintf("%s has the only copy of %s: keep its disk, or make a backup before you remove the node",
		d.cfg.Node, strings.Join(what, " and of "))
}

// Cancel accepts clients again. Clients that have moved stay on their new nodes.
func (d *Drainer) Cancel() {
	d.mu.Lock()
	draining := !d.since.IsZero()
	d.since, d.deadline, d.warning = time.Time{}, time.Time{}, ""
	d.mu.Unlock()
	if draining {
		d.deps.Draining.active.Store(false)
		d.deps.Gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.Draining = false })
		d.log.Info("draining cancelled")
	}
}

// Status returns the progress of the drain.
func (d *Drainer) Status() api.DrainStatus {
	d.mu.Lock()
	s := api.DrainStatus{
		Node: d.cfg.Node, Draining: !d.since.IsZero(), Since: d.since, Deadline: d.deadline, Asked: d.asked,
	}
	s.Warning = d.warning
	d.mu.Unlock()
	s.Participants, s.PassedOn = d.deps.Rooms.Attached(), int(d.deps.Handoff.forwarded.Load())
	for _, m := range d.deps.Gossip.Members() {
		if m.ID != d.cfg.Node && !m.Draining && d.deps.Cluster.Alive(m.ID) {
			s.Refuges++
		}
	}
	return s
}

// BeforeStop drains a node that shuts down, and returns when it is empty, no other node can take its clients, or the
// deadline is reached. A drain that is already running keeps its deadline.
func (d *Drainer) BeforeStop() {
	if !d.Status().Draining {
		d.Start(d.cfg.Deadline)
	}
	defer d.awaitNotice(time.Now())
	seatTime := seatTimeout
	if d.cfg.Ephemeral {
		seatTime = max(seatTime, time.Until(d.Status().Deadline)+seatOvertime)
	}
	defer d.handOverSeat(time.Now().Add(seatTime))
	for {
		s := d.Status()
		done := s.Empty() && !d.deps.Rooms.HandingOver() && !d.deps.Recordings.HandingOver()
		if done || s.Refuges == 0 || !time.Now().Before(s.Deadline) {
			if d.cfg.Ephemeral && s.Refuges > 0 {
				time.Sleep(announceTime - time.Since(s.Since))
			}
			d.handOver(context.Background())
			if s.Empty() && s.Asked > 0 {
				time.Sleep(changeOverTime)
			}
			return // the remaining clients are told to reconnect when signalling shuts down
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// awaitNotice lets a voter of the database find out whether all other nodes stop too. It then stays for their last
// timelines.
func (d *Drainer) awaitNotice(began time.Time) {
	hasClients := func(m mesh.NodeInfo) bool {
		return m.ID != d.cfg.Node && m.Load.Participants > 0 && d.deps.Cluster.Alive(m.ID)
	}
	if slices.Contains(d.deps.DB.Status().Voters, d.cfg.Node) && slices.ContainsFunc(d.deps.Gossip.Members(), hasClients) {
		time.Sleep(noticeTime - time.Since(began))
	}
}

// handOverSeat waits until the Raft groups can do without this node. After a drain that outlasted the deadline, it only
// has to ask.
func (d *Drainer) handOverSeat(deadline time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), max(time.Until(deadline), 2*handOverTimeout))
	defer cancel()
	var seats errgroup.Group
	seats.Go(func() error { return d.deps.Raft.HandOver(ctx) })
	seats.Go(func() error { return d.deps.DB.HandOver(ctx) })
	if err := seats.Wait(); err != nil {
		d.log.Warn("this node stops without having passed on its Raft seat: the mesh may need its data folder again",
			"err", err)
	}
}

// Run moves clients and rooms once a second while the node is draining.
func (d *Drainer) Run(ctx context.Context) error {
	tick := time.NewTicker(tickInterval)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			if s := d.Status(); s.Draining && s.Refuges > 0 {
				d.handOver(ctx) // first, so that the moves are ordered by an owner that stays
				d.deps.Rooms.Draining(s.Deadline)
				d.moveGroup(s.Deadline.Sub(now) - min(moveTime, s.Deadline.Sub(s.Since)/2))
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// moveGroup asks the next few clients to move. Their number is such that the last client is asked when the time left is
// over.
func (d *Drainer) moveGroup(left time.Duration) {
	var waiting [][]*localroom.Session
	for _, r := range d.deps.Rooms.All() {
		// The clients of a room with no other node in its regions stay until this one stops.
		if d.deps.Pins.MayLeave(r.Name()) {
			waiting = append(waiting, r.Connected())
		}
	}
	group := nextGroup(waiting, left)
	for _, s := range group {
		var to []signal.Destination
		for _, e := range d.deps.Edges.DrainTargets(s.From()) {
			to = append(to, signal.Destination{Region: e.Region, URL: e.URL, Distance: e.Distance})
		}
		s.Move(to)
	}
	d.mu.Lock()
	d.asked += len(group)
	d.mu.Unlock()
}

// nextGroup selects the clients to move now from those waiting in each room: one per room and at most maxGroupSize,
// unless the time left requires more.
func nextGroup[T any](waiting [][]T, left time.Duration) []T {
	total := 0
	for _, w := range waiting {
		total += len(w)
	}
	groups := max(1, int(left/tickInterval))
	required := (total + groups - 1) / groups
	var group []T
	for round := 0; len(group) < total; round++ {
		for _, w := range waiting {
			if round < len(w) && (len(group) < required || round == 0 && len(group) < maxGroupSize) {
				group = append(group, w[round])
			}
		}
		if len(group) >= required {
			break
		}
	}
	return group
}

// handOver transfers the rooms that this node owns to nodes with participants in them. Otherwise those nodes would
// first have to detect that the owner is gone.
func (d *Drainer) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	for _, r := range d.deps.Directory.Rooms() {
		if r.Role != directory.RoleOwner {
			continue
		}
		to := slices.IndexFunc(r.Nodes, func(id mesh.NodeID) bool {
			m, ok := d.deps.Gossip.Lookup(id)
			return ok && !m.Draining && d.deps.Cluster.Alive(id)
		})
		if to < 0 {
			continue
		}
		if _, err := d.deps.Raft.Reassign(ctx, r.Room.Name, r.Room.Epoch, r.Nodes[to]); err != nil &&
			!errors.Is(err, context.Canceled) {
			d.log.Warn("ownership of room not transferred", "room", r.Room.Name, "node", r.Nodes[to], "err", err)
		}
	}
}
