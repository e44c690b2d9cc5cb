package media

import (
	"crypto/rand"
	"encoding/binary"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// Packets that can be retransmitted. The streams cache as many.
const (
	videoHistory = 512
	audioHistory = 64
)

// Sender sends one source to one client: it selects the encoding, rewrites the packets to one continuous stream, and
// answers the client's RTCP. It is an rtpstream.Sink of the source. Its packets go through the downlink of the endpoint.
type Sender struct {
	SendsBeforeAnswer bool // it may start before the client has read the answer; set before Activate

	// These fields are read for each packet, and are adjacent for the cache.
	down          *Downlink
	writer        atomic.Pointer[Writer]    // nil until the connection is up
	next          atomic.Pointer[nextInput] // see input.go
	backlog       backlog
	kind          mesh.MediaKind
	active        atomic.Bool             // the connection is up and the stream negotiated
	activeSpeaker atomic.Bool             // the publisher is an active speaker
	bound         atomic.Pointer[Binding] // There is no binding before the negotiation.
	firstBinding  Binding                 // The first binding mostly remains, so bound points here instead of to memory elsewhere.
	unconfirmed   atomic.Pointer[unconfirmedStream]

	mu       sync.Mutex
	closed   bool               // guarded by mu
	catchUps uint8              // guarded by mu; see flush.go
	media    *rtpstream.Source  // guarded by mu; that of input, which would be another cache line for each packet
	rewriter rtpstream.Rewriter // guarded by mu
	choice   selection          // guarded by mu; layer choice
	replays  replayState        // guarded by mu; replay of the past

	// Retransmissions and padding need these fields, which are guarded by mu. forwardFields relies on their order.
	sealed       sealedStream
	nackBudget   nackBudget
	rtxIndex     uint64        // The next RTX packet gets this index, whose lower 16 bits are its sequence number.
	pictureEnd   uint64        // This packet is the newest that ended a picture or was padding.
	rtt          time.Duration // The round trip is unknown while this is 0.
	audibleSince time.Duration // The redundancy of its audio was first decided then.
	lossAt       time.Duration // The client last reported a loss then, or never if this is 0.
	repairDelay  repairDelay

	nackedAt    atomic.Int64      // The client last sent a NACK then, or never if this is 0.
	retransmits recentRetransmits // The worker owns this field.

	report   reportState       // guarded by mu
	total    SubscriptionStats // guarded by mu; counters only
	pictures pictures          // guarded by mu
	sentAt   time.Duration     // guarded by mu; time of the latest packet
	announce announcement      // guarded by mu; padding before any media
	flushes  RateLimit         // guarded by mu
	delivery reportedDelivery  // guarded by mu

	id      mesh.SourceID
	cname   string
	input   atomic.Pointer[input]
	metrics *metrics
	demand  struct {
		sync.Mutex                  // keeps the order of decisions and SetDemand calls
		latest     rtpstream.Demand // guarded by the mutex; latest demand passed to the source
	}
}

// selection is the choice of an encoding and its layers, and what was done about it.
type selection struct {
	layers.Choice
	gate         rtpstream.LayerGate // selects layers of the current encoding
	passing      rtpstream.Layers    // wanted layers, for all encodings
	hiding       layers.Hiding
	askedAt      time.Duration // latest keyframe request for the target; 0 is none
	layerAskedAt time.Duration // latest keyframe request for a spatial layer; 0 is none
	pausedAt     time.Duration // when the source was paused
	resumed      time.Duration // when its pause ended, until a picture arrives; 0 is never
}

var (
	_ rtpstream.Sink    = (*Sender)(nil)
	_ rtpstream.Limited = (*Sender)(nil)
)

// SenderConfig describes a source that a client will receive.
type SenderConfig struct {
	Source         mesh.Source
	Media          *rtpstream.Source
	CNAME          string // the publisher, which associates its audio and video
	Wanted         layers.Wanted
	AdaptiveStream bool // the client reports its layout
	Resumed        bool // the client had the source from another node, and misses a picture that it showed
}

// NewSender returns the sender of a source. It sends once it has a binding and a writer, after Activate.
func (g *Downlink) NewSender(cfg SenderConfig) *Sender {
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails
	info := &cfg.Media.Info
	rewriting := rtpstream.RewriterConfig{
		Audio: info.Audio, VP8: strings.EqualFold(info.MIMEType, "video/VP8"), ClockRate: info.ClockRate, History: videoHistory,
		FirstSequenceNumber: binary.BigEndian.Uint16(random[:]) & 0x7fff, // far from the first wrap (RFC 3711 §3.3.1)
		FirstTimestamp:      binary.BigEndian.Uint32(random[2:]),
	}
	if info.Audio {
		rewriting.History = audioHistory
	}
	if isAV1(info.MIMEType) {
		rewriting.Dependencies = info.DependencyDescriptor
	}
	s := &Sender{
		id: cfg.Source.ID, media: cfg.Media, kind: cfg.Source.Kind, cname: cfg.CNAME, down: g, metrics: g.forwarder.metrics,
		choice: selection{
			Choice:  layers.New(cfg.Source, info.Encodings, cfg.Wanted, g.forwarder.Now()),
			passing: rtpstream.AllLayers, hiding: layers.Hiding{Adaptive: cfg.AdaptiveStream && !info.Audio},
		},
	}
	s.replays.pictureDropped, s.delivery.since = cfg.Resumed, g.forwarder.Now()
	s.rtxIndex = uint64(binary.BigEndian.Uint16(random[6:]) & 0x7fff)
	s.rewriter.Init(rewriting)
	s.input.Store(&input{cfg.Media, cfg.Media.Subscribe(s)})
	g.addSender(s)
	return s
}

// Bind sets the negotiated parameters.
func (s *Sender) Bind(b Binding) {
	to := &s.firstBinding
	if to.SSRC != 0 {
		to = new(Binding) // the first may still be in use
	}
	*to = b
	s.bound.Store(to)
}

// Unbind ends the sending until the next Bind.
func (s *Sender) Unbind() { s.bound.Store(nil) }

// WritePacket queues a packet for the client.
func (s *Sender) WritePacket(p *rtpstream.Packet) {
	if !p.Skippable {
		s.down.push(s, p)
	}
}

// UseWriter has the sender send through o, before it is active. It returns false if the negotiated SSRCs were used before,
// so that they cannot be encrypted safely.
func (s *Sender) UseWriter(o *Writer) bool {
	b := s.bound.Load()
	if b == nil || s.writer.Load() == o {
		return true
	}
	if !o.claimSSRC(b.SSRC) || b.RTXSSRC != 0 && !o.claimSSRC(b.RTXSSRC) {
		return false
	}
	s.mu.Lock()
	s.sealed.ssrc, s.sealed.rtxSSRC = b.SSRC, b.RTXSSRC
	s.mu.Unlock()
	s.writer.Store(o)
	return true
}

// Follow makes s continue the stream of old, which is closed: on the same SSRCs and with the next sequence numbers. It is called before
// UseWriter.
func (s *Sender) Follow(old *Sender) {
	old.mu.Lock()
	defer old.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rewriter.Follow(&old.rewriter)
	s.sealed, s.rtxIndex, s.pictureEnd = old.sealed, old.rtxIndex, old.pictureEnd
	s.report.packets, s.report.octets = old.report.packets, old.report.octets
	s.writer.Store(old.writer.Load())
	old.sealed = sealedStream{} // it seals nothing any more
}

// Activate begins to send, once the stream is negotiated and the connection is up.
func (s *Sender) Activate(now time.Duration) {
	if s.bound.Load() == nil || s.active.Swap(true) {
		return
	}
	if s.kind == mesh.Video && s.bound.Load().TWCCID != 0 {
		s.down.bandwidth.enableTWCC()
	}
	if s.SendsBeforeAnswer {
		s.beginUnconfirmed(now)
	}
	s.mu.Lock()
	s.choice.RestartPatience(now)
	s.replays.begin(now)
	s.announce.begin(now)
	s.mu.Unlock()
	s.input.Load().media.Joined(now)
	if s.retarget(now) {
		s.down.wake()
	}
	s.catchUp(now)
}

// Active reports whether Activate has begun to send.
func (s *Sender) Active() bool { return s.active.Load() }

// RefreshPicture requests a keyframe for a client that may have missed the first one.
func (s *Sender) RefreshPicture() {
	s.mu.Lock()
	current := s.rewriter.Current()
	s.mu.Unlock()
	if s.kind == mesh.Video && s.active.Load() && current != layers.NoEncoding {
		s.input.Load().sub.RequestKeyframe(uint8(current), rtpstream.KeyframeForRepair)
	}
}

// AvailableChanged implements rtpstream.Limited. The worker then selects an encoding again.
func (s *Sender) AvailableChanged() { s.down.wake() }

// Want sets what the client wants of the source.
func (s *Sender) Want(w layers.Wanted, now time.Duration) {
	if s.active.Load() {
		s.confirmStream() // clients say what they want of a source once they have its track
	}
	s.mu.Lock()
	if !s.choice.hiding.Postpone(w, s.replays.joinedAt, now) {
		s.choice.Want(w, now)
	}
	s.mu.Unlock()
	if s.retarget(now) {
		s.down.wake()
	}
}

// Wish returns what the client wants of the source.
func (s *Sender) Wish() layers.Wanted {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.choice.Wanted
}

// Close ends the subscription. It is idempotent.
func (s *Sender) Close() {
	s.mu.Lock()
	if !s.closed && s.choice.Limit == layers.Paused {
		s.metrics.paused.Dec()
	}
	s.closed = true
	next := s.next.Swap(nil)
	s.mu.Unlock()
	if next != nil {
		next.sub.Close()
	}
	s.active.Store(false)
	s.down.removeSender(s)
	s.input.Load().sub.Close()
}

// forward writes one packet. Only the downlink's worker calls it.
func (s *Sender) forward(p *rtpstream.Packet, now time.Duration, buf *scratch) {
	b, out := s.bound.Load(), s.writer.Load()
	if b == nil || out == nil {
		return
	}
	if next := s.next.Load(); next != nil {
		s.changeInputAt(next, p, now, buf)
	}
	buf.out.open(out)
	s.mu.Lock()
	if s.closed || p.Stream.Source() != s.media { // the latter around UseMedia
		s.mu.Unlock()
		return
	}
	if p.Past && int(p.Stream.Encoding) != s.rewriter.Current() { // cached packets are for replays, see replayIfNeeded, or fill a gap
		s.mu.Unlock()
		return
	}
	padding := s.noteSeenLocked(p, now)
	was := s.rewriter.Current()
	pass, rise := true, false
	if s.kind == mesh.Video && int(p.Stream.Encoding) == was {
		if pass, rise = s.choice.gate.Pass(p); rise {
			rise = s.choice.layerAskedAt == 0 || now-s.choice.layerAskedAt >= keyframeRetry
		}
	}
	if rise {
		s.choice.layerAskedAt = now
	}
	if padding || p.Quiet || !pass || p.Stream.Muted() || b.unreadable(p) || s.replays.newer.supersedes(p, &s.rewriter) ||
		s.kind == mesh.Audio && !s.down.admitsAudio(now) {
		s.rewriter.Skip(p)
		s.mu.Unlock()
		if rise {
			s.input.Load().sub.RequestKeyframe(p.Stream.Encoding, rtpstream.KeyframeForJoin)
		}
		return
	}
	s.rewriter.Leaves(now)
	w, ok := s.rewriter.Rewrite(p)
	if !ok {
		target := s.rewriter.Target()
		waiting := s.kind == mesh.Video && target != layers.NoEncoding && was != target &&
			(was == layers.NoEncoding || int(p.Stream.Encoding) == target)
		s.mu.Unlock()
		if waiting && s.replayIfNeeded(now, true, buf) { // another node's cached packets have arrived
			s.retarget(now)
		}
		return
	}
	switched := s.rewriter.Current() != was
	back := switched && s.choice.resumed != 0
	if switched {
		s.choice.resumed = 0
		s.replays.pictureDropped = false
		s.choice.gate.Open(s.choice.passing)
		s.choice.gate.Pass(p)
	}
	if w.ExtSeq < s.pictureEnd && s.kind == mesh.Video {
		s.repairDelay.noteLate(int32(s.report.outTimestamp-w.Timestamp), now)
	}
	marker := s.choice.gate.Last(p)
	if marker {
		s.pictureEnd = max(s.pictureEnd, w.ExtSeq)
	}
	if b.NoiseType != 0 {
		b = s.flushingLocked(b, p, now)
	}
	bytes := s.stage(buf.out, b, p, w, marker)
	if bytes < 0 {
		s.mu.Unlock()
		s.metrics.drops[dropRepeated].Inc()
		return
	}
	s.sentAt = now
	if s.kind == mesh.Video {
		s.noteVideoLocked(p, now)
	}
	if marker && s.kind == mesh.Video {
		s.pictures.add(now)
	}
	if s.total.Packets == 0 {
		s.delivery.first = w.ExtSeq
	}
	s.total.Packets++
	s.total.Bytes += uint64(bytes)
	s.nackBudget.earn(bytes)
	s.report.sent(p, w.Timestamp, s.rewriter.TimestampOffset(), bytes)
	s.mu.Unlock()
	s.down.pacer.spend(bytes)
	if s.unconfirmed.Load() != nil {
		s.down.bandwidth.noteUnconfirmed(bytes)
	}
	buf.out.count(s.kind, bytes)
	if switched {
		s.retarget(now) // ends the demand for the previous encoding
		s.down.wake()   // sends a sender report for the new timestamps
	}
	if back {
		s.down.notifyEndpoint()
	}
}

// noteSeen records that an encoding arrives, although the packet must wait in the pacer. Otherwise the encoding would
// count as starved, and cause demand for all others.
func (s *Sender) noteSeen(p *rtpstream.Packet, now time.Duration) {
	s.mu.Lock()
	s.noteSeenLocked(p, now)
	s.mu.Unlock()
}

// noteSeenLocked reports whether a packet is padding. Padding is a probe by the publisher, and does not show that the
// encoding is active.
func (s *Sender) noteSeenLocked(p *rtpstream.Packet, now time.Duration) (padding bool) {
	if len(p.Payload()) == 0 {
		return true
	}
	s.choice.Seen[p.Stream.Encoding] = now
	return false
}

// stage rewrites a packet into the batch and returns the length of its payload, or −1 if its index was sealed before.
func (s *Sender) stage(to *outBatch, b *Binding, p *rtpstream.Packet, w rtpstream.Rewritten, marker bool) int {
	if b.SSRC != s.sealed.ssrc || w.ExtSeq < 1<<16 || !s.sealed.Take(sealIndex(w)) {
		return -1
	}
	x := to.rewrite(b, p, w, marker)
	x.log = s.sealed.log
	return x.end - x.payload
}

// tick does everything that is due, and reports whether it should run again soon. Only the downlink's worker calls it.
func (s *Sender) tick(now time.Duration, buf *scratch) (soon bool) {
	if !s.active.Load() {
		return false
	}
	s.expireUnconfirmed(now)
	changing := s.changeInputIfDue(now)
	if s.kind == mesh.Video {
		s.dropLatePicture(now)
		s.updatePlayout(now)
	}
	soon = s.retarget(now)
	if s.kind == mesh.Video && s.replayIfNeeded(now, soon, buf) {
		soon = s.retarget(now)
	}
	b := s.bound.Load()
	if b == nil {
		return soon
	}
	s.sendReport(b, now, buf.out)
	soon = s.announceStream(b, now, buf.out) || soon
	return soon || changing || s.isHiding()
}

// Stats returns the statistics of the subscription, and the round-trip time from the client's reports, or 0.
func (s *Sender) Stats() (SubscriptionStats, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.total
	out.Source, out.Target, out.Current = s.id, s.rewriter.Target(), s.rewriter.Current()
	out.Limit, out.LimitLayers = s.choice.Limit.Encoding, s.choice.Limit.Layers
	out.Paused = s.choice.Limit == layers.Paused && s.choice.Ideal != layers.NoEncoding
	out.Wanted = s.choice.UnlimitedEncoding(out.Current)
	out.Redundant = s.bound.Load().redundant()
	return out, s.rtt
}

// SetSpeaking sets whether the publisher is an active speaker.
func (s *Sender) SetSpeaking(speaks bool) { s.activeSpeaker.Store(speaks) }

func isAV1(mime string) bool { return strings.EqualFold(mime, "video/AV1") }
