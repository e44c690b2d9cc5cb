package cluster

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// Head is what the cluster needs to know of a version of a record.
type Head struct {
	Key     string
	Place   string   // The homes of this key keep the copies. Records with the same place are found together.
	Regions mesh.Pin // Only nodes in these regions get the record, and its homes are among them.

	Writer  mesh.NodeID // Only this node makes the next version, while it is not gone.
	Epoch   uint64      // grows whenever the writer changes
	Version uint64
	Final   bool // The record needs no successor.
}

// RecordsConfig describes one kind of records. Its functions, except for Store, are called with Lock held, must not block, and may use the records.
type RecordsConfig[V any] struct {
	// Lock is the lock of the feature. It guards the records too, so that both change together.
	Lock sync.Locker
	// Copies is the number of other nodes that keep each record.
	Copies int
	// PerPeer limits the records that this node takes from any one other node.
	PerPeer int

	// Head returns the head of a version, or false if it is invalid.
	Head func(v *V) (Head, bool)
	// Changed is told each new version, also those of Put. old is nil for a new record, and v is nil for one that its writer has withdrawn.
	Changed func(from mesh.NodeID, v, old *V)
	// Inherit is called, again and again, while the writer of a record is gone and this node is to succeed it. It puts a version with a higher
	// epoch, whose writer is this node or one that it chooses.
	Inherit func(v *V)

	// Replaces orders the versions. If it is nil, they are ordered by epoch, version and writer.
	Replaces func(v, old *V) bool
	// Readers returns further nodes that get a version from its writer. It may be nil.
	Readers func(v *V) []mesh.NodeID
	// Successor returns the node that succeeds a writer. If it is nil or returns "", that is the first home of the record's place.
	Successor func(v *V) mesh.NodeID
	// Store writes this node's latest version of a record to its disk, for Commit. It may be nil. With it, final records too keep their copies while
	// nodes come and go, also after their writer is gone, and two of the holders are not ephemeral.
	Store func(key string) error
}

// Records are the replicated records of one kind that this node knows. The writer of a record sends each version to its copies, its readers and the
// nodes that follow it, and to the new homes when nodes come and go. When the writer is gone, those who hold the record offer it to the successor.
//
// Nodes that cannot reach each other may both write. When they meet, the greater version replaces the other. Versions are never changed after Put.
//
// The caller holds the lock, except for Confirm, Commit, Refresh, Await, Find and Search.
type Records[V any] struct {
	cluster *Cluster
	cfg     RecordsConfig[V]
	feed    *Feed[pb.Replica]
	find    *Method[pb.Find, pb.Found]
	search  *Method[pb.Find, pb.Found]
	stored  *Method[pb.Find, pb.Found]

	byKey    map[string]*record[V]
	byPlace  map[string][]*record[V]
	byWriter map[mesh.NodeID]*writer[V]
	taken    map[mesh.NodeID]int // number of records by the node that sent them first
	fresh    *V                  // version that is being put, or received straight from its writer's Put

	watching   map[mesh.NodeID]func() // writers and holders whose failure no neighbour would report
	placedFor  *view                  // The own records have their copies at the homes of this view.
	orphansDue time.Time              // when placeOrphans is to run, or zero
	holdBack   time.Duration          // how much longer this node succeeds nobody

	moving    map[*record[V]]struct{} // own records with holders that are no longer targets
	releasing bool                    // releaseFormer waits for confirmations
}

// record is the latest version of a record, and what this node knows besides.
type record[V any] struct {
	value *V
	head  Head
	from  mesh.NodeID

	holders   []mesh.NodeID // The writer has sent this version to them.
	followers []mesh.NodeID // nodes that have asked the writer for the versions

	asked       bool   // This node has asked the writer for the versions, and has got none since.
	unsure      bool   // The writer's feed was lost since it sent this version.
	incarnation uint64 // the writer's incarnation at that time
	offeredTo   mesh.NodeID
	offeredAt   time.Time
	rescuedFor  *view
}

// writer has the records of one writer.
type writer[V any] struct {
	records map[*record[V]]struct{}
	open    int // number of records that are not final
}

const findTimeout = 3 * time.Second

// NewRecords adds records to a service.
func NewRecords[V any](s *Service, name string, cfg RecordsConfig[V]) *Records[V] {
	r := &Records[V]{
		cluster: s.cluster, cfg: cfg,
		byKey: map[string]*record[V]{}, byPlace: map[string][]*record[V]{}, byWriter: map[mesh.NodeID]*writer[V]{}, taken: map[mesh.NodeID]int{},
		watching: map[mesh.NodeID]func(){}, moving: map[*record[V]]struct{}{},
	}
	r.feed = NewFeed(s, name, FeedConfig[pb.Replica]{
		Messages: 2*cfg.PerPeer + 1024, Bytes: 512 << 20, Gather: 10 * time.Millisecond, Receive: r.receive, Resync: r.resync, Lost: r.lost,
	})
	r.find = NewMethod(s, name+".find", findTimeout, r.answerFind)
	r.search = NewMethod(s, name+".search", findTimeout, r.answerSearch)
	r.stored = NewMethod(s, name+".stored", findTimeout, r.answerStored)
	s.everyTick(r.tick)
	if s.isPart() {
		context.AfterFunc(s.ctx, r.releaseWatches)
	}
	return r
}

// Get returns the latest version that this node knows, or nil.
func (r *Records[V]) Get(key string) *V {
	if e := r.byKey[key]; e != nil {
		return e.value
	}
	return nil
}

// All returns the records that this node knows.
func (r *Records[V]) All() iter.Seq[*V] {
	return func(yield func(*V) bool) {
		for _, e := range r.byKey {
			if !yield(e.value) {
				return
			}
		}
	}
}

// Own returns the number of records that this node writes.
func (r *Records[V]) Own() int {
	if w := r.byWriter[r.cluster.self]; w != nil {
		return len(w.records)
	}
	return 0
}

// Holders returns the nodes to which this node has sent a record. The result must not be changed.
func (r *Records[V]) Holders(key string) []mesh.NodeID {
	if e := r.byKey[key]; e != nil {
		return e.holders
	}
	return nil
}

// Put makes v the latest version, and sends it to the other nodes. This node is its writer, or hands the record to the writer that v names.
func (r *Records[V]) Put(v *V) {
	head, _ := r.cfg.Head(v)
	e, old := r.store(r.cluster.self, v, head)
	defer r.noteFresh(v)()
	r.spread(e, true)
	r.cfg.Changed(r.cluster.self, v, old)
}

// Fresh reports, in Changed, whether the writer has just made a version. One that is sent again after a failure is not fresh. It needs no clock.
func (r *Records[V]) Fresh(v *V) bool { return v == r.fresh }

// noteFresh makes a version the fresh one until done is called. Changed may put another meanwhile.
func (r *Records[V]) noteFresh(v *V) (done func()) {
	before := r.fresh
	r.fresh = v
	return func() { r.fresh = before }
}

// Amend replaces the version of a known record on this node alone, without calling Changed. It is for what each holder learns in another way.
func (r *Records[V]) Amend(v *V) {
	if head, ok := r.cfg.Head(v); ok && r.byKey[head.Key] != nil {
		e := r.byKey[head.Key]
		former := *e
		r.store(r.cluster.self, v, head)
		e.asked, e.unsure, e.incarnation = former.asked, former.unsure, former.incarnation
	}
}

// Take keeps a version that came in another way, such as an answer, unless a later one is known. Its writer is asked for those that follow.
func (r *Records[V]) Take(from mesh.NodeID, v *V) {
	if e := r.take(from, v); e != nil {
		r.follow(e)
	}
}

// Reply sends a record to a node, which has it before any further version of its own is confirmed. It is for use in Changed.
func (r *Records[V]) Reply(node mesh.NodeID, key string) {
	if e := r.byKey[key]; e != nil && node != r.cluster.self {
		if e.head.Writer == r.cluster.self {
			r.addFollower(node, key)
		}
		r.feed.Reply(node, e.replica())
	}
}

// Withdraw removes an own record from all nodes. Changed is called on the others.
func (r *Records[V]) Withdraw(key string) {
	if e := r.byKey[key]; e != nil {
		for _, node := range e.holders {
			r.feed.Send(node, &pb.Replica{Drop: key})
		}
		r.remove(e)
	}
}

// Forget removes a record from this node alone, without calling Changed. It is for final records, which each node keeps for a while.
func (r *Records[V]) Forget(key string) {
	if e := r.byKey[key]; e != nil {
		r.remove(e)
	}
}

// Decider returns the node that makes the next version of a record: its writer, or the successor if that is gone.
func (r *Records[V]) Decider(v *V) mesh.NodeID {
	head, _ := r.cfg.Head(v)
	if !r.cluster.Gone(head.Writer) {
		return head.Writer
	}
	if r.cfg.Successor != nil {
		if node := r.cfg.Successor(v); node != "" {
			return node
		}
	}
	return r.cluster.Homes(head.Place, 1)[0]
}

// Confirm waits until another node has the version that this one has put. It reports whether one has, or no other is live. A write that
// must last needs Commit.
func (r *Records[V]) Confirm(ctx context.Context, key string) bool {
	r.cfg.Lock.Lock()
	holders := r.Holders(key)
	r.cfg.Lock.Unlock()
	return len(holders) == 0 || r.feed.Sync(ctx, holders, 1) > 0
}

// Await waits until some nodes have all versions that this one has sent to them, or are gone.
func (r *Records[V]) Await(ctx context.Context, nodes []mesh.NodeID) {
	r.feed.Sync(ctx, nodes, len(nodes))
}

// Find asks the homes of a place for its records, and returns the latest versions that they and this node know. It does not keep them. It fails if
// no home answers.
func (r *Records[V]) Find(ctx context.Context, place string) ([]*V, error) {
	return r.latest(place, r.find.CallAll(ctx, r.cluster.Homes(place, r.cfg.Copies), &pb.Find{Place: place}))
}

// Search has the next home after those that Find asks do the same. The two ends of a failed path each leave the other out of their homes, so Find
// can miss a record that such a node writes or looks for.
func (r *Records[V]) Search(ctx context.Context, place string) ([]*V, error) {
	homes := slices.DeleteFunc(r.cluster.Homes(place, r.cfg.Copies+1), func(id mesh.NodeID) bool { return id == r.cluster.self })
	return r.latest(place, r.search.CallAll(ctx, homes[max(len(homes)-1, 0):], &pb.Find{Place: place}))
}

// latest returns the latest versions among some answers and those of this node.
func (r *Records[V]) latest(place string, results []Result[pb.Found]) (found []*V, err error) {
	answered := false
	var versions []*V
	for _, result := range results {
		answered, err = answered || result.Err == nil, cmp.Or(err, result.Err)
		for _, b := range result.Answer.GetRecords() {
			if v, err := decode[V](b); err == nil {
				versions = append(versions, v)
			}
		}
	}
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	for _, e := range r.byPlace[place] {
		versions = append(versions, e.value)
	}
	at := map[string]int{}
	for _, v := range versions {
		head, ok := r.cfg.Head(v)
		switch i, known := at[head.Key]; {
		case !ok || head.Place != place:
		case !known:
			at[head.Key], found = len(found), append(found, v)
		case r.replaces(v, found[i]):
			found[i] = v
		}
	}
	if answered {
		err = nil
	}
	return found, err
}

func (r *Records[V]) answerFind(_ context.Context, _ mesh.NodeID, q *pb.Find) (*pb.Found, error) {
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	a := new(pb.Found)
	for _, e := range r.byPlace[q.GetPlace()] {
		a.Records = append(a.Records, Encode(e.value).bytes)
	}
	return a, nil
}

func (r *Records[V]) answerSearch(ctx context.Context, _ mesh.NodeID, q *pb.Find) (*pb.Found, error) {
	found, _ := r.Find(ctx, q.GetPlace()) // What this node has itself is an answer too.
	a := new(pb.Found)
	for _, v := range found {
		a.Records = append(a.Records, Encode(v).bytes)
	}
	return a, nil
}

func (r *Records[V]) replaces(v, old *V) bool {
	if r.cfg.Replaces != nil {
		return r.cfg.Replaces(v, old)
	}
	a, _ := r.cfg.Head(v)
	b, _ := r.cfg.Head(old)
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Writer, b.Writer)) > 0
}

// take keeps a version of another node, and returns its record. It returns nil if the version is invalid, not the latest, or one too many.
func (r *Records[V]) take(from mesh.NodeID, v *V) *record[V] {
	head, ok := r.cfg.Head(v)
	e := r.byKey[head.Key]
	if !ok || e == nil && r.taken[from] >= r.cfg.PerPeer || e != nil && !r.replaces(v, e.value) {
		return nil
	}
	wasOwn := e != nil && e.head.Writer == r.cluster.self
	e, old := r.store(from, v, head)
	if head.Writer == r.cluster.self || wasOwn { // Those who had the record from this node learn of its new writer.
		r.spread(e, true)
	}
	r.cfg.Changed(from, v, old)
	return e
}

// store makes v the version of its record, and returns the former one, or nil.
func (r *Records[V]) store(from mesh.NodeID, v *V, head Head) (e *record[V], old *V) {
	if e = r.byKey[head.Key]; e == nil {
		e = &record[V]{from: from}
		r.byKey[head.Key] = e
		r.taken[from]++
	}
	former := *e
	e.value, e.head, e.asked, e.unsure, e.incarnation = v, head, false, false, r.cluster.incarnationOf(head.Writer)
	if former.value == nil || former.head.Writer != head.Writer || former.head.Final != head.Final || former.head.Place != head.Place {
		if former.value != nil {
			r.unlist(e, former.head)
		}
		r.list(e)
	}
	return e, former.value
}

func (r *Records[V]) remove(e *record[V]) {
	delete(r.byKey, e.head.Key)
	delete(r.moving, e)
	if r.taken[e.from]--; r.taken[e.from] == 0 {
		delete(r.taken, e.from)
	}
	r.unlist(e, e.head)
}

func (r *Records[V]) list(e *record[V]) {
	r.byPlace[e.head.Place] = append(r.byPlace[e.head.Place], e)
	w := r.byWriter[e.head.Writer]
	if w == nil {
		w = &writer[V]{records: map[*record[V]]struct{}{}}
		r.byWriter[e.head.Writer] = w
	}
	if w.records[e] = struct{}{}; !e.head.Final {
		if w.open++; w.open == 1 {
			r.watch(e.head.Writer)
		}
	}
}

// unlist takes a record out of the lists in which it is under head.
func (r *Records[V]) unlist(e *record[V], head Head) {
	if r.byPlace[head.Place] = slices.DeleteFunc(r.byPlace[head.Place], func(o *record[V]) bool { return o == e }); len(r.byPlace[head.Place]) == 0 {
		delete(r.byPlace, head.Place)
	}
	w := r.byWriter[head.Writer]
	if !head.Final {
		w.open--
	}
	if delete(w.records, e); len(w.records) == 0 {
		delete(r.byWriter, head.Writer)
	}
}
