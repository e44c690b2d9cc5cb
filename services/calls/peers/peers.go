package peers

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/internal/workers"
)

const (
	beatInterval = 500 * time.Millisecond
	silentAfter  = 2 * time.Second
	maxRequests  = 4096
)

// ErrDown means that a peer is not up, or went down before it answered. It may have executed the request.
var ErrDown = cluster.ErrDown

// Network opens streams to other nodes.
type Network = cluster.Network

// Handler receives what peers send. Its methods are called concurrently and without a lock, and may use Peers.
type Handler interface {
	// Greet is called when a new stream to the peer is ready. What was sent before may not have arrived.
	Greet(peer mesh.NodeID)
	// Notice gets the messages of one peer in order. It must neither block nor keep body.
	Notice(peer mesh.NodeID, body []byte)
	// Lost is called when the stream of a peer has ended, before anything of its next one.
	Lost(peer mesh.NodeID)
	// Answer returns the answer to a request.
	Answer(ctx context.Context, peer mesh.NodeID, body []byte) any
}

// Peers keeps one ordered stream to every node in each direction, with two beats a second while it is idle. A
// stream that fails or falls behind is replaced, and Handler.Greet fills the new one with the whole state.
//
// Values that it is given are encoded later, and must not be changed afterwards.
type Peers struct {
	service   string
	net       Network
	members   func() []mesh.NodeID
	handler   Handler
	log       *slog.Logger
	requests  chan struct{} // has an element for each request being served
	answering workers.Pool
	lastID    atomic.Uint64
	wg        sync.WaitGroup

	mu    sync.RWMutex
	ctx   context.Context       //nolint:containedctx // guarded by mu; that of Run, nil before and after it
	links map[mesh.NodeID]*link // guarded by mu
}

// New is NewService for the service "calls".
func New(net Network, members func() []mesh.NodeID, h Handler, log *slog.Logger) *Peers {
	return NewService("calls", net, members, h, log)
}

// NewService registers a service with the network. members returns the nodes of the mesh, with or without this one, and must not block.
func NewService(service string, net Network, members func() []mesh.NodeID, h Handler, log *slog.Logger) *Peers {
	p := &Peers{
		service: service, net: net, members: members, handler: h, log: log.With("service", service),
		requests: make(chan struct{}, maxRequests), links: map[mesh.NodeID]*link{},
	}
	net.HandleService(service, p.receive)
	return p
}

// Run keeps a stream to every member until ctx ends.
func (p *Peers) Run(ctx context.Context) {
	p.mu.Lock()
	p.ctx = ctx
	p.mu.Unlock()
	tick := time.NewTicker(beatInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		members := p.members()
		p.mu.Lock()
		for _, id := range members {
			p.linkLocked(id)
		}
		for id, l := range p.links {
			if !slices.Contains(members, id) && l.gone() {
				l.stop()
				delete(p.links, id)
			}
		}
		p.mu.Unlock()
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	p.mu.Lock()
	p.ctx = nil
	p.mu.Unlock()
	p.wg.Wait()
	p.answering.Close()
}

// linkLocked returns the link to a node, which it starts if necessary; nil for this node, or unless Run runs.
func (p *Peers) linkLocked(id mesh.NodeID) *link {
	if p.ctx == nil || id == p.net.NodeID() {
		return nil
	}
	l := p.links[id]
	if l == nil {
		ctx, stop := context.WithCancel(p.ctx)
		l = &link{peers: p, id: id, ctx: ctx, stop: stop, wake: make(chan struct{}, 1), since: time.Now(), waiting: map[uint64]chan<- []byte{}}
		p.links[id] = l
		p.wg.Go(l.run)
	}
	return l
}

func (p *Peers) link(id mesh.NodeID) *link {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.links[id]
}

// Up returns the peers that are up, sorted.
func (p *Peers) Up() (ids []mesh.NodeID) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for id, l := range p.links {
		if l.up.Load() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Gone reports whether a node has been silent for two seconds, or is no member. A node whose stream is being replaced is neither up nor gone.
func (p *Peers) Gone(id mesh.NodeID) bool {
	if l := p.link(id); l != nil {
		return l.gone()
	}
	return !slices.Contains(p.members(), id)
}

// Settled reports whether every member is up or gone.
func (p *Peers) Settled() bool {
	for _, id := range p.members() {
		if l := p.link(id); id != p.net.NodeID() && (l == nil || !l.up.Load() && !l.gone()) {
			return false
		}
	}
	return true
}

// Broadcast queues a message for all peers that are up. It does not block.
func (p *Peers) Broadcast(v any) {
	f := frame{kind: kindNotice, body: encodeLater(v)}
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, l := range p.links {
		if l.up.Load() {
			l.add(f)
		}
	}
}

// Send queues a message for one peer, if it is up. It does not block.
func (p *Peers) Send(id mesh.NodeID, v any) {
	if l := p.link(id); l != nil && l.up.Load() {
		l.add(frame{kind: kindNotice, body: encodeLater(v)})
	}
}

// Ask sends a request, and decodes the answer. Errors: ErrDown, and that of ctx.
func (p *Peers) Ask(ctx context.Context, id mesh.NodeID, request, answer any) error {
	reply := make(chan []byte, 1)
	forget := p.post(id, frame{kind: kindRequest, body: encodeLater(request)}, reply)
	defer forget()
	select {
	case body := <-reply:
		if body == nil {
			return fmt.Errorf("%s: %w", id, ErrDown)
		}
		return json.Unmarshal(body, answer)
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", id, ctx.Err())
	}
}

// Sync waits until n peers, or all, have handled what was queued for them, or ctx ends. What they had queued for this node by then has been
// handled, too.
func (p *Peers) Sync(ctx context.Context, n int) {
	up := p.Up()
	replies := make(chan []byte, len(up))
	for _, id := range up {
		defer p.post(id, frame{kind: kindSync}, replies)()
	}
	for left := len(up); left > 0 && n > 0; left-- {
		select {
		case body := <-replies:
			if body != nil {
				n--
			}
		case <-ctx.Done():
			return
		}
	}
}

// post queues a request. reply gets its answer or nil, once, unless forget is called before.
func (p *Peers) post(id mesh.NodeID, f frame, reply chan<- []byte) (forget func()) {
	f.id = p.lastID.Add(1)
	l := p.link(id)
	if l == nil || !l.expect(f.id, reply) {
		reply <- nil
		return func() {}
	}
	l.add(f)
	return func() { l.take(f.id) }
}

// receive reads the stream of a peer.
func (p *Peers) receive(id mesh.NodeID, s io.ReadWriteCloser) {
	defer func() { _ = s.Close() }()
	p.mu.Lock()
	l := p.linkLocked(id)
	if l != nil {
		p.wg.Add(1)
		defer p.wg.Done()
	}
	p.mu.Unlock()
	if l == nil {
		return
	}
	defer context.AfterFunc(l.ctx, func() { _ = s.Close() })()
	defer l.readFrom(s)()
	for r := bufio.NewReaderSize(s, 32<<10); ; {
		k, n, body, err := readFrame(r)
		if err != nil {
			p.log.Debug("stream from a node ended", "node", string(id), "err", err)
			return
		}
		l.hear()
		p.handle(l, k, n, body)
	}
}

func (p *Peers) handle(l *link, k kind, id uint64, body []byte) {
	switch k {
	case kindNotice:
		p.handler.Notice(l.id, body)
	case kindSync:
		l.add(frame{kind: kindAnswer, id: id})
	case kindAnswer, kindRefusal:
		if k == kindRefusal {
			body = nil
		}
		if reply := l.take(id); reply != nil {
			reply <- body
		}
	case kindRequest:
		select {
		case p.requests <- struct{}{}:
			p.wg.Add(1)
			p.answering.Go(func() {
				defer p.wg.Done()
				defer func() { <-p.requests }()
				l.add(frame{kind: kindAnswer, id: id, body: encodeLater(p.handler.Answer(l.ctx, l.id, body))})
			})
		default:
			l.add(frame{kind: kindRefusal, id: id})
		}
	default: // a beat, or a frame of a later release
	}
}
