package cascade

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Deps are the functions that a cascade needs from the rest of the node.
type Deps struct {
	// Net carries control streams and lanes. New registers its handlers there.
	Net Network
	// Resolve returns the address on which a node listens for other nodes, or false if it is unknown. Any goroutine.
	Resolve func(mesh.NodeID) (netip.AddrPort, bool)
	// Local returns a source that this node produces or receives from a client, or false if there is none for the peer.
	// It checks the peer's right to the media of the room. Any goroutine; must not block.
	Local func(peer mesh.NodeID, room mesh.RoomName, id mesh.SourceID) (*rtpstream.Source, bool)
	// Relay returns a source of a third node, as RemoteSource.Media on this node, for a peer that wants to pull it from
	// here, or false. If Relay is nil, nothing is relayed. Any goroutine; must not block.
	Relay func(RelayRequest) (*rtpstream.Source, bool)
}

// RelayRequest asks for a source of a third node.
type RelayRequest struct {
	Peer   mesh.NodeID
	Room   mesh.RoomName
	Origin mesh.NodeID // neither this node nor a node that the source reaches through the peer
	Source mesh.Source // only the fields that Cascade.Remote needs
	Waits  bool        // the peer has no demand yet: it only wants a standby flow
}

// Cascade is this node's end of all links to other nodes. All exported methods are safe for concurrent use.
type Cascade struct {
	cfg           Config
	deps          Deps
	self          mesh.NodeID
	selfPath      []mesh.NodeID // this node alone; never changed
	log           *slog.Logger
	metrics       *metrics
	pool          rtpstream.Pool
	start         time.Time
	instance      uint64 // random ID of this run of the process
	watchers      *linkWatchers
	linkChanges   atomic.Uint64 // counts the changes of links between up and down
	flusher       *sender.Flusher
	features      uint32       // cascadepb.Feature bits that new links use: all, unless a test has turned some off
	warnedAt      atomic.Int64 // latest warning of an outdated node, a time.Duration
	noRateControl bool         // links have no rate control: for benchmarks, where a busy machine looks like a congested path

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	state   runState                      // guarded by mu
	pending []func()                      // guarded by mu; goroutines to start with Run
	peers   map[mesh.NodeID]*peer         // guarded by mu
	remotes map[remoteKey]*remote         // guarded by mu
	byMedia map[*rtpstream.Source]*remote // guarded by mu; the same, by their media
}

type runState uint8

const (
	stateNew runState = iota
	stateRunning
	stateStopped
)

// New returns a cascade without starting anything. Remote, Keep and WatchLinks may be called before Run and take effect
// with it. Call New before deps.Net runs. If reg is nil, the metrics are not registered.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Cascade, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if deps.Net == nil || deps.Resolve == nil || deps.Local == nil {
		return nil, errors.New("cascade: Net, Resolve and Local are all needed")
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &Cascade{
		cfg: cfg, deps: deps, self: deps.Net.NodeID(), selfPath: []mesh.NodeID{deps.Net.NodeID()}, log: log,
		start: time.Now(), instance: randomID(), features: wire.Features,
		ctx: ctx, cancel: cancel,
		peers: make(map[mesh.NodeID]*peer), remotes: make(map[remoteKey]*remote),
		byMedia: make(map[*rtpstream.Source]*remote), watchers: newLinkWatchers(),
	}
	c.flusher = sender.NewFlusher()
	m, err := newMetrics(c, reg)
	if err != nil {
		cancel()
		return nil, fmt.Errorf("cascade: metrics: %w", err)
	}
	c.metrics = m
	deps.Net.HandleControl(c.acceptControl)
	deps.Net.HandleMedia(c.acceptMedia)
	return c, nil
}

// Run serves the links until ctx ends, and returns nil after its last goroutine has ended. It may be called once.
func (c *Cascade) Run(ctx context.Context) error {
	c.mu.Lock()
	if c.state != stateNew {
		c.mu.Unlock()
		return errors.New("cascade: Run called twice")
	}
	c.state = stateRunning
	c.wg.Go(func() { c.watchers.run(c.ctx) })
	c.wg.Go(func() { c.flusher.Run(c.ctx) })
	for _, f := range c.pending {
		c.wg.Go(f)
	}
	c.pending = nil
	c.mu.Unlock()

	<-ctx.Done()
	c.mu.Lock()
	c.state = stateStopped
	c.mu.Unlock()
	c.cancel()
	c.wg.Wait()
	return nil
}

// spawnLocked starts a goroutine that Run waits for. Before Run, it is started by Run. c.mu is held.
func (c *Cascade) spawnLocked(f func()) {
	switch c.state {
	case stateNew:
		c.pending = append(c.pending, f)
	case stateRunning:
		c.wg.Go(f)
	case stateStopped:
	}
}

// enter makes Run wait for the calling goroutine until it calls leave. It returns false if the cascade does not run.
func (c *Cascade) enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != stateRunning {
		return false
	}
	c.wg.Add(1)
	return true
}

func (c *Cascade) leave() { c.wg.Done() }

// now returns the monotonic time since the cascade was made. It is never 0.
func (c *Cascade) now() time.Duration { return time.Since(c.start) + time.Millisecond }

// at returns the same for an earlier time.
func (c *Cascade) at(t time.Time) time.Duration { return t.Sub(c.start) + time.Millisecond }

// peerLocked returns the peer with an ID and makes it if there is none. c.mu is held.
func (c *Cascade) peerLocked(id mesh.NodeID) *peer {
	p, ok := c.peers[id]
	if !ok {
		p = newPeer(c, id)
		c.peers[id] = p
		c.spawnLocked(p.run)
	}
	return p
}

// Keep holds the link to a node open until release is called. This also measures whether the node is alive, and the
// round trip to it. The link closes after the last release. Release is idempotent.
func (c *Cascade) Keep(node mesh.NodeID) (release func()) {
	if node == c.self {
		return func() {}
	}
	c.mu.Lock()
	p := c.peerLocked(node)
	p.keeps++
	c.mu.Unlock()
	p.signal()
	var once sync.Once
	return func() {
		once.Do(func() {
			c.mu.Lock()
			p.keeps--
			c.mu.Unlock()
			p.signal()
		})
	}
}

// Alive reports whether the link to a node is up. known is false if there is no link or if it was never up.
func (c *Cascade) Alive(node mesh.NodeID) (alive, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, ok := c.peers[node]
	if !ok || p.link == nil {
		return false, false
	}
	return p.link.up.Load(), p.link.wasUp.Load()
}

// Answers returns, for each link that is or was up, when the peer last answered a probe.
func (c *Cascade) Answers() map[mesh.NodeID]time.Time {
	var links []*link
	c.mu.Lock()
	for _, p := range c.peers {
		if p.link != nil && p.link.wasUp.Load() {
			links = append(links, p.link)
		}
	}
	c.mu.Unlock()
	answers := make(map[mesh.NodeID]time.Time, len(links))
	for _, l := range links {
		answers[l.peer.id] = c.start.Add(l.lastAnswer() - time.Millisecond)
	}
	return answers
}

// Steady reports whether the link to a node is up, and nothing that was expected of the node is overdue. It changes before Alive does.
func (c *Cascade) Steady(node mesh.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, ok := c.peers[node]
	return ok && p.link != nil && p.link.up.Load() && !p.link.doubtful.Load()
}

// isolated reports whether all other links that were up are silent too, even if for a shorter time. Then it is this node
// that has lost its network, and the silence says nothing about the peer. With a single link it returns false.
func (c *Cascade) isolated(l *link, now time.Duration) bool {
	quiet := l.live.DoubtAfter()
	c.mu.Lock()
	defer c.mu.Unlock()
	others := 0
	for _, p := range c.peers {
		o := p.link
		if o == nil || o == l || !o.up.Load() {
			continue
		}
		if now-time.Duration(o.heard.Load()) <= quiet {
			return false
		}
		others++
	}
	return others > 0
}

// linkChanged reports that a link went up or down.
func (c *Cascade) linkChanged(node mesh.NodeID, up bool) {
	c.linkChanges.Add(1)
	c.watchers.emit(node, up)
}

// WatchLinks calls f whenever a link goes up or down. All watchers share one goroutine, which holds no lock: f may call
// back, but should not block. Changes come in order. If a link changes faster than f returns, f gets its latest state.
// Links that are already up are not reported: see Links. A call may still finish after cancel.
func (c *Cascade) WatchLinks(f func(node mesh.NodeID, up bool)) (cancel func()) {
	return c.watchers.add(f)
}

func randomID() uint64 {
	var b [8]byte
	if _, err := rand.Read(b[:]); err != nil {
		panic("cascade: no randomness: " + err.Error()) // crypto/rand never fails on supported systems
	}
	return binary.BigEndian.Uint64(b[:])
}
