package agents

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Errors of the server API.
var (
	ErrNotFound    = errors.New("agents: no such dispatch")
	ErrUnavailable = errors.New("agents: the room's owner does not answer")
)

// Rooms is the directory of rooms.
type Rooms interface {
	// Owner returns the owner of a room, if it has one.
	Owner(room mesh.RoomName) (mesh.NodeID, bool)
	// Owned returns the rooms that this node owns.
	Owned() []mesh.Room
	// View returns a room that this node owns, and everybody in it.
	View(room mesh.RoomName) (mesh.Room, []mesh.Participant, bool)
	// SetAgents changes Room.Agents, if this node still owns the room under that epoch.
	SetAgents(ctx context.Context, room mesh.RoomName, epoch uint64, text string)
	// Remove removes a participant.
	Remove(ctx context.Context, room mesh.RoomName, who mesh.Identity)
}

// Deps holds what the package needs of the node. All fields are required, and called concurrently.
type Deps struct {
	Cluster    *cluster.Cluster
	Rooms      Rooms
	Keys       func() token.Keys        // the API keys
	Projects   *project.Table           // may be nil
	Revoked    func(*token.Claims) bool // may be nil
	ClientAddr func(*http.Request) netip.Addr
	Accepts    func() bool // whether this node takes new workers

	RoomInfo        func(mesh.Room) *livekit.Room
	ParticipantInfo func(*mesh.Participant) *livekit.ParticipantInfo
	Server          *livekit.ServerInfo // sent to workers
}

// Agents gives rooms their agents. It is safe for concurrent use.
type Agents struct {
	deps Deps
	log  *slog.Logger
	m    *metrics
	self mesh.NodeID

	cluster  *cluster.Cluster
	method   *cluster.Method[pb.Call, pb.Outcome]
	supplies *cluster.Feed[pb.Supply]

	wg   sync.WaitGroup // Add only under mu and while ctx is set
	wake chan struct{}

	arrivals, warnings *ratelimit.Keyed[netip.Addr] // limit the connections of workers, and the log lines about refused ones

	mu       sync.Mutex
	ctx      context.Context             // guarded by mu; nil unless Run is running
	calls    int                         // guarded by mu; those in progress
	callsOf  map[mesh.Project]int        // guarded by mu; the same for each project that has some
	workers  map[string]*worker          // guarded by mu
	supply   supply                      // guarded by mu
	plans    map[mesh.RoomName]*plan     // guarded by mu
	due      map[mesh.RoomName]time.Time // guarded by mu; when to step the plans
	resting  map[mesh.RoomName]time.Time // guarded by mu; large rooms are not stepped again before these times
	announce bool                        // guarded by mu; the workers of this node changed
	told     map[group]float32           // guarded by mu; what the other nodes know of the workers here; nil if there never were any
}

const (
	maxCalls  = 256
	tickEvery = 250 * time.Millisecond
	scanEvery = 5 * time.Second // for rooms that this node has taken over

	announceGap = 300 * time.Millisecond // between two announcements, however many workers come and go
)

// New returns the agents of a node. It answers other nodes as soon as the network runs.
func New(deps Deps, log *slog.Logger, reg prometheus.Registerer) *Agents {
	a := &Agents{
		deps: deps, log: log, callsOf: map[mesh.Project]int{}, wake: make(chan struct{}, 1),
		workers: map[string]*worker{}, plans: map[mesh.RoomName]*plan{}, due: map[mesh.RoomName]time.Time{}, resting: map[mesh.RoomName]time.Time{},
		arrivals: ratelimit.NewKeyed[netip.Addr](ratelimit.Rate{PerSecond: arrivalRate, Burst: arrivalBurst}, maxAddresses),
		warnings: ratelimit.NewKeyed[netip.Addr](ratelimit.Per(1, scanEvery), maxAddresses),
	}
	a.cluster = deps.Cluster
	a.self = a.cluster.Self()
	a.supply = supply{self: a.self, alive: a.cluster.Alive, nodes: map[mesh.NodeID]map[group]float32{}}
	a.m = newMetrics(reg, a.count)
	a.register()
	return a
}

// Run works until ctx ends, and returns nil after the last goroutine. Workers are then told to connect to another node.
func (a *Agents) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a.mu.Lock()
	a.ctx = ctx
	a.mu.Unlock()
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	var announced, scanned time.Time
	for ctx.Err() == nil {
		now := time.Now()
		if now.Sub(scanned) >= scanEvery {
			a.scan(now)
			a.dismissRefused()
			scanned = now
		}
		a.stepDue(now)
		if a.announceDue(now.Sub(announced)) {
			a.announceWorkers()
			announced = now
		}
		select {
		case <-tick.C:
		case <-a.wake:
		case <-ctx.Done():
		}
	}
	a.mu.Lock()
	a.ctx = nil
	a.mu.Unlock()
	a.wg.Wait()
	return nil
}

// spawn runs f in a goroutine that Run waits for, unless too many calls are in progress.
func (a *Agents) spawn(in mesh.Project, f func(context.Context)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.spawnLocked(in, f)
}

// spawnLocked reports whether it runs f. Workers decide how long a call takes, so a project besides the default one gets at most as many calls as
// remain free.
func (a *Agents) spawnLocked(in mesh.Project, f func(context.Context)) bool {
	if free := maxCalls - a.calls; a.ctx == nil || free == 0 || in != mesh.DefaultProject && a.callsOf[in] >= free {
		return false
	}
	a.calls++
	a.callsOf[in]++
	ctx := a.ctx
	a.wg.Go(func() {
		f(ctx)
		a.mu.Lock()
		defer a.mu.Unlock()
		a.calls--
		if a.callsOf[in]--; a.callsOf[in] == 0 {
			delete(a.callsOf, in)
		}
	})
	return true
}

func (a *Agents) count() float64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return float64(len(a.workers))
}
