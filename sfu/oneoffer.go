package sfu

import (
	"slices"
	"strings"

	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/media"
)

// This file serves clients that make one offer and cannot be asked for another (EndpointConfig.OneOffer):
//
//   - The answer waits for the node's candidates and contains them.
//   - Each m-line on which the client receives is a slot. The node answers as its sender from the start, and sends one source after the
//     other on it, all under the SSRC in the answer. A source that finds no free slot waits for one.

// slot is an m-line on which a client with a single offer receives. It implements webrtc.TrackLocal to learn what was negotiated.
type slot struct {
	transceiver *webrtc.RTPTransceiver
	agreed      webrtc.TrackLocalContext // nil until the answer is set
	latest      *media.Sender            // of the source that has the slot or had it last; nil before the first
	taken       bool
}

var _ webrtc.TrackLocal = (*slot)(nil)

// Bind implements webrtc.TrackLocal. Pion calls it while the endpoint's loop sets the answer.
func (s *slot) Bind(ctx webrtc.TrackLocalContext) (webrtc.RTPCodecParameters, error) {
	s.agreed = agreedContext{ctx, s.transceiver.Receiver().GetParameters()}
	if codecs := s.agreed.CodecParameters(); len(codecs) > 0 {
		return codecs[0], nil
	}
	return webrtc.RTPCodecParameters{}, nil
}

// Unbind implements webrtc.TrackLocal.
func (s *slot) Unbind(webrtc.TrackLocalContext) error { return nil }

// ID returns the track ID in the SDP.
func (s *slot) ID() string { return s.transceiver.Kind().String() + "-" + s.transceiver.Mid() }

// RID returns "": outgoing streams have no simulcast.
func (s *slot) RID() string { return "" }

// StreamID returns the same stream for all slots, so that a player shows them together.
func (s *slot) StreamID() string { return "room" }

// Kind returns audio or video.
func (s *slot) Kind() webrtc.RTPCodecType { return s.transceiver.Kind() }

// OfferedMedia is an m-line of audio or video in a client's offer.
type OfferedMedia struct {
	Kind      mesh.MediaKind
	Direction string // "sendonly", "recvonly", "sendrecv" or "inactive"
	Codec     string // MIME type of the first format that the node supports; empty without one
	Track     string // the client's name of the track; unique in the offer
}

// ReadOffer returns the m-lines of an offer. It returns an error if the offer is invalid.
func ReadOffer(text string) ([]OfferedMedia, error) {
	offer, err := description.Parse(text)
	if err != nil {
		return nil, err
	}
	var out []OfferedMedia
	for _, s := range offer.Sections {
		if s.Kind() == 0 || s.Rejected {
			continue
		}
		m := OfferedMedia{Kind: s.Kind(), Direction: s.Direction, Codec: s.Codec, Track: s.Track}
		if m.Track == "" || slices.ContainsFunc(out, func(o OfferedMedia) bool { return o.Track == m.Track }) {
			m.Track = "mid:" + s.MID
		}
		out = append(out, m)
	}
	return out, nil
}

// openSlots makes slots of the m-lines on which the client receives.
func (e *Endpoint) openSlots(sections []description.Section) error {
	for _, s := range sections {
		t := e.transceiver(s.MID)
		if s.Kind() == 0 || s.Rejected || !s.Receives() || t == nil || t.Sender() != nil {
			continue
		}
		x := &slot{transceiver: t}
		rtp, err := e.sub.api.NewRTPSender(x, e.sub.dtls)
		if err != nil {
			return err
		}
		if err := t.SetSender(rtp, x); err != nil {
			return err
		}
		e.sections.slots = append(e.sections.slots, x)
	}
	return nil
}

// fillSlots gives free slots to waiting subscriptions, the oldest first.
func (e *Endpoint) fillSlots() {
	filled := false
	for _, s := range e.subscriptions {
		if s.transceiver != nil || s.codecRefused {
			continue
		}
		i := slices.IndexFunc(e.sections.slots, func(x *slot) bool {
			return !x.taken && x.agreed != nil && kindOf(x.Kind()) == s.Source.Kind
		})
		if i < 0 {
			continue
		}
		x := e.sections.slots[i]
		_, _ = s.track.Bind(x.agreed) // never returns an error
		if s.track.unreadable.Load() {
			s.codecRefused = true
			e.h.CodecRefused(s.Source.ID)
			continue
		}
		if x.latest != nil {
			s.sender.Follow(x.latest)
		}
		x.taken, x.latest, s.transceiver, filled = true, s.sender, x.transceiver, true
	}
	if filled {
		e.activateSenders()
	}
}

// freeSlot makes the slot of an ended subscription available to others.
func (e *Endpoint) freeSlot(s *subscription) {
	for _, x := range e.sections.slots {
		if x.latest == s.sender {
			x.taken = false
		}
	}
}

// slotSections returns the MIDs of the slots for audio.
func (e *Endpoint) slotSections() map[string]bool {
	out := map[string]bool{}
	for _, x := range e.sections.slots {
		if kindOf(x.Kind()) == mesh.Audio {
			out[x.transceiver.Mid()] = true
		}
	}
	return out
}

// sendAnswer sends an answer to the client, or keeps it until the node's candidates are known.
func (e *Endpoint) sendAnswer(d Description) {
	if e.cfg.OneOffer {
		e.sections.unsent = &d
		return
	}
	e.h.SendDescription(Publisher, d)
}

// completeAnswer sends the answer that waited for the node's candidates. They belong to the first m-line, whose transport all others share
// (RFC 8843 §7.3.2).
func (e *Endpoint) completeAnswer(list []webrtc.ICECandidateInit) {
	d := e.sections.unsent
	if d == nil {
		return
	}
	e.sections.unsent = nil
	var lines strings.Builder
	for _, c := range list {
		lines.WriteString("a=" + c.Candidate + "\r\n")
	}
	lines.WriteString("a=end-of-candidates\r\n")
	end := len(d.SDP)
	if first := strings.Index(d.SDP, "\r\nm="); first >= 0 {
		if next := strings.Index(d.SDP[first+2:], "\r\nm="); next >= 0 {
			end = first + 2 + next + 2
		}
	}
	d.SDP = d.SDP[:end] + lines.String() + d.SDP[end:]
	e.h.SendDescription(Publisher, *d)
}
