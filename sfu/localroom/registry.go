package localroom

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Config contains the parts of the node's configuration that concern rooms.
type Config struct {
	Node   mesh.NodeID
	Region mesh.Region
	// Speakers is the largest number of simultaneous speakers in a room.
	Speakers int
	// Tracks is the largest number of sources that a participant may publish at once.
	Tracks int
	// Subscriptions is the largest number of sources that a participant receives at once; 0: no limit.
	Subscriptions int
	// DataRate is how many bytes of data messages a participant may send a second; 0: no limit.
	DataRate int
	// RemoteUnmute lets the server API unmute a track that its participant muted.
	RemoteUnmute bool
}

// Deps contains the other parts of the node. They are required unless they say that they may be nil.
type Deps struct {
	Cluster   *cluster.Cluster
	Directory *directory.Directory
	Upstreams *upstream.Router
	Media     *sfu.SFU
	KeepLink  func(mesh.NodeID) (release func()) // keeps a link to another node open until release
	Keys      func() token.Keys                  // the API keys in force

	Steady func(mesh.NodeID) bool // a link to the node is up, and nothing is overdue on it

	ICEServers func(p mesh.ParticipantID, apiKey string) []signal.ICEServer // TURN servers for a participant who enters or resumes
	Left       func(mesh.ParticipantID)                                     // ends the participant's access to them

	// Seated is called for each participant but this node's recorders and forwarded ones, and left when its place is free. Neither may block. It may be nil.
	Seated func(mesh.RoomName, mesh.Identity) (left func())
	// Expels is called every second for each participant, and reports whether its token has ceased to hold. It must not block or keep req. It may be nil.
	Expels func(req *signal.JoinRequest) (signal.LeaveReason, bool)
	// Revoked reports whether a token is revoked, and Denied what was taken from it. Neither may block. Both may be nil.
	Revoked func(*token.Claims) bool
	Denied  func(*token.Claims) mesh.Denial
	// Replaced reports whether another device of a participant's user has taken its place. It must not block or keep req. It may be nil.
	Replaced func(req *signal.JoinRequest) bool
	// Suspended reports whether a project is suspended or deleted. It must not block. It may be nil.
	Suspended func(mesh.Project) bool
	// Ceilings returns the bitrate ceilings for each participant of a project. It must not block. It may be nil.
	Ceilings func(mesh.Project) mesh.Ceilings
	// Silences reports whether a participant may publish no sound. It is called like Expels, and for each new source. It may be nil.
	Silences func(req *signal.JoinRequest) (silenced, known bool)
	// Measured is called every few seconds for each participant whose media is up. It must not block or keep p. It may be nil.
	Measured func(room mesh.RoomName, p *mesh.Participant, m Measurement)
	// Outcome is called at the same times, and for each client that leaves after trying to connect in vain. It must not block. It may be nil.
	Outcome func(client netip.Addr, good bool)
	// Learn gets a sample of a client's path: after its first seconds, when its address changes, and every ten minutes. It must not block. It may be nil.
	Learn func(client netip.Addr, rtt time.Duration, loss float64)
	// Timeline begins the log of a participant's stay on this node. The leg has Who (without Call), Node, Region and Began. It must not block. It may be nil,
	// and may return nil.
	Timeline func(leg session.Leg) *session.Log
	// Noted is called with each event of a participant's session, also if it has no log. It must not block or keep p. It may be nil.
	Noted func(room mesh.RoomName, p *mesh.Participant, e session.Event)
	// Way describes how the sources of a node come here. CPUTime returns the time that the process has used of each of its processors. Neither may
	// block. They may be nil if Timeline is.
	Way     func(Hop) Way
	CPUTime func() time.Duration
}

// Registry contains the rooms with participants on this node. It is safe for concurrent use.
type Registry struct {
	cfg       Config
	deps      Deps
	handovers *cluster.ConnMethod // nil without Deps.Cluster
	log       *slog.Logger
	metrics   *metrics
	media     publishedMedia

	subscribed   *cluster.Feed[subscribedNotice]         // nil without Deps.Cluster
	askDismissal *cluster.Method[sessionName, dismissal] // nil without Deps.Cluster

	departures departures
	protocols  requestedProtocols
	failures   failures
	refusals   refusalLimits
	tallies    tallies

	handingOver atomic.Int32 // participants; see HandingOver

	mu        sync.Mutex
	rooms     map[mesh.RoomName]*Room // guarded by mu
	occupancy occupancy               // guarded by mu
	wg        sync.WaitGroup          // the goroutines of all rooms
}

// New returns a registry without rooms. Call Use before its other methods.
func New(cfg Config, log *slog.Logger, reg prometheus.Registerer) *Registry {
	g := &Registry{cfg: cfg, log: log, refusals: newRefusalLimits(), rooms: map[mesh.RoomName]*Room{}}
	g.metrics = newMetrics(reg, g)
	return g
}

// Use sets the other parts of the node, some of which need the registry for their creation. It is called once, before Run and the first
// Join.
func (g *Registry) Use(deps Deps) {
	g.deps = deps
	g.serveHandovers()
	if deps.Cluster != nil {
		s := deps.Cluster.Service("participants", cluster.Limits{RequestBytes: 64 << 10, AnswerBytes: 1 << 10, Parallel: 256, WindowBytes: 64 << 10})
		g.serveSubscribed(s)
		g.serveDismissals(s)
	}
}

// acquire returns the room of a join, and opens it on this node if necessary. The join's settings apply only if the room is new in the whole
// mesh. Each call is paired with a release. ctx carries the trace of the join.
func (g *Registry) acquire(ctx context.Context, req *signal.JoinRequest) *Room {
	name, settings := req.Room, req.RoomConfig
	g.mu.Lock()
	r := g.rooms[name]
	if r != nil {
		r.users++
		g.occupancy.enter(req.Reservation)
		g.mu.Unlock()
		return r
	}
	g.mu.Unlock()
	settings.Name, settings.CreatedAt = name, time.Now()
	opened := newRoom(ctx, g, name, settings, req.RoomMustExist)
	g.mu.Lock()
	if r = g.rooms[name]; r == nil {
		r = opened
		g.rooms[name] = r
		g.wg.Go(r.run)
	}
	r.users++
	g.occupancy.enter(req.Reservation)
	g.mu.Unlock()
	if r != opened {
		opened.handle.Close() // another goroutine opened the room first
	}
	return r
}

// release gives back an acquired room. The last release closes it on this node.
func (g *Registry) release(r *Room) {
	g.mu.Lock()
	r.users--
	g.occupancy.inRooms--
	last := r.users == 0
	if last {
		delete(g.rooms, r.name)
		g.departures.closeRoom(r.name)
	}
	g.mu.Unlock()
	if last {
		r.post(r.shutdown)
	}
}

// Find returns a room, or nil if it has no participants on this node.
func (g *Registry) Find(name mesh.RoomName) *Room {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.rooms[name]
}

// All returns the rooms sorted by name, so that a paced sweep visits each room at a steady interval.
func (g *Registry) All() []*Room {
	g.mu.Lock()
	rooms := slices.Collect(maps.Values(g.rooms))
	g.mu.Unlock()
	slices.SortFunc(rooms, func(a, b *Room) int { return cmp.Compare(a.name, b.name) })
	return rooms
}
