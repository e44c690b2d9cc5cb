package directory

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Errors of the server API.
var (
	ErrNoRoom        = errors.New("directory: no such room")
	ErrNoParticipant = errors.New("directory: no such participant")
	ErrUnavailable   = errors.New("directory: the room's owner does not answer")
	ErrInvalid       = errors.New("directory: invalid request")
)

// errNotCommitted is the ErrUnavailable of a write.
var errNotCommitted = unavailable{errors.New("directory: the change is not committed, and may or may not last: the mesh has no quorum, or the room's owner does not answer: repeat the request")}

// Directory keeps the rooms of this node consistent with the other nodes.
type Directory struct {
	cfg           Config
	deps          Deps
	cluster       *cluster.Cluster
	settingsStore SettingsStore
	arbiter       Arbiter
	log           *slog.Logger
	metrics       *metrics
	self          mesh.NodeID
	began         time.Time
	started       chan struct{} // closed when Run begins
	problems      logonce.Problems
	visits        atomic.Int64 // kept by all rooms; see visits.go
	writes        wait.Slots[writeLane]

	frames    *cluster.Feed[pb.Frame]
	lossy     *cluster.Feed[pb.Frame]
	requests  *cluster.OrderedMethod[pb.Request, pb.Response]
	ownerless *cluster.Index // rooms for which a node lacks an owner; see search.go

	mu      sync.Mutex
	ctx     context.Context // guarded by mu; nil unless Run is running
	wg      sync.WaitGroup  // Add only under mu and while ctx is set
	rooms   map[mesh.RoomName]*room
	roomsOf map[mesh.Project]int       // guarded by mu; how many of rooms
	closed  map[mesh.RoomName]func()   // guarded by mu; from Deps.Opened
	entries entries                    // guarded by mu
	heard   map[mesh.RoomName]heardPin // guarded by mu
}

// New checks the configuration and registers the directory's services with the cluster. Rooms may be opened before Run is called, but other
// nodes are contacted only by Run.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Directory, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if deps.Cluster == nil || deps.Owners == nil || deps.Handler == nil {
		return nil, errors.New("directory: Deps needs Cluster, Owners and Handler")
	}
	d := &Directory{
		cfg: cfg, deps: deps, log: log, metrics: newMetrics(reg), began: time.Now(), started: make(chan struct{}),
		roomsOf: make(map[mesh.Project]int),
		rooms:   make(map[mesh.RoomName]*room), entries: newEntries(), heard: make(map[mesh.RoomName]heardPin), closed: make(map[mesh.RoomName]func()),
	}
	d.cluster = deps.Cluster
	d.self = d.cluster.Self()
	if settingsStore, ok := deps.Owners.(SettingsStore); ok {
		d.settingsStore = settingsStore
	} else {
		d.settingsStore = ownersWithoutSettings{deps.Owners}
	}
	if arbiter, ok := deps.Owners.(Arbiter); ok {
		d.arbiter = arbiter
	} else {
		d.arbiter = ownersWithoutTombstones{deps.Owners}
	}
	d.register()
	return d, nil
}

// Run runs the directory until ctx ends, and returns nil after its last goroutine. It may be called once.
func (d *Directory) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.mu.Lock()
	d.ctx = ctx
	for _, r := range d.rooms { // opened before Run
		d.wg.Go(func() { r.run(ctx) })
	}
	d.wg.Go(func() { d.adoptOrphans(ctx) })
	d.mu.Unlock()
	close(d.started)
	unwatch := d.deps.Owners.Watch(d.ownerChanged)
	<-ctx.Done()
	unwatch()
	d.mu.Lock()
	d.ctx = nil
	d.mu.Unlock()
	d.wg.Wait()
	return nil
}

// Open enters a room because a participant joins it on this node. It never blocks: the returned record is provisional (no ID, no owner, epoch 0) until
// the room is known, and Handler.RoomChanged follows. meta contains the settings that apply if this join creates the room; the defaults
// replace zero timeouts. Close the Handle after the last participant on this node has left. ctx only carries the trace of the join; its end has
// no effect.
func (d *Directory) Open(ctx context.Context, name mesh.RoomName, meta mesh.Room) (*Handle, mesh.Room) {
	r, record := d.enterRoomFor(trace.FromContext(ctx), name, meta, toJoin)
	if r == nil {
		d.log.Warn("too many rooms, this one is not connected with other nodes", "room", name)
		meta.Name = name
		return &Handle{room: newRoom(d, name, meta)}, meta
	}
	return &Handle{room: r}, record
}

// OpenExisting is Open for a join that may not create its room. If the room has ended, or is not in the ownership table of this node yet,
// Handle.Admit returns ErrEnded. If it turns out to have ended on its owner a moment ago, it ends on this node too.
func (d *Directory) OpenExisting(ctx context.Context, name mesh.RoomName) (*Handle, mesh.Room) {
	r, record := d.enterRoomFor(trace.FromContext(ctx), name, mesh.Room{}, toJoinExisting)
	if r == nil {
		r = newRoom(d, name, mesh.Room{})
		r.ended, record = true, r.meta
	}
	return &Handle{room: r}, record
}

// Ended reports whether the room has ended.
func (h *Handle) Ended() bool { return h.room.over() }

// enterRoom returns the room, and creates it if necessary. It returns nil if there are too many.
func (d *Directory) enterRoom(name mesh.RoomName) (*room, mesh.Room) {
	return d.enterRoomFor(nil, name, mesh.Room{}, toInspect)
}

// enterRoomFor is enterRoom with the trace of a join, settings, and the purpose, which determines how long the room stays open.
func (d *Directory) enterRoomFor(join *trace.Span, name mesh.RoomName, meta mesh.Room, why purpose) (*room, mesh.Room) {
	known, ok := d.deps.Owners.Lookup(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.rooms[name]
	if r == nil || r.over() {
		limit := d.cfg.MaxRooms
		if why == toJoinExisting && (r != nil || !ok) {
			return nil, mesh.Room{}
		}
		if why == toJoin || why == toJoinExisting {
			limit *= 2 // so that empty rooms cannot prevent a join
		}
		if !d.hasRoomFor(name.Project(), limit) {
			return nil, mesh.Room{}
		}
		if r == nil && d.deps.Opened != nil {
			d.closed[name] = d.deps.Opened(name)
		}
		if r == nil {
			d.roomsOf[name.Project()]++
		}
		former := r
		r = newRoom(d, name, meta)
		if r.claim.deleting = former.deletingEpoch(); ok && known.Epoch != r.claim.deleting {
			r.meta = withEntry(r.meta, known)
		}
		r.usage.unconfirmed = why == toJoinExisting
		r.traceOpening(join)
		d.rooms[name] = r
		if ctx := d.ctx; ctx != nil {
			defer d.wg.Go(func() { r.run(ctx) }) // It is deferred, because the room's first tick has to know the purpose.
		}
	}
	return r, r.enter(why)
}

func (d *Directory) find(name mesh.RoomName) *room {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rooms[name]
}

// forget removes a room that has finished. If the room is needed again, it stays, unless must is set. forget reports whether it removed the room.
func (d *Directory) forget(r *room, must bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.rooms[r.name] != r {
		return true // a new room of the same name has replaced it
	}
	if !must && r.occupied() {
		return false
	}
	delete(d.rooms, r.name)
	if d.roomsOf[r.name.Project()]--; d.roomsOf[r.name.Project()] == 0 {
		delete(d.roomsOf, r.name.Project())
	}
	if closed := d.closed[r.name]; closed != nil {
		delete(d.closed, r.name)
		closed()
	}
	return true
}

// ownerChanged is called by the ownership table for every change.
func (d *Directory) ownerChanged(name mesh.RoomName, o Ownership, ok bool) {
	d.mu.Lock()
	d.entries.update(name, o, ok)
	delete(d.heard, name)
	r := d.rooms[name]
	d.mu.Unlock()
	if r == nil && ok && o.Node == d.self {
		r, _ = d.enterRoom(name) // another node made this one the owner, so that it has to end the room when it is empty
	}
	if r != nil {
		r.notifyOwner(o, ok)
	}
}

// reportedAsOwn reports whether the latest call of ownerChanged for a room named this node.
func (d *Directory) reportedAsOwn(name mesh.RoomName) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.entries.owner[name] == d.self
}

// restarted is called before the frames of a peer's new process, or when the peer has been gone for long. The participants that the former process
// had reported are gone.
func (d *Directory) restarted(peer mesh.NodeID) {
	if !d.cluster.Gone(peer) {
		d.log.Info("node restarted", "node", string(peer))
	}
	d.inAllRooms(func(r *room) { r.restarted(peer) })
}

// reconnected is called when a peer may lack frames.
func (d *Directory) reconnected(peer mesh.NodeID) {
	d.spawn(func(context.Context) { d.inAllRooms(func(r *room) { r.reconnected(peer) }) })
}

func (d *Directory) inAllRooms(f func(*room)) {
	d.mu.Lock()
	rooms := make([]*room, 0, len(d.rooms))
	for _, r := range d.rooms {
		rooms = append(rooms, r)
	}
	ctx := d.ctx
	d.mu.Unlock()
	if ctx == nil {
		return
	}
	for _, r := range rooms {
		r.post(ctx, func() { f(r) })
	}
}

// spawn runs f in a goroutine that Run waits for. It reports false if Run is not running.
func (d *Directory) spawn(f func(context.Context)) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ctx == nil {
		return false
	}
	ctx := d.ctx
	d.wg.Go(func() { f(ctx) })
	return true
}
