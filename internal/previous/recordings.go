package previous

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	recordingService = "recording"
	maxCorrections   = 10_000 // It limits those that wait for the stream to one node.
)

// Recorder is what Recordings needs of this node's recordings, whose type is R.
type Recorder[R any] interface {
	// Open returns the recordings that have not ended.
	Open() []*R
	// Take gets a version from a node. It returns a later one if it knows any.
	Take(peer mesh.NodeID, r *R) (later *R)
	// Deleted says that a node has deleted a recording.
	Deleted(peer mesh.NodeID, id string)
}

// Recordings exchanges recordings with the nodes of the previous release, each of which knows all that are open. It also carries the methods of the
// service "recording" to and from them.
type Recordings[R any] struct {
	*Tracker
	cluster  *cluster.Cluster
	recorder Recorder[R]
	peers    *Peers                     // It is nil in a cluster without a bridge, where no node is of that release.
	handlers map[string]cluster.Handler // It is by method, and filled before the network runs.

	mu          sync.Mutex
	corrections map[mesh.NodeID][]*R // guarded by mu; the stream from a node may be ready before the one to it
}

type recordingNotice[R any] struct {
	Recording *R     `json:",omitempty"`
	Deleted   string `json:",omitempty"`
}

// NewRecordings registers the stream of recordings. Call it before making the service.
func NewRecordings[R any](c *cluster.Cluster, recorder Recorder[R], log *slog.Logger) *Recordings[R] {
	p := &Recordings[R]{Tracker: Track(c), cluster: c, recorder: recorder, handlers: map[string]cluster.Handler{}, corrections: map[mesh.NodeID][]*R{}}
	if b, ok := c.Bridge().(*Bridge); ok {
		b.carriers[recordingService] = p
		p.peers = NewPeers(recordingService, b.net, p.Live, recordingHandler[R]{p}, log)
	}
	return p
}

// Run keeps the streams until ctx ends.
func (p *Recordings[R]) Run(ctx context.Context) {
	if p.peers != nil {
		p.peers.Run(ctx)
	}
}

// Tell sends a version to all nodes of the previous release. It does not block.
func (p *Recordings[R]) Tell(r *R) { p.broadcast(recordingNotice[R]{Recording: r}) }

// TellDeleted tells them that a recording of this node is deleted.
func (p *Recordings[R]) TellDeleted(id string) { p.broadcast(recordingNotice[R]{Deleted: id}) }

func (p *Recordings[R]) broadcast(notice any) {
	if p.peers != nil {
		p.peers.Broadcast(notice)
	}
}

// Choose returns the one of some nodes that the previous release chooses for a key.
func (*Recordings[R]) Choose(key string, nodes []mesh.NodeID) mesh.NodeID {
	weight := func(id mesh.NodeID) []byte {
		sum := sha256.Sum256([]byte(string(id) + " " + key))
		return sum[:]
	}
	return slices.MaxFunc(nodes, func(a, b mesh.NodeID) int { return slices.Compare(weight(a), weight(b)) })
}

// Hears reports whether any node of the previous release still hears a node.
func (p *Recordings[R]) Hears(ctx context.Context, node mesh.NodeID) bool {
	return slices.ContainsFunc(p.askAll(ctx, recordingRequest{Up: true}), func(a recordingAnswer) bool { return slices.Contains(a.Up, node) })
}

// Outdated returns a node that would drop the options that requests have gained since release d655461, or "".
func (p *Recordings[R]) Outdated(ctx context.Context) mesh.NodeID {
	for _, a := range p.askAll(ctx, recordingRequest{Upgraded: true}) {
		if a.Problem != nil {
			return a.from
		}
	}
	return ""
}

// askAll returns the answers of the nodes of the previous release. Those that fail are empty.
func (p *Recordings[R]) askAll(ctx context.Context, q recordingRequest) []recordingAnswer {
	ctx, cancel := context.WithTimeout(ctx, silentAfter)
	defer cancel()
	nodes := p.Live()
	answers := make([]recordingAnswer, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		answers[i].from = node
		asking.Go(func() { _ = p.ask(ctx, node, q, &answers[i]) })
	}
	asking.Wait()
	return answers
}

func (p *Recordings[R]) ask(ctx context.Context, node mesh.NodeID, q recordingRequest, a *recordingAnswer) error {
	if err := p.await(ctx, node); err != nil {
		return err
	}
	return p.peers.Ask(ctx, node, q, a)
}

// await waits for the streams with a node that has just become live.
func (p *Recordings[R]) await(ctx context.Context, node mesh.NodeID) error {
	for !slices.Contains(p.peers.Up(), node) {
		if p.peers.Gone(node) {
			return cluster.ErrDown
		}
		if !wait.For(ctx, 20*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// recordingRequest is any request. Its fields are those of this release's requests, or have a whole one.
type recordingRequest struct {
	Create, List, Purge json.RawMessage `json:",omitempty"`
	Up, Upgraded        bool            `json:",omitempty"`

	ID, Layout          string          `json:",omitempty"`
	Stop, Delete, Named bool            `json:",omitempty"`
	Read, Streams       json.RawMessage `json:",omitempty"`
}

// recordingAnswer is any answer of either release. The previous one has a List in place of a Recording.
type recordingAnswer struct {
	from mesh.NodeID

	Recording json.RawMessage   `json:",omitempty"`
	List      []json.RawMessage `json:",omitempty"`
	Problem   *problem          `json:",omitempty"`
	Up        []mesh.NodeID     `json:",omitempty"`
	Data      json.RawMessage   `json:",omitempty"`
	Size      int64             `json:",omitempty"`
}

type problem struct{ Kind, Text string }

func (p *Recordings[R]) handle(r cluster.Route, h cluster.Handler) { p.handlers[r.Method] = h }

func (p *Recordings[R]) open(ctx context.Context, peer mesh.NodeID, r cluster.Route) (cluster.Pipe, error) {
	if !r.Unary {
		return nil, cluster.ErrUnknown
	}
	call := new(unary)
	call.send = func(request []byte) (err error) {
		call.message, err = p.call(ctx, peer, r.Method, request)
		return err
	}
	return call, nil
}

// call translates a request of this release, and its answer.
func (p *Recordings[R]) call(ctx context.Context, peer mesh.NodeID, method string, request []byte) ([]byte, error) {
	var q recordingRequest
	switch method {
	case "capacity":
		return []byte(`{"Free":1}`), nil // That release refuses no live output.
	case "create":
		q.Create = request
	case "list":
		q.List = request
	case "purge":
		q.Purge = request
	case "begin", "stop", "layout", "streams", "delete", "read":
		if err := json.Unmarshal(request, &q); err != nil {
			return nil, err
		}
		q.Named, q.Stop, q.Delete = method == "begin", method == "stop", method == "delete"
	default:
		return nil, cluster.ErrUnknown
	}
	if q.Named { // A node begins a recording when it hears of it. The request only confirms that, even if it is refused.
		if err := p.await(ctx, peer); err != nil {
			return nil, err
		}
		p.broadcast(recordingNotice[json.RawMessage]{Recording: (*json.RawMessage)(&request)})
	}
	var a recordingAnswer
	if err := p.ask(ctx, peer, q, &a); err != nil {
		return nil, err
	}
	if q.Named || q.Purge != nil && a.Problem != nil && a.Problem.Kind == "invalid" { // Release d655461 cannot purge.
		a.Problem = nil
	}
	if q.List == nil && len(a.List) > 0 {
		a.Recording, a.List = a.List[0], nil
	}
	return json.Marshal(a)
}

// recordingHandler implements Handler.
type recordingHandler[R any] struct{ *Recordings[R] }

func (h recordingHandler[R]) Greet(peer mesh.NodeID) {
	h.mu.Lock()
	corrections := h.corrections[peer]
	delete(h.corrections, peer)
	h.mu.Unlock()
	for _, r := range append(corrections, h.recorder.Open()...) {
		h.peers.Send(peer, recordingNotice[R]{Recording: r})
	}
}

func (h recordingHandler[R]) Notice(peer mesh.NodeID, body []byte) {
	var n recordingNotice[R]
	if json.Unmarshal(body, &n) != nil {
		return
	}
	if n.Recording == nil {
		h.recorder.Deleted(peer, n.Deleted)
		return
	}
	later := h.recorder.Take(peer, n.Recording)
	if later == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.Contains(h.peers.Up(), peer) {
		h.peers.Send(peer, recordingNotice[R]{Recording: later})
	} else if len(h.corrections[peer]) < maxCorrections {
		h.corrections[peer] = append(h.corrections[peer], later)
	}
}

func (h recordingHandler[R]) Lost(peer mesh.NodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.corrections, peer) // The node greets again.
}

// Answer translates a request of the previous release, and its answer.
func (h recordingHandler[R]) Answer(ctx context.Context, peer mesh.NodeID, body []byte) any {
	var q recordingRequest
	_ = json.Unmarshal(body, &q) // An empty request is refused.
	if q.Upgraded {
		return recordingAnswer{}
	} else if q.Up {
		return recordingAnswer{Up: h.cluster.Others()}
	}
	method, request := q.method(body)
	if h.handlers[method] == nil {
		return recordingAnswer{Problem: &problem{"invalid", fmt.Sprintf("node %s does not know this request", h.cluster.Self())}}
	}
	var a recordingAnswer
	err := h.handlers[method](ctx, peer, &unary{message: request, send: func(b []byte) error { return json.Unmarshal(b, &a) }})
	if err != nil {
		a.Problem = &problem{"unavailable", err.Error()}
	} else if a.Recording != nil {
		a.Recording, a.List = nil, []json.RawMessage{a.Recording}
	}
	return a
}

// method returns the name and the request of the method that serves q, whose JSON is body. The name is empty if there is none.
func (q *recordingRequest) method(body []byte) (name string, request []byte) {
	switch {
	case q.List != nil:
		return "list", q.List
	case q.Create != nil:
		return "create", q.Create
	case q.Purge != nil:
		return "purge", q.Purge
	case q.Read != nil:
		name = "read"
	case q.Delete:
		name = "delete"
	case q.Stop:
		name = "stop"
	case q.Streams != nil:
		name = "streams"
	case q.Layout != "":
		name = "layout"
	}
	return name, body
}

// unary is either end of a request as a pipe.
type unary struct {
	message []byte
	send    func([]byte) error
}

func (u *unary) Send(b []byte) error      { return u.send(b) }
func (u *unary) Receive() ([]byte, error) { return u.message, nil }
func (*unary) CloseSend() error           { return nil }
