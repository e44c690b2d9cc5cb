package media

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/sdp/v3"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/loss"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// Bounds on the state of one client.
const (
	maxInStreams = 4 * rtpstream.MaxEncodings * mesh.MaxSourcesPerMember // SSRCs: the streams of each source, their RTX streams, and as many earlier ones
)

// Uplink receives the RTP and RTCP (rtcp.go) of one connection, which Pion never sees. The goroutine that reads
// the socket decrypts each packet, finds its source, and writes it to the source's stream.
//
//	packet ─▶ index, replay ─▶ decrypted into a Packet ──▶ source by SSRC, MID, RID ─┬▶ receiver ▶ Stream
//	                                                                                 └ RTX packets are restored first
//
// feedback.go creates the feedback to the client. uplink is safe for concurrent use.
type Uplink struct {
	forwarder   *Forwarder
	workingSets *prefetch.Table                 // see ListWorkingSets; may be nil
	down        *Downlink                       // of the same client
	rtpOpener   atomic.Pointer[srtp.Opener]     // nil before the handshake has ended
	rtcpOpener  atomic.Pointer[srtp.RTCPOpener] // the same
	out         atomic.Pointer[Writer]          // sends the feedback to the client; nil until the connection is up
	reports     atomic.Uint64                   // number of RTCP packets received
	feedbackAt  atomic.Int64                    // see nextFeedback; written with mu held

	// mu is held while a packet is written to its stream and passed to the stream's sinks, because the client may
	// change sockets and a stream has a single writer. Sinks must not call into uplink.
	mu            sync.Mutex
	receivedBytes atomic.Uint64           // see Traffic; written with mu held
	scratch       srtp.Scratch            // guarded by mu
	streams       []*inStream             // guarded by mu
	latest        *inStream               // guarded by mu; of the latest packet, as packets arrive in bursts
	receivers     []*Receiver             // guarded by mu
	declared      map[uint32]DeclaredSSRC // guarded by mu; in the latest offer
	repairedTypes [128]uint8              // guarded by mu; RTX payload type → original payload type; 0 is none
	ids           struct {                // guarded by mu; IDs of header extensions, 0 if not negotiated
		mid, rid, repair, twcc, sendTime uint8
	}
	feedback    feedback      // guarded by mu
	registered  bool          // guarded by mu; worker knows that there is feedback to send
	audioNACKAt time.Duration // guarded by mu; when the worker was last asked to send a NACK for audio at once
	closed      bool          // guarded by mu

	gaps    loss.Gaps // guarded by mu; over all streams
	watched bool      // guarded by mu; the worker checks for overdue packets, see noteGap

	policer policer // guarded by mu

	consent *transport.Conn // see RenewConsent; may be nil
}

// inStream is one SSRC of the client.
type inStream struct {
	ssrc         uint32
	replayWindow srtp.Window
	index        uint64        // of the latest packet to arrive
	lastAt       time.Duration // when that arrived
	packets      uint32        // counts those that arrived; see listStream

	mid, rid       string // from the packets or the offer
	repair         bool   // it is an RTX stream
	droppedBefore  bool   // packets were dropped before there was a receiver
	sequenceOffset uint16 // added to the client's sequence numbers, see restart

	receiver *Receiver // nil until it is known
	encoding uint8
	stream   *rtpstream.Stream

	losses                loss.List
	timing                loss.Timing
	earlyNACKsPausedUntil time.Duration     // no early NACKs until then
	uselessEarlyNACKs     uint8             // early NACKs in a row for packets that were merely late
	audioNACKsPausedUntil time.Duration     // no NACKs for audio until then
	responsiveUntil       time.Duration     // after a retransmission of audio that came in time
	lateResponses         uint8             // responses to NACKs in a row that were too late
	reordered             []reorderedPacket // audio packets behind a missing one
	reception             reception
}

// NewUplink returns the uplink of one connection of the client.
func (g *Downlink) NewUplink() *Uplink {
	in := &Uplink{forwarder: g.forwarder, down: g, feedback: feedback{ssrc: rand.Uint32()}}
	changeList(&g.mu, &g.uplinks, in, true)
	return in
}

// ReportCount returns the number of RTCP packets received.
func (in *Uplink) ReportCount() uint64 { return in.reports.Load() }

// SetKeys sets the keys with which the client encrypts. Until then its packets are dropped.
func (in *Uplink) SetKeys(rtp, rtcp srtp.Key) {
	in.rtcpOpener.Store(srtp.NewRTCPOpener(rtcp, maxRTCPSenders))
	in.rtpOpener.Store(srtp.NewOpener(rtp))
}

// Receive handles a packet from the network. It returns false if the packet is for Pion: STUN or DTLS (RFC 7983 §7). RTCP
// is told from RTP by its type (RFC 5761 §4), and decrypted in place.
func (in *Uplink) Receive(sealed []byte, now time.Duration) bool {
	return in.receive(sealed, now, uint64(len(sealed)))
}

// ReceiveCopy is Receive for a packet that the client has sent to another node. It is part of that node's Traffic.
func (in *Uplink) ReceiveCopy(sealed []byte, now time.Duration) { in.receive(sealed, now, 0) }

func (in *Uplink) receive(sealed []byte, now time.Duration, traffic uint64) bool {
	switch {
	case len(sealed) < 2 || sealed[0]>>6 != 2:
		return false
	case sealed[1] >= 192 && sealed[1] <= 223:
		in.takeRTCP(sealed, now)
	default:
		in.takeRTP(sealed, now, traffic)
	}
	return true
}

// add registers the receiver of a source.
func (in *Uplink) add(r *Receiver) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return
	}
	in.receivers = append(in.receivers, r)
	r.block(in.policer.blocked)
	if !in.registered {
		in.registered = true
		in.down.worker.addUplink(in)
	}
}

// remove removes a receiver. No packet reaches it afterwards.
func (in *Uplink) remove(r *Receiver) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.receivers = slices.DeleteFunc(in.receivers, func(o *Receiver) bool { return o == r })
	r.releaseUnranked()
	for _, s := range in.streams {
		if s.receiver == r { // the replay window remains
			s.releaseReordered()
			s.receiver, s.stream, s.losses, s.timing, s.reception = nil, nil, loss.List{}, loss.Timing{}, reception{}
		}
	}
}

// DeclaredSSRC is a stream that a description of the client declares by its SSRC (RFC 5576).
type DeclaredSSRC struct {
	SSRC   uint32
	MID    string
	Repair bool // it is an RTX stream
}

// Negotiated updates the SSRCs that the client declared, the payload types of RTX with those of the originals, and the
// header extensions. In a bundle, these mean the same on all m-lines.
func (in *Uplink) Negotiated(declared []DeclaredSSRC, repairs map[uint8]uint8, extensions []mesh.HeaderExtension) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.declared = make(map[uint32]DeclaredSSRC, len(declared))
	for _, d := range declared {
		in.declared[d.SSRC] = d
	}
	for from, to := range repairs {
		in.repairedTypes[from&0x7f] = to
	}
	for _, x := range extensions {
		switch x.URI {
		case sdp.SDESMidURI:
			in.ids.mid = x.ID
		case sdp.SDESRTPStreamIDURI:
			in.ids.rid = x.ID
		case sdp.SDESRepairRTPStreamIDURI:
			in.ids.repair = x.ID
		case sdp.TransportCCURI:
			in.ids.twcc = x.ID
		case sdp.ABSSendTimeURI:
			in.ids.sendTime = x.ID
		}
	}
}

// takeRTP is accept for RTP. What comes before the handshake has ended is dropped.
func (in *Uplink) takeRTP(sealed []byte, now time.Duration, traffic uint64) {
	o := in.rtpOpener.Load()
	if o == nil {
		in.forwarder.metrics.drops[dropUnwanted].Inc()
		return
	}
	p := in.forwarder.pool.GetFor(len(sealed))
	in.mu.Lock()
	if s := in.open(o, p, sealed, now); s != nil {
		in.receivedBytes.Add(traffic)
		in.down.bandwidth.heardAt.Store(int64(now))
		in.forward(s, p, now)
		in.listStream(s)
	}
	in.mu.Unlock()
	p.Release()
}

// open decrypts a packet into p and returns its stream, or nil if the packet must be dropped. Only an authentic packet
// creates a new stream.
func (in *Uplink) open(o *srtp.Opener, p *rtpstream.Packet, sealed []byte, now time.Duration) *inStream {
	drops := in.forwarder.metrics.drops
	head, ok := o.HeaderBytes(sealed)
	if !ok || len(sealed) > rtpstream.MaxPacketBytes+o.TagBytes {
		drops[dropMalformed].Inc()
		return nil
	}
	ssrc, sequenceNumber := binary.BigEndian.Uint32(sealed[8:]), binary.BigEndian.Uint16(sealed[2:])
	s := in.stream(ssrc)
	var index uint64
	restarts := false
	if s != nil {
		if s.stream != nil {
			s.stream.Prefetch()
		}
		index = s.replayWindow.Guess(sequenceNumber)
		restarts = s.replayWindow.Precedes(index)
		if s.replayWindow.Has(index) && !restarts {
			drops[dropReplayed].Inc()
			return nil
		}
	} else {
		index = uint64(sequenceNumber)
	}
	size, ok := o.Open(p.Buffer(), sealed, head, &in.scratch, index)
	if !ok && (s == nil || now-s.lastAt > time.Second) {
		// The sequence number may have wrapped in packets that never arrived.
		index += 1 << 16
		restarts = false
		size, ok = o.Open(p.Buffer(), sealed, head, &in.scratch, index)
	}
	switch {
	case !ok:
		drops[dropForged].Inc()
		return nil
	case p.Parse(size) != nil:
		drops[dropMalformed].Inc()
		return nil
	case s == nil:
		if s = in.addStream(ssrc, now); s == nil {
			drops[dropUnwanted].Inc()
			return nil
		}
	}
	if restarts {
		s.restart(index)
	}
	s.replayWindow.Take(index)
	s.index, s.lastAt = index, now
	return s
}

// restart continues a stream whose client restarted its sequence numbers, as clients of server-sdk-go do when they
// publish again. Subscribers see continuous numbers: otherwise the new packets would look very late.
func (s *inStream) restart(index uint64) {
	s.sequenceOffset += uint16(s.replayWindow.Restart(index) - index)
	s.releaseReordered()
	s.losses, s.timing, s.reception = loss.List{}, loss.Timing{}, reception{}
}

// stream returns the stream with an SSRC, or nil.
func (in *Uplink) stream(ssrc uint32) *inStream {
	if in.latest != nil && in.latest.ssrc == ssrc {
		return in.latest
	}
	for _, s := range in.streams {
		if s.ssrc == ssrc {
			in.latest = s
			return s
		}
	}
	return nil
}

// addStream adds a stream. If there are too many, it replaces the one without a receiver that has been silent longest,
// whose replay window is lost without harm. It returns nil if all have a receiver.
func (in *Uplink) addStream(ssrc uint32, now time.Duration) *inStream {
	s := &inStream{ssrc: ssrc, lastAt: now}
	if len(in.streams) < maxInStreams {
		in.streams = append(in.streams, s)
		return s
	}
	oldest := -1
	for i, o := range in.streams {
		if o.stream == nil && (oldest < 0 || o.lastAt < in.streams[oldest].lastAt) {
			oldest = i
		}
	}
	if oldest < 0 {
		return nil
	}
	in.streams[oldest], in.latest = s, nil
	return s
}

// forward passes a decrypted packet to its receiver.
func (in *Uplink) forward(s *inStream, p *rtpstream.Packet, now time.Duration) {
	in.noteArrival(s.ssrc, p, now)
	if s.stream == nil && !in.findReceiver(s, p) {
		s.droppedBefore = true
		if s.ssrc != 0 { // SSRC 0 is used for bandwidth probes
			in.forwarder.metrics.drops[dropUnwanted].Inc()
		}
		return
	}
	if !s.repair {
		if l := &s.losses; l.Begun && s.index > l.Newest+1 {
			in.noteGap(now)
		}
		audio := s.receiver.Source.Kind == mesh.Audio
		s.timing.Received(s.index, p.Timestamp, audio || p.Marker, s.receiver.Source.ClockRate, now)
		var again, late bool
		if !audio {
			again = s.takeVideo(now)
		} else {
			again, late = in.takeAudio(s, p, now)
		}
		if !again { // a retransmitted packet counts as lost, so that the client protects its media
			s.reception.received(s.index)
		}
		if late {
			in.forwarder.metrics.drops[dropNACKLate].Inc()
			return
		}
		p.Renumber(s.sequenceOffset)
		if audio {
			s.deliverInOrder(p, now)
			return
		}
	} else if !in.restoreRetransmission(s, p, now) {
		return
	}
	s.receiver.take(p, s.stream, now)
}

func (in *Uplink) extension(p *rtpstream.Packet, id uint8) []byte {
	if id == 0 {
		return nil
	}
	return p.Extension(id)
}

// findReceiver finds the receiver of a stream by its SSRC, MID and RID (RFC 8843 §9.2, RFC 8852). It returns false if
// there is none.
func (in *Uplink) findReceiver(s *inStream, p *rtpstream.Packet) bool {
	if d, ok := in.declared[s.ssrc]; ok && s.mid == "" {
		s.mid, s.repair = d.MID, d.Repair
	}
	if s.mid == "" {
		s.mid, s.rid = in.encodingOf(s.ssrc)
	}
	if mid := in.extension(p, in.ids.mid); len(mid) > 0 && string(mid) != s.mid {
		s.mid = string(mid)
	}
	if rid := in.extension(p, in.ids.rid); len(rid) > 0 && string(rid) != s.rid {
		s.rid = string(rid)
	}
	if rid := in.extension(p, in.ids.repair); len(rid) > 0 && string(rid) != s.rid {
		s.rid = string(rid)
	}
	s.repair = s.repair || in.repairedTypes[p.PayloadType] != 0
	i := slices.IndexFunc(in.receivers, func(r *Receiver) bool { return r.Source.MID == s.mid })
	if i < 0 {
		return false
	}
	r, encoding := in.receivers[i], 0
	if len(r.rids) > 0 {
		encoding = slices.Index(r.rids, s.rid)
	}
	if encoding < 0 || !s.repair && !r.claimSSRC(encoding, s.ssrc) {
		return false
	}
	s.receiver, s.encoding, s.stream = r, uint8(encoding), r.Media.Stream(uint8(encoding))
	if s.droppedBefore && !s.repair {
		s.droppedBefore = false
		r.RequestKeyframe(s.encoding, rtpstream.KeyframeForJoin) // the first keyframe may be among the dropped packets
	}
	return true
}

// encodingOf returns the MID and RID of a stream whose SSRC is known from the node that the client has come from. Browsers leave both out of
// their packets once a report has confirmed the stream (libwebrtc, RTPSender::OnReceivedAckOnSsrc), and offers do not name the SSRCs of simulcast.
func (in *Uplink) encodingOf(ssrc uint32) (mid, rid string) {
	for _, r := range in.receivers {
		for _, e := range r.Source.Encodings {
			if e.SSRC == ssrc && ssrc != 0 {
				return r.Source.MID, e.RID
			}
		}
	}
	return "", ""
}

// restoreRetransmission turns an RTX packet into the original packet (RFC 4588 §4). It returns false if there is none
// inside: clients probe for bandwidth with empty ones.
func (in *Uplink) restoreRetransmission(s *inStream, p *rtpstream.Packet, now time.Duration) bool {
	original := in.stream(s.receiver.ssrc[s.encoding].Load())
	payloadType := in.repairedTypes[p.PayloadType]
	if len(p.Payload()) <= 2 || original == nil || payloadType == 0 {
		return false
	}
	if p.Restore(original.ssrc, payloadType) != nil {
		return false
	}
	index := original.replayWindow.Guess(p.SequenceNumber)
	isNewest := index > original.losses.Newest
	in.expectFeedback() // the packet may reveal a gap
	asked := original.losses.Received(index, now, loss.NACKDelay)
	if isNewest {
		asked = original.answersEarly(index, true, now)
	}
	if asked > 0 {
		s.receiver.noteNACKResponse(asked)
	}
	original.timing.Restored(index, p.Timestamp, p.Marker, s.receiver.Source.ClockRate, now)
	p.Renumber(original.sequenceOffset)
	return true
}

// noteSenderReport handles a sender report (RFC 3550 §6.4.1) for one of the client's streams.
func (in *Uplink) noteSenderReport(sr *rtcp.SenderReport) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if s := in.stream(sr.SSRC); s != nil && s.stream != nil {
		if !s.receiver.awaitsRank(s.encoding) {
			s.stream.SetClock(rtpstream.SenderClock{NTP: sr.NTPTime, RTPTimestamp: sr.RTPTime})
		}
		s.reception.report, s.reception.reportAt = uint32(sr.NTPTime>>16), in.forwarder.Now()
	}
}

// Close closes the uplink. No packet reaches a receiver afterwards.
func (in *Uplink) Close() {
	in.mu.Lock()
	in.closed = true
	for _, s := range in.streams {
		s.releaseReordered()
	}
	for _, r := range in.receivers {
		r.releaseUnranked()
	}
	in.receivers, in.streams, in.latest = nil, nil, nil
	in.mu.Unlock()
	in.down.worker.removeUplink(in)
}
