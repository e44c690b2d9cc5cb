package webhook

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// Event is an event of a room.
type Event struct {
	ID    string // the same each time the event is announced
	Name  string // such as participant_joined
	Room  mesh.RoomName
	Epoch uint64 // of the owner that announces it
	Body  []byte // JSON

	Regions mesh.Pin // Only nodes in these regions keep a copy, or take it over.
}

// Deps contains what Webhooks needs of the node. Only Ended and Execute may block.
type Deps struct {
	Cluster *cluster.Cluster

	// Joined reports whether the node knows the mesh, so that it can find out what became of events from before its start.
	Joined func() bool
	// Draining reports whether a node is about to stop. If it is set, Run passes what waits to other nodes before it returns.
	Draining func(mesh.NodeID) bool
	// Ended returns those subjects of Begin that are known to have ended. May be nil if no node calls Begin.
	Ended func(ctx context.Context, room mesh.RoomName, subjects []Subject) map[Subject]bool
	// Execute is called when a will is about to be sent, and returns its final body. Required with Ended.
	Execute func(ctx context.Context, room mesh.RoomName, of Subject, body []byte) ([]byte, error)
	// Projects has the receivers and keys of the projects besides the default one. May be nil.
	Projects *project.Table
	// Signer returns the API key for the one in a Receiver of the default project, and its secret, which is empty if the key does not exist.
	Signer func(key string) (string, string)
	// Own reports whether a TCP address is the one at which this node serves clients.
	Own func(netip.AddrPort) bool
	// Transport replaces the connections to receivers in tests. May be nil.
	Transport http.RoundTripper
}

// Webhooks delivers events to their receivers.
type Webhooks struct {
	cfg     Config
	deps    Deps
	log     *slog.Logger
	metrics *metrics
	self    mesh.NodeID
	started time.Time
	client  *http.Client
	guarded *http.Client // for receivers that requests name

	wanted atomic.Bool // the default project has a receiver

	cluster  *cluster.Cluster
	exchange *cluster.Method[pb.Exchange, pb.Answer]
	feed     *cluster.Feed[pb.Exchange] // carries copies, and the news that they are not needed any more

	mu        sync.Mutex
	wg        sync.WaitGroup               // Add only under mu and while ctx is set
	ctx       context.Context              // guarded by mu; nil unless Run is running
	receivers map[mesh.Project][]*receiver // guarded by mu; one of each list is for those that requests name, and one for wills
	events    map[string]*event
	known     map[string]bool // receiver.eventKey of each event, to recognise those that are announced again
	number    uint64          // of the latest event
	claims    claiming
	copies    copying
	attempts  map[mesh.Project][]Attempt // guarded by mu

	journal  *journal
	changes  changes          // guarded by mu
	rewrites chan chan<- bool // asks Run to rewrite the journal, and to say whether it has
}

// changes are the records that the journal lacks.
type changes struct {
	events []*event
	other  []record
	wake   chan struct{}

	loggedAt time.Time // when the log last named a failed write
}

// New checks the configuration. Events can be added before Run.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*Webhooks, error) {
	w := &Webhooks{
		cfg: cfg, deps: deps, log: log, started: time.Now(),
		claims: claiming{
			done: map[mesh.RoomName]claim{}, running: map[mesh.RoomName]*attempt{}, asking: map[mesh.NodeID][]*attempt{}, stalled: map[mesh.NodeID]bool{},
			delivered: map[string]time.Time{}, past: map[mesh.RoomName]position{}, wake: make(chan struct{}, 1),
		},
		copies: copying{outbox: map[mesh.NodeID][]*event{}, returned: map[mesh.NodeID]time.Time{}, senders: map[mesh.NodeID]*sender{}, wake: make(chan struct{}, 1)},
		events: map[string]*event{}, known: map[string]bool{}, changes: changes{wake: make(chan struct{}, 1)}, rewrites: make(chan chan<- bool),
	}
	w.receivers = map[mesh.Project][]*receiver{}
	if err := w.SetReceivers(cfg.Receivers); err != nil {
		return nil, err
	}
	w.client, w.guarded = w.newClient(false), w.newClient(true)
	w.cluster = deps.Cluster
	w.self, w.metrics = w.cluster.Self(), newMetrics(reg, w)
	w.join()
	deps.Projects.Watch(w.followProjects)
	return w, nil
}

// Run delivers events until ctx ends, and returns nil after its last goroutine. What waits then stays on disk. It may be called once.
func (w *Webhooks) Run(ctx context.Context) error {
	w.load() // first, so that earlier events are sent first
	stop := ctx
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	w.mu.Lock()
	w.ctx = ctx
	w.wg.Go(func() { w.keepClaiming(ctx) })
	w.wg.Go(func() { w.keepCopying(ctx) })
	w.wg.Go(func() { w.keepExecuting(ctx) })
	w.mu.Unlock()
	w.keepJournal(stop)
	w.leave()
	cancel()
	w.mu.Lock()
	w.ctx = nil
	for r := range w.allReceivers() {
		for _, q := range r.rooms {
			q.stopTimers()
		}
	}
	w.mu.Unlock()
	w.wg.Wait()
	if w.journal != nil {
		w.write()
		w.journal.close()
	}
	return nil
}

// Add queues an event for every receiver of its room's project. It never blocks.
func (w *Webhooks) Add(e Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addToAll(e, func(*event) {})
}

// addToAll is add for every receiver that gets all events of the room's project. The caller holds mu.
func (w *Webhooks) addToAll(e Event, complete func(*event)) {
	for _, r := range w.receivers[e.Room.Project()] {
		if !r.requested() && !r.keepsWills() {
			w.add(r, e, complete)
		}
	}
}

// add queues an event of this node, after complete has set its further fields. The caller holds mu.
func (w *Webhooks) add(r *receiver, e Event, complete func(*event)) {
	if w.known[r.eventKey(e.ID)] {
		return // a new owner announced it again
	}
	w.number = max(w.number+1, uint64(time.Now().UnixNano())) // #nosec G115 -- after 1970
	queued := &event{
		key: string(w.self) + "-" + strconv.FormatUint(w.number, 36), id: e.ID, room: r.room(e.Room, &w.cfg), at: position{e.Epoch, w.number},
		name: e.Name, created: time.Now(), size: len(e.Body), body: e.Body, home: w.self, regions: e.Regions,
	}
	complete(queued)
	w.insert(queued)
}

// insert queues an event from any node. The caller holds mu.
func (w *Webhooks) insert(e *event) {
	q := e.room
	r := q.receiver
	w.events[e.key], w.known[r.eventKey(e.id)] = e, true
	q.insert(e)
	if e.home == w.self {
		r.count++
		w.claimFor(q, e.at.epoch)
		w.copy(e)
	} else {
		r.copied++
	}
	if e.place.size == 0 {
		w.changes.events = append(w.changes.events, e)
		wakeUp(w.changes.wake)
	}
	for r.count+r.copied > w.cfg.MaxEvents || r.bytes > w.cfg.MaxBytes {
		w.drop(r.eldest(), dropFull)
	}
	w.schedule(q)
}

// remove forgets an event that was delivered, dropped, or delivered by another node. The caller holds mu.
func (w *Webhooks) remove(e *event) {
	if e.removed {
		return
	}
	q := e.room
	delete(w.events, e.key)
	delete(w.known, q.receiver.eventKey(e.id))
	if e.home == w.self {
		q.receiver.count--
		for _, node := range e.copies {
			w.feed.Send(node, &pb.Exchange{Delivered: []string{e.key}})
		}
	} else {
		q.receiver.copied--
	}
	q.remove(e)
	if e.place.size > 0 {
		w.changes.add(record{Gone: []string{e.key}})
	}
	if len(q.events) == 0 && !q.busy {
		q.stopTimers()
		delete(q.receiver.rooms, q.name)
	}
}

// drop removes an event that its receiver did not take.
func (w *Webhooks) drop(e *event, reason string) {
	if e.home == w.self {
		w.metrics.dropped.WithLabelValues(reason).Inc()
		e.room.receiver.dropped.add(time.Now())
		w.log.Warn("webhook event dropped", "reason", reason, "room", e.room.name, "event", e.name, "receiver", e.room.receiver.host)
		defer w.dropWills(e)
	}
	w.remove(e)
}

// setHome changes the node that delivers an event. The caller holds mu.
func (w *Webhooks) setHome(e *event, home mesh.NodeID) {
	if e.home == home {
		return
	}
	r := e.room.receiver
	switch {
	case home == w.self:
		r.count, r.copied = r.count+1, r.copied-1
	case e.home == w.self:
		r.count, r.copied = r.count-1, r.copied+1
	}
	e.home, e.rehomed = home, true
	e.copies, e.keeper, e.takenFrom = nil, "", nil
	if e.place.size > 0 {
		w.changes.add(record{Home: &rehoming{home, []string{e.key}}})
	}
}

func (c *changes) add(r record) {
	c.other = append(c.other, r)
	wakeUp(c.wake)
}

// Status describes what waits for a receiver on this node.
type Status struct {
	Project mesh.Project `json:"project,omitempty"`
	URL     string       `json:"url"` // without its query, which may be secret
	Waiting int          `json:"waiting"`
	Bytes   int64        `json:"bytes"`
	Copies  int          `json:"copies"`            // events of other nodes, kept in case these fail
	Oldest  time.Time    `json:"oldest,omitzero"`   // when the oldest waiting event happened
	Problem string       `json:"problem,omitempty"` // why the last attempt failed; empty after a success
	Rooms   []RoomStatus `json:"rooms,omitempty"`   // those that wait longest
}

// RoomStatus describes the events of a room that wait.
type RoomStatus struct {
	Room    mesh.RoomName `json:"room"`
	Waiting int           `json:"waiting"`
	Next    string        `json:"next"` // name of the first event
	Since   time.Time     `json:"since"`
	Problem string        `json:"problem,omitempty"`
}

// maxRooms is the number of rooms in a Status.
const maxRooms = 20

// Status returns what waits on this node, one entry per configured receiver, and one for all that a project's requests have named.
func (w *Webhooks) Status() (all []Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for r := range w.allReceivers() {
		if r.idle() {
			continue
		}
		s := Status{Project: r.project, URL: r.withoutQuery(), Waiting: r.count, Bytes: r.bytes, Copies: r.copied}
		if r.count > 0 {
			s.Problem = r.problem
		}
		for _, q := range r.rooms {
			e := q.next(w.self)
			if e == nil {
				continue
			}
			room := RoomStatus{Room: q.name, Next: e.name, Since: e.created, Problem: cmp.Or(e.rejected, q.problem)}
			for _, e := range q.events {
				if e.home == w.self {
					room.Waiting++
				}
			}
			if s.Oldest.IsZero() || e.created.Before(s.Oldest) {
				s.Oldest = e.created
			}
			s.Rooms = append(s.Rooms, room)
		}
		slices.SortFunc(s.Rooms, func(a, b RoomStatus) int { return a.Since.Compare(b.Since) })
		s.Rooms = s.Rooms[:min(len(s.Rooms), maxRooms)]
		all = append(all, s)
	}
	slices.SortStableFunc(all, func(a, b Status) int { return cmp.Compare(a.Project, b.Project) })
	return all
}
