package cascade

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// RemoteSource is a handle on a source of another node. All handles on one source share its media and the node from
// which it is pulled.
type RemoteSource struct {
	remote *remote
	once   sync.Once
}

// Remote returns a handle on a source of another node. Until PullFrom is called, the source is pulled from its origin.
//
// Nothing is sent between the nodes until someone subscribes to the media with a demand. Then a flow is opened. It is
// closed Config.Linger after the end of the last demand. While there is demand, a flow that ended is opened again: at
// once if its link failed, after 100 ms to 2 s if that does not succeed, and every 2 s if the node does not have the
// source. The caller closes the handle.
func (c *Cascade) Remote(room mesh.RoomName, src mesh.Source, origin mesh.NodeID) *RemoteSource {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, ok := c.remotes[remoteKey{flowKey{room, src.ID}, origin}]
	if !ok {
		r = newRemoteLocked(c, flowKey{room, src.ID}, src, origin)
	}
	r.refs++
	return &RemoteSource{remote: r}
}

// Media returns the source as it arrives on this node, for subscribers. It is closed with the last handle.
func (r *RemoteSource) Media() *rtpstream.Source { return r.remote.media }

// PullFrom changes the node from which the source is pulled: its origin or a node that relays it. If the present flow
// works, it ends only after the new one has carried packets for a while, so that there is no gap. Packets that arrive
// twice are dropped.
func (r *RemoteSource) PullFrom(node mesh.NodeID) { r.remote.pullFrom(node) }

// Standby names a second node from which the source is pulled: all the time if always is set, else only while the first
// flow fails. Until then the second flow is open without demand. "" means none. A later PullFrom to that node causes no
// gap. Standby has no effect while the source is pulled from that node anyway.
func (r *RemoteSource) Standby(node mesh.NodeID, always bool) { r.remote.setStandby(node, always) }

// RemoteStatus says from which nodes a source is pulled, and which nodes pull it from here.
type RemoteStatus struct {
	From     mesh.NodeID   // the node it is pulled from, perhaps not yet open
	Flowing  bool          // packets have arrived since that flow was opened
	Refusals int           // by that node, since it last accepted
	To       []mesh.NodeID // other nodes that pull it from here

	Standby         mesh.NodeID   // the node named by RemoteSource.Standby, while it is used; "" if none
	StandbyRefusals int           // by that node, since it last accepted
	Waiting         []mesh.NodeID // other nodes with a flow from here that has no demand yet
}

// Status returns from where the source is pulled, and which nodes pull it from here.
func (r *RemoteSource) Status() RemoteStatus {
	c := r.remote.c
	c.mu.Lock()
	defer c.mu.Unlock()
	primary := r.remote.primary
	s := RemoteStatus{From: primary.peer.id, Flowing: primary.flowing.Load(), Refusals: int(primary.refusals.Load())}
	if standby := r.remote.standby; standby != nil {
		s.Standby, s.StandbyRefusals = standby.peer.id, int(standby.refusals.Load())
	}
	for f := range r.remote.relayedTo {
		if f.standby() {
			s.Waiting = append(s.Waiting, f.link.peer.id)
			continue
		}
		s.To = append(s.To, f.link.peer.id)
	}
	return s
}

// Shed ends the flows of all nodes that pull the source from here, because it can no longer arrive here. They look for
// another node.
func (r *RemoteSource) Shed() {
	c := r.remote.c
	c.mu.Lock()
	flows := slices.Collect(maps.Keys(r.remote.relayedTo))
	c.mu.Unlock()
	for _, f := range flows {
		if f.link.endFlow(f.ID) {
			f.link.refuse(f.ID, cascadepb.RefuseReason_REFUSE_REASON_UNKNOWN_SOURCE)
		}
	}
}

// Close releases the handle. The last one ends the flow and all subscriptions at once. Close is idempotent.
func (r *RemoteSource) Close() { r.once.Do(r.remote.release) }

// remoteKey identifies a source of another node. It includes the origin, so that a peer that names a wrong origin only
// harms itself.
type remoteKey struct {
	flowKey
	origin mesh.NodeID
}

// remote is a source of another node. It has one media, whichever flows bring it: the primary flow, during a switch
// also the previous one, and perhaps a standby flow, which starts when the primary flow fails or always runs as well.
type remote struct {
	c      *Cascade
	key    flowKey
	origin mesh.NodeID
	media  *rtpstream.Source

	received      atomic.Bool                   // packets have arrived at any time
	pendingResume atomic.Pointer[pendingResume] // of a node that pulls from here before anything has arrived here
	flows         atomic.Pointer[[]*inFlow]     // primary, previous and standby; replaced under Cascade.mu
	writeMu       sync.Mutex                    // held while a packet is written: several links may bring packets of one stream
	limitMu       sync.Mutex                    // keeps changes of the available encodings in order

	// Guarded by Cascade.mu.
	refs        int                   // number of handles
	primary     *inFlow               // the flow that is in use
	previous    *inFlow               // the flow before it, until the switch is over; or nil
	switches    uint64                // counts the changes of primary
	standby     *inFlow               // the second flow, or nil
	standbyNode mesh.NodeID           // where standby comes from, "" if there is none
	duplicate   bool                  // standby always runs, not only while primary fails
	relayedTo   map[*outFlow]struct{} // flows that pass the media on to other nodes
}

var _ rtpstream.Feedback = (*remote)(nil)

func newRemoteLocked(c *Cascade, key flowKey, src mesh.Source, origin mesh.NodeID) *remote {
	r := &remote{c: c, key: key, origin: origin, relayedTo: make(map[*outFlow]struct{})}
	r.media = rtpstream.NewSource(rtpstream.SourceInfo{
		ID: string(src.ID), Audio: src.Kind == mesh.Audio, MIMEType: src.MIMEType, ClockRate: src.ClockRate,
		Encodings: len(src.Encodings), DependencyDescriptor: wire.DependencyDescriptor(src), RED: src.RED,
	}, r)
	r.primary = r.newInFlowLocked(origin)
	r.listFlowsLocked()
	c.remotes[remoteKey{key, origin}] = r
	c.byMedia[r.media] = r
	return r
}

func (r *remote) newInFlowLocked(from mesh.NodeID) *inFlow {
	p := r.c.peerLocked(from)
	f := &inFlow{peer: p, remote: r, key: r.key, audio: r.media.Info.Audio, media: r.media}
	p.inFlows[f] = struct{}{}
	return f
}

// RequestKeyframe makes the peers' goroutines request a keyframe, unless a request is on its way.
func (r *remote) RequestKeyframe(encoding uint8, why rtpstream.KeyframeReason) {
	if encoding >= rtpstream.MaxEncodings || r.media.Info.Audio {
		return
	}
	for _, f := range r.inFlows() {
		f.want(encoding, why)
		f.peer.signal()
	}
}

// DemandChanged wakes the peers' goroutines, which read the demand.
func (r *remote) DemandChanged() {
	for _, f := range r.inFlows() {
		f.peer.signal()
	}
}

// inFlows returns the flows that bring the source. It takes no lock, because the goroutines that forward packets ask for
// keyframes and change demands.
func (r *remote) inFlows() []*inFlow { return *r.flows.Load() }

// listFlowsLocked updates what inFlows returns. It follows every change of primary, previous or standby. Cascade.mu is
// held.
func (r *remote) listFlowsLocked() {
	all := slices.DeleteFunc([]*inFlow{r.primary, r.previous, r.standby}, func(f *inFlow) bool { return f == nil })
	r.flows.Store(&all)
}

// pullFrom makes the flow from a node the primary one. It reuses the previous or the standby flow if that comes from
// the node.
func (r *remote) pullFrom(node mesh.NodeID) {
	c := r.c
	c.mu.Lock()
	if r.refs == 0 || r.primary.peer.id == node || node == c.self {
		c.mu.Unlock()
		return
	}
	last, before, oldStandby := r.primary, r.previous, r.standby
	switch {
	case r.previous != nil && r.previous.peer.id == node:
		r.primary = r.previous // the source returns to that node before the switch is over
	case r.standby != nil && r.standby.peer.id == node:
		r.primary, r.standby = r.standby, nil
	default:
		r.primary = r.newInFlowLocked(node)
	}
	r.switches++
	if last.flowing.Load() || r.previous == nil || r.previous == r.primary {
		r.previous = last
	}
	r.updateStandbyLocked()
	primary, standby := r.primary, r.standby
	c.mu.Unlock()
	r.limits()
	signalAll(primary, last, before, oldStandby, standby)
}

// wire.ResumePoints returns up to where the encodings in a set have arrived. If nothing has arrived, it returns what a
// node reported that pulls the source from here.
func (r *remote) resumePoints(now time.Duration, set rtpstream.EncodingSet) (h wire.ResumePoints) {
	var deferred wire.ResumePoints
	if x := r.pendingResume.Swap(nil); x != nil && now-x.at < time.Second {
		deferred = x.points
	}
	for e := range h {
		stream := r.media.Stream(uint8(e))
		if stream == nil || !set.Has(uint8(e)) {
			continue
		}
		if number, ok := stream.Whole(now); ok {
			h[e] = 1 + uint32(number)
		} else {
			h[e] = deferred[e]
		}
	}
	return h
}

// limits tells subscribers which encodings the primary flow can bring.
func (r *remote) limits() {
	r.limitMu.Lock() // held over SetAvailable, so that subscribers see changes in order; they only take note
	defer r.limitMu.Unlock()
	r.c.mu.Lock()
	withheld := rtpstream.EncodingSet(r.primary.withheld.Load())
	r.c.mu.Unlock()
	r.media.SetAvailable(rtpstream.AllEncodings &^ withheld)
}

// setStandby sets the node of the standby flow, and whether that flow always runs.
func (r *remote) setStandby(node mesh.NodeID, always bool) {
	c := r.c
	c.mu.Lock()
	if r.refs == 0 || node == c.self || (r.standbyNode == node && r.duplicate == always) {
		c.mu.Unlock()
		return
	}
	before := r.standby
	r.standbyNode, r.duplicate = node, always
	r.updateStandbyLocked()
	standby := r.standby
	c.mu.Unlock()
	signalAll(before, standby)
}

// updateStandbyLocked makes standby match standbyNode. There is no standby flow from the node of the primary or the
// previous flow. Cascade.mu is held.
func (r *remote) updateStandbyLocked() {
	if r.standby != nil && (r.standby.peer.id != r.standbyNode || r.standby.peer == r.primary.peer) {
		r.standby = nil
	}
	if r.standby == nil && r.standbyNode != "" && r.standbyNode != r.primary.peer.id && (r.previous == nil || r.previous.peer.id != r.standbyNode) {
		r.standby = r.newInFlowLocked(r.standbyNode)
	}
	r.listFlowsLocked()
}

// onStandbyLocked reports whether f is the standby flow and the primary flow works. Cascade.mu is held.
func (r *remote) onStandbyLocked(f *inFlow) bool {
	return r.standby == f && !r.duplicate && !r.primary.failingLocked()
}

// duplicatedLocked reports whether another flow always brings the same packets as f. Cascade.mu is held.
func (r *remote) duplicatedLocked(f *inFlow) bool {
	other := r.standby
	if f == r.standby {
		other = r.primary
	}
	return r.duplicate && r.previous == nil && other != nil && other.flowing.Load() && !other.failingLocked()
}

// flowChanged wakes the peers of the other flows when f starts or stops to receive.
func (r *remote) flowChanged(f *inFlow) {
	for _, other := range r.inFlows() {
		if other != f {
			other.peer.signal()
		}
	}
}

func signalAll(flows ...*inFlow) {
	for _, f := range flows {
		if f != nil {
			f.peer.signal()
		}
	}
}

// switchLocked returns the number of the switch to f that is in progress, or 0. Cascade.mu is held.
func (r *remote) switchLocked(f *inFlow) uint64 {
	if r.primary != f || r.previous == nil {
		return 0
	}
	return r.switches
}

// seamless reports whether the previous flow still brings the source while f starts, so that decoders on this node miss
// no packet.
func (r *remote) seamless(f *inFlow) bool {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	return r.primary == f && r.previous != nil && r.previous.flowing.Load() && !r.previous.failingLocked()
}

// endPrevious ends the flow before f, unless there was another switch in the meantime.
func (r *remote) endPrevious(f *inFlow, change uint64) {
	r.c.mu.Lock()
	var old *inFlow
	if r.switchLocked(f) == change {
		old, r.previous = r.previous, nil
		if old != nil && old.peer.id == r.standbyNode && r.standby == nil {
			r.standby = old
		}
		r.listFlowsLocked()
	}
	r.c.mu.Unlock()
	if old != nil {
		old.peer.signal()
	}
}

func (r *remote) release() {
	c := r.c
	c.mu.Lock()
	r.refs--
	last := r.refs == 0
	primary, previous, standby := r.primary, r.previous, r.standby
	if last {
		delete(c.byMedia, r.media)
		delete(c.remotes, remoteKey{r.key, r.origin})
	}
	c.mu.Unlock()
	if !last {
		return
	}
	r.media.Close()
	signalAll(primary, previous, standby)
}

// usesLocked reports whether f still brings the source. Cascade.mu is held.
func (r *remote) usesLocked(f *inFlow) bool {
	return r.refs > 0 && (f == r.primary || f == r.previous || f == r.standby)
}

// reachLocked returns the nodes that the media reaches through this node, this one first, and the number of links to
// the farthest one. Nodes with a standby flow do not count. Cascade.mu is held.
func (r *remote) reachLocked() (path []mesh.NodeID, hops uint32) {
	if len(r.relayedTo) == 0 {
		return r.c.selfPath, 1
	}
	path = slices.Clone(r.c.selfPath)
	for f := range r.relayedTo {
		if f.standby() {
			continue
		}
		hops = max(hops, f.hops)
		for _, id := range f.path {
			if !slices.Contains(path, id) && len(path) < wire.MaxPath {
				path = append(path, id)
			}
		}
	}
	slices.SortFunc(path[1:], cmp.Compare[mesh.NodeID])
	return path, hops + 1
}

// arrivesThroughLocked reports whether the source comes from one of nodes. A standby flow from there that is not in use
// is given up instead. Cascade.mu is held.
func (r *remote) arrivesThroughLocked(nodes []mesh.NodeID) bool {
	if r.standby != nil && slices.Contains(nodes, r.standby.peer.id) {
		if !r.onStandbyLocked(r.standby) {
			return true
		}
		r.standby.peer.signal()
		r.standby, r.standbyNode = nil, ""
		r.listFlowsLocked()
	}
	return slices.Contains(nodes, r.primary.peer.id) || (r.previous != nil && slices.Contains(nodes, r.previous.peer.id)) ||
		slices.Contains(nodes, r.origin)
}
