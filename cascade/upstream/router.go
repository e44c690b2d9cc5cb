package upstream

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/route"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	routeInterval   = 200 * time.Millisecond // between checks for refusals and for unused sources
	reviewInterval  = time.Second            // maximum time between reviews of all routes
	avoidTime       = 10 * time.Second       // before a node that refused to relay a source gets another request for it
	requestValidity = 2 * time.Second        // a node that requested a source counts as a receiver for this time, in which its flow should open
	leaveTimeout    = 3 * time.Second        // when this node leaves, the time for others to pull from another node
	maxUpstreams    = 1 << 14                // maximum number of sources of other nodes
	maxStandbys     = 16                     // maximum number of nodes from which standby flows come
)

// Deps contains the functions of the node that a Router uses. They are called from any goroutine and must not block.
type Deps struct {
	Self   mesh.NodeID
	Region mesh.Region
	// Members returns the live nodes of the mesh, including this one.
	Members func() []route.Node
	// RegionOf returns the region of a member of the mesh, or false for other nodes.
	RegionOf func(mesh.NodeID) (mesh.Region, bool)
	// Distance returns the expected round trip between two nodes, for links without a measurement, or false if it is unknown.
	Distance func(a, b mesh.NodeID) (time.Duration, bool)
	// Pin returns the regions to which a room is confined. Its sources then pass no node elsewhere. It may be nil.
	Pin func(mesh.RoomName) mesh.Pin
	// Subscribe calls f after each change of Members until cancel.
	Subscribe func(f func()) (cancel func())
}

// Router pulls sources of other nodes to this one: for its own participants, and for nodes whose gateway, parent or detour this node is. Each
// source is pulled once. After Use, its methods may be called by any goroutine.
type Router struct {
	deps    Deps
	log     *slog.Logger
	cascade *cascade.Cascade
	started time.Time
	links   *linkState
	wake    chan struct{}

	mu        sync.Mutex
	upstreams map[Key]*upstream               // guarded by mu
	snapshot  *route.Snapshot                 // guarded by mu; nil before the first snapshot
	pinned    map[mesh.Pin]*route.Snapshot    // guarded by mu; the parts of snapshot that pinned rooms have needed
	rooms     map[mesh.RoomName][]mesh.NodeID // guarded by mu; see SetRoom
	standbys  map[mesh.NodeID]int             // guarded by mu; nodes with standby flows to this one, and for how many sources
}

// Key identifies a source of another node.
type Key struct {
	Room   mesh.RoomName
	Source mesh.SourceID
	Origin mesh.NodeID
}

type upstream struct {
	key    Key
	remote *cascade.RemoteSource

	// Guarded by Router.mu.
	users     int                       // rooms on this node that need it
	requests  map[mesh.NodeID]request   // recent requests of other nodes to pull it from this one
	avoid     map[mesh.NodeID]time.Time // nodes from which it must not be pulled, each with the end of that time
	room      []mesh.NodeID             // the latest nodes of its room, which are kept for the children that remain when the room closes here
	pin       mesh.Pin                  // of its room, which is kept in the same way
	route     route.Route
	standby   route.NextHop // From is "" if there is none
	duplicate bool          // the standby flow always runs
}

// request is the request of another node to pull a source from this one.
type request struct {
	at      time.Time
	standby bool // for a standby flow
}

// New returns a router without starting anything. Relay may be passed to cascade.New at once. Call Use before either of
// them runs.
func New(deps Deps, log *slog.Logger) (*Router, error) {
	if deps.Members == nil || deps.RegionOf == nil || deps.Distance == nil || deps.Subscribe == nil {
		return nil, errors.New("upstream: Members, RegionOf, Distance and Subscribe are all needed")
	}
	r := &Router{
		deps: deps, log: log, started: time.Now(), wake: make(chan struct{}, 1), upstreams: map[Key]*upstream{}, standbys: map[mesh.NodeID]int{},
		rooms: map[mesh.RoomName][]mesh.NodeID{}, pinned: map[mesh.Pin]*route.Snapshot{},
	}
	if deps.Pin == nil {
		r.deps.Pin = func(mesh.RoomName) mesh.Pin { return "" }
	}
	r.links = newLinkState(r)
	return r, nil
}

// Use sets the cascade that carries the sources.
func (r *Router) Use(c *cascade.Cascade) { r.cascade = c }

// SetRoom says which nodes have participants in a room that is open on this node. Many of them in a region pass its sources on as a tree. The
// router keeps nodes, and forgets the room if there are none.
func (r *Router) SetRoom(room mesh.RoomName, nodes []mesh.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(nodes) == 0 {
		delete(r.rooms, room)
		return
	}
	r.rooms[room] = nodes
}

// Watch pulls a source for the participants of a room. Each call needs an Unwatch.
func (r *Router) Watch(room mesh.RoomName, source mesh.Source, origin mesh.NodeID) *rtpstream.Source {
	up := r.open(room, source, origin, func(up *upstream) { up.users++ })
	return up.remote.Media()
}

// Unwatch ends a Watch.
func (r *Router) Unwatch(key Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if up := r.upstreams[key]; up != nil {
		up.users--
	}
}

// Relay handles the request of another node to pull a source from this one. It is the function for cascade.Deps.Relay. It returns false if
// this node cannot get the source either.
func (r *Router) Relay(q cascade.RelayRequest) (*rtpstream.Source, bool) {
	if _, member := r.deps.RegionOf(q.Origin); !member || r.full() || !r.mayPass(q.Room, q.Peer) {
		return nil, false
	}
	up := r.open(q.Room, q.Source, q.Origin, func(up *upstream) { up.requests[q.Peer] = request{time.Now(), q.Waits} })
	if r.hasNoRoute(up) {
		return nil, false
	}
	return up.remote.Media(), true
}

// mayPass reports whether this node and a peer may both have the sources of a room.
func (r *Router) mayPass(room mesh.RoomName, peer mesh.NodeID) bool {
	pin := r.deps.Pin(room)
	region, _ := r.deps.RegionOf(peer)
	return pin.Allows(r.deps.Region) && pin.Allows(region)
}

// viewLocked returns the part of the snapshot in which the sources of a room may flow.
func (r *Router) viewLocked(pin mesh.Pin) *route.Snapshot {
	if pin == "" {
		return r.snapshot
	}
	if r.pinned[pin] == nil {
		r.pinned[pin] = r.snapshot.Within(pin)
	}
	return r.pinned[pin]
}

// Snapshot returns this node's current view of the mesh.
func (r *Router) Snapshot() *route.Snapshot { return r.links.snapshot() }

// Sources returns the number of sources of other nodes that are pulled, or about to be.
func (r *Router) Sources() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.upstreams)
}

// Way contains the nodes from which a source is pulled.
type Way struct {
	From  mesh.NodeID
	Kind  route.Kind
	Spare mesh.NodeID // the node that sends the standby flow; "" if there is none
	Twin  bool        // the standby flow always sends
}

// Detour reports whether From is in a third region.
func (w Way) Detour() bool { return w.Kind == route.ViaDetour }

// Way returns the nodes from which a source is pulled, or false if it is not pulled.
func (r *Router) Way(key Key) (Way, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	up := r.upstreams[key]
	if up == nil {
		return Way{}, false
	}
	return Way{From: up.route.From, Kind: up.route.Kind, Spare: up.standby.From, Twin: up.duplicate}, true
}

// hasNoRoute reports whether a source cannot be pulled, because its origin is unreachable and there is no detour.
func (r *Router) hasNoRoute(up *upstream) bool {
	r.mu.Lock()
	direct := up.route.Kind == route.Direct
	r.mu.Unlock()
	return direct && r.links.isUnreachable(up.key.Origin)
}

// detourOf reports whether this node is a detour for another node, not the gateway of its region.
func (r *Router) detourOf(peer mesh.NodeID) bool {
	region, _ := r.deps.RegionOf(peer)
	return region != r.deps.Region
}

// full reports whether the number of sources has reached its limit.
func (r *Router) full() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.upstreams) >= maxUpstreams
}

// open returns the upstream of a source, which it creates if necessary. It applies change and updates the route.
func (r *Router) open(room mesh.RoomName, source mesh.Source, origin mesh.NodeID, change func(*upstream)) *upstream {
	r.mu.Lock()
	known := r.snapshot != nil
	r.mu.Unlock()
	if !known {
		r.refreshSnapshot()
	}
	key := Key{room, source.ID, origin}
	created := &upstream{
		key: key, remote: r.cascade.Remote(room, source, origin),
		requests: map[mesh.NodeID]request{}, avoid: map[mesh.NodeID]time.Time{},
	}
	r.mu.Lock()
	up := r.upstreams[key]
	if up == nil {
		up = created
		r.upstreams[key] = up
	}
	change(up)
	r.mu.Unlock()
	if up != created {
		created.remote.Close() // the source already has a handle
	}
	r.updateRoute(up, time.Now())
	return up
}

// refreshSnapshot replaces the snapshot of the mesh.
func (r *Router) refreshSnapshot() {
	view := r.links.snapshot()
	r.mu.Lock()
	r.snapshot = view
	clear(r.pinned)
	r.mu.Unlock()
}

// updateRoute selects the node from which a source is pulled, and the one for the standby flow.
func (r *Router) updateRoute(up *upstream, now time.Time) {
	status, pin := up.remote.Status(), r.deps.Pin(up.key.Room)
	r.mu.Lock()
	up.pin = cmp.Or(pin, up.pin)
	if status.Refusals > 0 && status.From != up.key.Origin {
		up.avoid[status.From] = now.Add(avoidTime)
	}
	if status.StandbyRefusals > 0 && status.Standby != up.key.Origin {
		up.avoid[status.Standby] = now.Add(avoidTime)
	}
	if nodes, open := r.rooms[up.key.Room]; open {
		up.room = nodes
	}
	q := route.Query{Self: r.deps.Self, Origin: up.key.Origin, Source: up.key.Source, Room: up.room}
	for id, until := range up.avoid {
		if now.After(until) {
			delete(up.avoid, id)
			continue
		}
		q.Avoid = append(q.Avoid, id)
	}
	slices.Sort(q.Avoid)
	for id, req := range up.requests {
		switch {
		case now.Sub(req.at) > requestValidity:
			delete(up.requests, id)
		case req.standby:
			status.Waiting = append(status.Waiting, id)
		default:
			status.To = append(status.To, id)
		}
	}
	if up.remote.Media().Demand().Encodings == 0 && len(status.To) == 0 {
		status.To = status.Waiting // the source is pulled for their standby flows only
	}
	for _, id := range status.To {
		q.Role = max(q.Role, route.Serving)
		if r.detourOf(id) {
			q.Role = route.Detour
		}
	}
	up.route = up.route.Update(now.Sub(r.started), r.viewLocked(up.pin), q)
	r.arrangeStandbyLocked(up, q, status.To)
	from, standby, duplicate := up.route.From, up.standby.From, up.duplicate
	r.mu.Unlock()
	if from != status.From {
		r.log.Debug("source pulled from another node", "room", up.key.Room, "source", up.key.Source, "node", from)
	}
	up.remote.PullFrom(from)
	up.remote.Standby(standby, duplicate)
}

// arrangeStandbyLocked selects the node for the standby flow of a source. It avoids the nodes in to, which pull the source from this one.
func (r *Router) arrangeStandbyLocked(up *upstream, q route.Query, to []mesh.NodeID) {
	q.Avoid = append(slices.Clone(q.Avoid), to...)
	media := up.remote.Media()
	way, ok := r.viewLocked(up.pin).Standby(q, up.route.NextHop, up.standby)
	if !ok || (way.From != up.standby.From && !r.canAddStandbyLocked(way.From)) || media.Demand().Encodings == 0 {
		way = route.NextHop{}
	}
	if way.From != up.standby.From {
		r.countStandbyLocked(up.standby.From, -1)
		r.countStandbyLocked(way.From, 1)
	}
	up.duplicate = way.From != "" && media.Info.Audio && route.ShouldDuplicate(up.route.NextHop, way, up.duplicate)
	up.standby = way
}

// canAddStandbyLocked reports whether a standby flow may come from a node: others do already, or the number of such nodes is below its
// limit.
func (r *Router) canAddStandbyLocked(id mesh.NodeID) bool {
	return r.standbys[id] > 0 || len(r.standbys) < maxStandbys
}

func (r *Router) countStandbyLocked(id mesh.NodeID, by int) {
	if id == "" {
		return
	}
	if r.standbys[id] += by; r.standbys[id] == 0 {
		delete(r.standbys, id)
	}
}

// Run keeps the routes up to date until ctx ends. Then it gives other nodes time to pull from another node.
func (r *Router) Run(ctx context.Context) error {
	defer r.cascade.WatchLinks(func(mesh.NodeID, bool) { r.wakeRun() })()
	defer r.deps.Subscribe(r.wakeRun)()
	tick := time.NewTicker(routeInterval)
	defer tick.Stop()
	var reviewed time.Time
	for {
		event := false
		select {
		case <-ctx.Done():
			r.waitForPeers(tick)
			return nil
		case <-r.wake:
			event = true
		case <-tick.C:
		}
		now := time.Now()
		all := r.removeUnused(now)
		from := map[mesh.NodeID]bool{}
		for _, up := range all {
			if status := up.remote.Status(); up.remote.Media().Demand().Encodings != 0 || len(status.To) > 0 || len(status.Waiting) > 0 {
				from[status.From] = true
			}
		}
		changed := r.links.markUnreachable(from, now)
		changed = r.links.clearReachable(from) || changed || event
		if changed || now.Sub(reviewed) >= reviewInterval {
			reviewed = now
			r.refreshSnapshot()
		}
		for _, up := range all {
			r.updateRoute(up, now)
			if r.hasNoRoute(up) {
				up.remote.Shed()
			}
		}
	}
}

// wakeRun makes Run review the routes at once.
func (r *Router) wakeRun() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// removeUnused stops pulling the sources that are not needed any more, and returns the others.
func (r *Router) removeUnused(now time.Time) []*upstream {
	var used, unused []*upstream
	r.mu.Lock()
	for key, up := range r.upstreams {
		requested := false
		for _, q := range up.requests {
			requested = requested || now.Sub(q.at) <= requestValidity
		}
		if up.users > 0 || requested || up.remote.Media().Subscribers() > 0 {
			used = append(used, up)
			continue
		}
		delete(r.upstreams, key)
		r.countStandbyLocked(up.standby.From, -1)
		unused = append(unused, up)
	}
	r.mu.Unlock()
	for _, up := range unused {
		up.remote.Close()
	}
	return used
}

// waitForPeers waits until no node pulls from this one any more, or for leaveTimeout. This node has been announced as draining.
func (r *Router) waitForPeers(tick *time.Ticker) {
	deadline := time.After(leaveTimeout)
	for {
		serves := false
		for _, up := range r.removeUnused(time.Now()) {
			serves = serves || len(up.remote.Status().To) > 0
		}
		if !serves {
			return
		}
		select {
		case <-deadline:
			return
		case <-tick.C:
		}
	}
}
