package cascade

import (
	"slices"

	"github.com/meridian-sfu/meridian/cascade/internal/layers"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// dispatch handles one control message and reports whether it is valid. Called by readControl only.
func (l *link) dispatch(m *cascadepb.LinkMessage) bool {
	switch b := m.GetBody().(type) {
	case *cascadepb.LinkMessage_LinkClose:
		l.cancel(&closeError{reason: b.LinkClose.GetReason(), remote: true})
	case *cascadepb.LinkMessage_LinkUse:
		l.peerWants.Store(b.LinkUse.GetWanted())
		l.peer.signal()
	case *cascadepb.LinkMessage_LanesWanted:
		l.lanesAsked.Store(min(b.LanesWanted.GetLanes(), maxLanes))
	case *cascadepb.LinkMessage_Ping:
		l.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_Pong{Pong: &cascadepb.Pong{Token: b.Ping.GetToken()}}})
	case *cascadepb.LinkMessage_Pong: // readControl has noted its arrival
	case *cascadepb.LinkMessage_FlowOpen:
		return l.openFlow(b.FlowOpen)
	case *cascadepb.LinkMessage_FlowDemand:
		return l.changeFlow(b.FlowDemand)
	case *cascadepb.LinkMessage_FlowClose:
		if !l.endFlow(b.FlowClose.GetFlowId()) {
			l.unknownFlow(&l.closedOut, b.FlowClose.GetFlowId())
		}
	case *cascadepb.LinkMessage_KeyframeRequest:
		l.serveKeyframe(b.KeyframeRequest)
	case *cascadepb.LinkMessage_FlowLimit:
		l.limitFlow(b.FlowLimit.GetFlowId(), rtpstream.AllEncodings&rtpstream.EncodingSet(b.FlowLimit.GetEncodings()))
	case *cascadepb.LinkMessage_FlowAccept:
		if l.rx.Flow(b.FlowAccept.GetFlowId()) != nil {
			l.limitFlow(b.FlowAccept.GetFlowId(), rtpstream.AllEncodings) // a limit set by an earlier peer no longer applies
		}
		l.forwardAnswer(b.FlowAccept.GetFlowId(), eventAccepted, 0)
	case *cascadepb.LinkMessage_FlowRefuse:
		l.forwardAnswer(b.FlowRefuse.GetFlowId(), eventRefused, b.FlowRefuse.GetReason())
	case *cascadepb.LinkMessage_SourceEnded:
		l.forwardAnswer(b.SourceEnded.GetFlowId(), eventEnded, 0)
	case *cascadepb.LinkMessage_LinkState:
		return l.setPeerLinks(b.LinkState)
	case *cascadepb.LinkMessage_HeaderContext:
		return l.takeContext(b.HeaderContext)
	case *cascadepb.LinkMessage_ClockUpdate:
		l.setClock(b.ClockUpdate)
	case *cascadepb.LinkMessage_Hello, *cascadepb.LinkMessage_Welcome:
		return false
	default: // from a later release
		l.countInvalid(stats.DropBadControl)
	}
	return true
}

// inFlow returns the flow that this node pulls under an ID, or nil.
func (l *link) inFlow(id uint32) *inFlow {
	f, _ := l.rx.Flow(id).(*inFlow)
	return f
}

// forwardAnswer passes an answer about an incoming flow to the peer's goroutine.
func (l *link) forwardAnswer(flow uint32, kind eventKind, reason cascadepb.RefuseReason) {
	if l.rx.Flow(flow) == nil {
		l.unknownFlow(&l.closedIn, flow)
		return
	}
	l.peer.push(peerEvent{link: l, flow: flow, kind: kind, reason: reason})
}

// setClock applies a sender report of the source to its stream.
func (l *link) setClock(m *cascadepb.ClockUpdate) {
	f := l.inFlow(m.GetFlowId())
	if f == nil {
		l.unknownFlow(&l.closedIn, m.GetFlowId())
		return
	}
	if m.GetEncoding() >= rtpstream.MaxEncodings {
		l.countInvalid(stats.DropBadControl)
		return
	}
	if s := f.media.Stream(uint8(m.GetEncoding())); s != nil {
		s.SetClock(rtpstream.SenderClock{NTP: m.GetNtp(), RTPTimestamp: m.GetRtpTimestamp()})
	}
}

// takeContext stores a context that the peer proposes, so that the next packets of the flow use it. It returns false if
// no honest node would send the message.
func (l *link) takeContext(m *cascadepb.HeaderContext) bool {
	if m.GetEncoding() >= rtpstream.MaxEncodings || m.GetContext() >= wire.Contexts || m.GetOctets()>>14 != 2 || m.GetOctets()&^0xff7f != 0 {
		return false
	}
	f, _ := l.servedFlow(m.GetFlowId())
	if f == nil {
		l.unknownFlow(&l.closedOut, m.GetFlowId())
		return true
	}
	f.Contexts[m.GetEncoding()].Store(&wire.Context{
		ID: uint8(m.GetContext()), Octets: uint16(m.GetOctets()), SSRC: m.GetSsrc(), Timestamp: m.GetTimestamp(),
	})
	return true
}

// openFlow starts to send a source to the peer, or refuses with a reason. It returns false if no honest node would send
// the message.
func (l *link) openFlow(m *cascadepb.FlowOpen) bool {
	id := m.GetFlowId()
	path, ok := wire.ParsePath(m.GetPath(), l.peer.id)
	if !ok || id >= wire.MaxFlowIDs || m.GetHops() == 0 ||
		len(m.GetRoom()) > mesh.MaxQualifiedLength || len(m.GetSource()) > mesh.MaxNameLength || !wire.ValidOrigin(m) {
		return false
	}
	taken, count := l.servedFlow(id)
	if taken != nil {
		return false
	}
	room, source := mesh.RoomName(m.GetRoom()), mesh.SourceID(m.GetSource())
	reason := cascadepb.RefuseReason_REFUSE_REASON_UNSPECIFIED
	var src *rtpstream.Source
	switch {
	case count >= l.c.cfg.MaxFlows:
		reason = cascadepb.RefuseReason_REFUSE_REASON_TOO_MANY_FLOWS
	case slices.Contains(path, l.c.self):
		reason = cascadepb.RefuseReason_REFUSE_REASON_LOOP
	case m.GetHops() > maxHops:
		reason = cascadepb.RefuseReason_REFUSE_REASON_TOO_FAR
	default:
		if src = l.findSource(m, path); src == nil {
			reason = cascadepb.RefuseReason_REFUSE_REASON_UNKNOWN_SOURCE
		}
	}
	f := &outFlow{Flow: sender.Flow{ID: id}, room: room, source: source, link: l, path: path, hops: m.GetHops(), sentLimit: rtpstream.AllEncodings}
	f.encodings.Store(m.GetDemand().GetEncodings())
	f.Duplicate.Store(m.GetTwin())
	f.limit = layers.Everything
	if reason == 0 {
		reason = l.c.relay(src, f)
	}
	if reason != 0 {
		l.refuse(id, reason)
		return true
	}
	f.Audio = src.Info.Audio
	f.sub = src.Subscribe(f)
	l.addFlow(f)
	if l.ctx.Err() != nil { // endFlows may have run already
		l.endFlow(id)
		return true
	}
	l.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowAccept{FlowAccept: &cascadepb.FlowAccept{FlowId: id}}})
	f.setDemand(m.GetDemand())
	l.sourceChanged()
	return true
}

// refuse tells the peer that it does not get a flow.
func (l *link) refuse(id uint32, reason cascadepb.RefuseReason) {
	l.closedOut.Add(id, l.c.now())
	l.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowRefuse{
		FlowRefuse: &cascadepb.FlowRefuse{FlowId: id, Reason: reason},
	}})
}

// findSource returns the source that the peer asks for: one of this node, or one that this node relays.
func (l *link) findSource(m *cascadepb.FlowOpen, path []mesh.NodeID) *rtpstream.Source {
	room, source, origin := mesh.RoomName(m.GetRoom()), mesh.SourceID(m.GetSource()), mesh.NodeID(m.GetOrigin())
	if origin == "" || origin == l.c.self {
		src, ok := l.c.deps.Local(l.peer.id, room, source)
		if !ok {
			return nil
		}
		return src
	}
	if l.c.deps.Relay == nil || slices.Contains(path, origin) {
		return nil
	}
	src, ok := l.c.deps.Relay(RelayRequest{
		Peer: l.peer.id, Room: room, Origin: origin, Source: wire.ParseSource(source, m.GetSourceInfo()),
		Waits: m.GetDemand().GetEncodings() == 0,
	})
	if !ok {
		return nil
	}
	return src
}

// changeFlow applies a new demand or path. It returns false if no honest node would send the message.
func (l *link) changeFlow(m *cascadepb.FlowDemand) bool {
	path, ok := wire.ParsePath(m.GetPath(), l.peer.id)
	if !ok || m.GetHops() == 0 {
		return false
	}
	f, _ := l.servedFlow(m.GetFlowId())
	if f == nil {
		l.unknownFlow(&l.closedOut, m.GetFlowId())
		return true
	}
	f.Duplicate.Store(m.GetTwin())
	if !slices.Equal(path, f.path) || m.GetHops() != f.hops {
		l.c.mu.Lock()
		f.path, f.hops = path, m.GetHops()
		l.c.mu.Unlock()
		reason := l.c.relay(f.sub.Source(), f)
		if slices.Contains(path, l.c.self) {
			reason = cascadepb.RefuseReason_REFUSE_REASON_LOOP
		}
		if reason != 0 {
			l.endFlow(f.ID)
			l.refuse(f.ID, reason)
			return true
		}
	}
	if !f.takeDemand(m.GetDemand(), l.c.now()) {
		l.peer.stats.Drop(stats.DropHurried)
	}
	return true
}

// serveKeyframe handles a keyframe request of the peer.
func (l *link) serveKeyframe(m *cascadepb.KeyframeRequest) {
	f, _ := l.servedFlow(m.GetFlowId())
	if f == nil {
		l.unknownFlow(&l.closedOut, m.GetFlowId())
		return
	}
	if m.GetEncoding() >= rtpstream.MaxEncodings {
		l.countInvalid(stats.DropBadControl)
		return
	}
	l.peer.stats.KeyframesIn.Add(1)
	why := rtpstream.KeyframeForJoin
	if m.GetLost() {
		why = rtpstream.KeyframeForRepair
	}
	f.serveKeyframeRequest(uint8(m.GetEncoding()), why, l.c.now())
}

// endFlow ends the flow that the peer pulls under an ID, and reports whether there was one.
func (l *link) endFlow(id uint32) bool {
	f := l.removeFlow(id, l.c.now())
	if f == nil {
		return false
	}
	l.tx.EndFlow(&f.Flow)
	l.c.unrelay(f.sub.Source(), f)
	f.sub.Close()
	return true
}

func (l *link) endFlows() {
	for _, f := range l.served() {
		l.endFlow(f.ID)
	}
}

// sourceChanged makes the ticker call reportSources at once.
func (l *link) sourceChanged() {
	l.sourcesChanged.Store(true)
	l.tx.Wake()
}

// reportSources tells the peer about changes of the sources it pulls: new sender reports and ended sources. Ticker
// only.
func (l *link) reportSources() {
	for _, f := range l.served() {
		l.reportSource(f)
	}
}

// reportSource does this for one flow. It also applies a delayed demand and requests keyframes after failed repair.
func (l *link) reportSource(f *outFlow) {
	src := f.sub.Source()
	if f.ended() {
		if l.endFlow(f.ID) {
			l.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_SourceEnded{
				SourceEnded: &cascadepb.SourceEnded{FlowId: f.ID},
			}})
		}
		return
	}
	f.requestRepairKeyframes(l.c.now())
	f.takeDelayedDemand()
	for e := range uint8(src.Info.Encodings) {
		clock := src.Stream(e).Clock()
		if clock == nil || f.clocks[e].Swap(clock) == clock {
			continue
		}
		l.post(&cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_ClockUpdate{ClockUpdate: &cascadepb.ClockUpdate{
			FlowId: f.ID, Encoding: uint32(e), Ntp: clock.NTP, RtpTimestamp: clock.RTPTimestamp,
		}}})
	}
}
