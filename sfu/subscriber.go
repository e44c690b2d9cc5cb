package sfu

import (
	"fmt"
	"slices"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media"
)

// pionAnswerLead is the delay between an answer and its media for clients made of Pion (v4.2). Such a client handles
// earlier packets in two places at once, may lose the first keyframe, and may crash.
const pionAnswerLead = 200 * time.Millisecond

// subscription is a source that the client receives, or is about to receive.
type subscription struct {
	Subscribe
	sender       *media.Sender
	track        *localTrack
	transceiver  *webrtc.RTPTransceiver // nil until there is an m-line
	rtp          *webrtc.RTPSender
	boundAt      time.Duration
	repeatAt     time.Duration // when a pause is reported again; 0 is never
	resumed      bool          // the client had the source from another node, and its picture was not refreshed yet
	paused       bool          // as last reported to the client
	reported     bool          // a SendingHandler was told that the source is sent
	codecRefused bool          // the Handler was told that the client does not support the codec
}

// subscribe begins to send a source as soon as it has an m-line.
func (e *Endpoint) subscribe(s Subscribe) {
	if !e.cfg.CanSubscribe && !e.cfg.Ringing || s.Media == nil {
		return
	}
	before := e.subscription(s.Source.ID)
	if before != nil && before.continuesWith(s) {
		before.Subscribe = s
		before.sender.UseMedia(s.Media, e.sfu.now())
		return
	}
	place := slices.Index(e.subscriptions, before)
	e.unsubscribe(s.Source.ID)
	wanted := Wanted{Quality: 2}
	switch {
	case before != nil: // the same source in another codec is displayed as before
		wanted = before.sender.Wish()
	case e.cfg.AdaptiveStream && s.Source.Kind == mesh.Video:
		wanted.Quality = 0 // until the client reports its layout
	}
	e.startDownlink()
	next := &subscription{Subscribe: s, sender: e.down.NewSender(media.SenderConfig{
		Source: s.Source, Media: s.Media, CNAME: string(s.Publisher), Wanted: wanted, AdaptiveStream: e.cfg.AdaptiveStream,
		Resumed: e.sections.resumed != nil,
	})}
	next.track = newLocalTrack(next.sender, s, e.cfg.PlainAudio)
	if e.sections.resumed != nil {
		next.resumed = e.receivingArrival() == nil
		if next.track.continues = e.continued(s); next.track.continues.SSRC != 0 {
			next.sender.Prepare(next.track.continues)
		}
	}
	if before == nil || !e.cfg.OneOffer {
		place = len(e.subscriptions)
	}
	e.subscriptions = slices.Insert(e.subscriptions, place, next) // in another codec it keeps its slot, though others may wait for one
	e.offers.dirty, e.sections.dirty = true, true
}

// continuesWith reports whether s is the same source in the same format, from another node. Then the client notices no change.
func (s *subscription) continuesWith(o Subscribe) bool {
	a, b := &s.Source, &o.Source
	same := a.FMTP == b.FMTP || a.Kind == mesh.Audio // decoders of Opus need no parameters
	for _, uri := range forwardedExtensions {
		same = same && media.ExtensionID(a.Extensions, uri) == media.ExtensionID(b.Extensions, uri)
	}
	x, y := s.Media.Info, o.Media.Info
	return same && s.Publisher == o.Publisher && s.Media != o.Media &&
		x.MIMEType == y.MIMEType && x.ClockRate == y.ClockRate && x.Encodings == y.Encodings && x.RED == y.RED
}

// unsubscribe stops sending a source. Its m-line becomes inactive, and can be reused once the client has seen that.
func (e *Endpoint) unsubscribe(id mesh.SourceID) {
	i := slices.IndexFunc(e.subscriptions, func(s *subscription) bool { return s.Source.ID == id })
	if i < 0 {
		return
	}
	s := e.subscriptions[i]
	e.subscriptions = slices.Delete(e.subscriptions, i, i+1)
	s.sender.Close()
	if e.cfg.OneOffer {
		e.freeSlot(s)
		return
	}
	if s.transceiver == nil {
		return
	}
	if err := e.sub.pc.RemoveTrack(s.rtp); err != nil {
		e.log.Debug("m-line not given back", "source", string(id), "err", err)
		return
	}
	e.offers.released = append(e.offers.released, s.transceiver)
	e.offers.dirty, e.sections.dirty = true, true
}

func (e *Endpoint) setWanted(id mesh.SourceID, w Wanted) {
	if s := e.subscription(id); s != nil {
		s.sender.Want(w, e.sfu.now())
	}
}

func (e *Endpoint) subscription(id mesh.SourceID) *subscription {
	for _, s := range e.subscriptions {
		if s.Source.ID == id {
			return s
		}
	}
	return nil
}

// bind assigns a free transceiver to a subscription.
func (e *Endpoint) bind(s *subscription, t *webrtc.RTPTransceiver) error {
	// A new sender uses the payload types and extension IDs of the node's offers. Where the client offers, its own apply.
	if r := t.Receiver(); r != nil {
		s.track.agreed = r.GetParameters
	}
	rtp, err := e.sub.api.NewRTPSender(s.track, e.sub.dtls)
	if err != nil {
		return fmt.Errorf("sfu: new sender: %w", err)
	}
	if err := t.SetSender(rtp, s.track); err != nil {
		return fmt.Errorf("sfu: use transceiver again: %w", err)
	}
	e.setTransceiver(s, t)
	return nil
}

// setTransceiver records the m-line of a subscription.
func (e *Endpoint) setTransceiver(s *subscription, t *webrtc.RTPTransceiver) {
	s.transceiver, s.rtp, s.boundAt = t, t.Sender(), e.sfu.now()
}

// activateSenders begins to send all negotiated subscriptions, if the connection is up and the client may get them.
func (e *Endpoint) activateSenders() {
	if !e.cfg.CanSubscribe || e.sub == nil || e.sub.writer == nil || e.sub.pc.ConnectionState() != webrtc.PeerConnectionStateConnected {
		return
	}
	wait := time.Duration(0)
	for _, s := range e.subscriptions {
		if s.transceiver == nil {
			continue
		}
		if e.cfg.Pion && e.cfg.SinglePC {
			if early := s.boundAt + pionAnswerLead - e.sfu.now(); early > 0 {
				wait = max(wait, early)
				continue
			}
		}
		if s.track.unreadable.Load() && !s.codecRefused {
			s.codecRefused = true
			e.h.CodecRefused(s.Source.ID)
		}
		if !s.sender.UseWriter(e.sub.writer) {
			e.log.Warn("stream not sent: its SSRC was used before", "source", string(s.Source.ID))
			continue
		}
		s.sender.Activate(e.sfu.now())
		if h, ok := e.h.(SendingHandler); ok && !s.reported && !s.codecRefused && s.sender.Active() {
			s.reported = true
			h.Sending(s.Source.ID)
		}
		if s.resumed {
			s.resumed = false
			for _, after := range refreshResumed {
				time.AfterFunc(after, s.sender.RefreshPicture)
			}
		}
	}
	if wait > 0 {
		time.AfterFunc(wait, func() { e.post(e.activateSenders) })
	}
}

// midToTrack returns the source of every m-line on which the node sends.
func (e *Endpoint) midToTrack() map[string]string {
	out := map[string]string{}
	for _, s := range e.subscriptions {
		if s.transceiver != nil && s.transceiver.Mid() != "" {
			out[s.transceiver.Mid()] = string(s.Source.ID)
		}
	}
	return out
}

// stereoSections returns the MIDs of the m-lines on which the node sends stereo.
func (e *Endpoint) stereoSections() map[string]bool {
	if e.cfg.OneOffer {
		return e.slotSections()
	}
	out := map[string]bool{}
	for _, s := range e.subscriptions {
		if s.transceiver != nil && s.Source.Stereo {
			out[s.transceiver.Mid()] = true
		}
	}
	return out
}

func kindOf(k webrtc.RTPCodecType) mesh.MediaKind {
	if k == webrtc.RTPCodecTypeAudio {
		return mesh.Audio
	}
	return mesh.Video
}

// audioSendSections returns the MIDs of the m-lines on which the node sends audio.
func (e *Endpoint) audioSendSections() map[string]bool {
	if e.cfg.OneOffer {
		return e.slotSections()
	}
	out := map[string]bool{}
	for _, s := range e.subscriptions {
		if s.transceiver != nil && s.Source.Kind == mesh.Audio {
			out[s.transceiver.Mid()] = true
		}
	}
	return out
}
