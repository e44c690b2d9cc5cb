package sfu

import (
	"fmt"
	"slices"
	"time"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/sfu/description"
)

// offerState is the state of the node's offers on the subscriber connection. At most one is in flight.
type offerState struct {
	dirty    bool // subscriptions have changed since the latest offer
	inFlight bool
	restart  bool   // the next offer restarts ICE
	id       uint32 // of the latest offer
	latest   Description

	former    formerOffer
	bundleMID string // of the first m-line of a former offer: libwebrtc takes candidates for no other, and Pion names the first of its own

	extensions description.Extensions // nil before the first offer

	released  []*webrtc.RTPTransceiver // of ended subscriptions; still active in the client's view
	releasing []*webrtc.RTPTransceiver // inactive in the offer in flight
	free      []freeSection            // inactive in the client's view
}

// freeSection is an m-line that may be reused.
type freeSection struct {
	*webrtc.RTPTransceiver
	since time.Duration
}

// offer sends an offer if subscriptions have changed. If one is in flight, the next one follows its answer.
func (e *Endpoint) offer() {
	o := &e.offers
	if !o.dirty || o.inFlight || e.sub == nil || o.former.sections != nil && !o.former.complete || e.clientStartsICE() {
		return
	}
	o.dirty = false
	resumes := o.former.sections != nil
	switch err := e.sendOffer(); {
	case err != nil && resumes:
		e.failResume(err)
	case err != nil:
		e.sfu.metrics.negotiationsFailed.Inc()
		e.h.NegotiationFailed(Subscriber, err)
	}
}

// clientStartsICE reports whether a client with Pion has answered an offer, but has no path yet. Pion starts ICE some time after its answer, and until
// then takes another offer for an ICE restart, after which it never connects (haveRemoteCredentialsChange in its icetransport.go). The next offer
// follows the choice of a path, during the DTLS handshake.
func (e *Endpoint) clientStartsICE() bool {
	return e.cfg.Pion && e.offers.id > 0 && !e.offers.restart && e.sub.pair == nil && e.sub.writer == nil
}

func (e *Endpoint) sendOffer() error {
	o := &e.offers
	assign := e.assignSections
	if o.former.sections != nil {
		assign = e.repeatSections
	}
	err := assign()
	former := o.former.sections
	if o.former, e.sections.resumed = (formerOffer{}), nil; err != nil {
		return err
	}
	offer, err := e.sub.pc.CreateOffer(&webrtc.OfferOptions{ICERestart: o.restart})
	if err != nil {
		return fmt.Errorf("sfu: offer: %w", err)
	}
	if err := e.sub.pc.SetLocalDescription(offer); err != nil {
		return fmt.Errorf("sfu: offer: %w", err)
	}
	var parsed sdp.SessionDescription
	if err := parsed.UnmarshalString(offer.SDP); err != nil {
		return fmt.Errorf("sfu: own offer: %w", err)
	}
	if former != nil {
		if err := description.Arrange(&parsed, former); err != nil {
			return err
		}
	}
	if o.extensions == nil {
		o.extensions = description.Extensions{}
	}
	o.extensions.Restore(&parsed)
	if a := e.sub.arrival; a != nil {
		description.Continue(&parsed, a.Fingerprint, e.continuedSSRCs())
	}
	text, err := description.Outgoing{KeepSendonly: e.cfg.Pion, Stereo: e.stereoSections(), AudioNACK: e.audioSendSections()}.Apply(&parsed)
	if err != nil {
		return err
	}
	if o.restart { // an ICE restart discards them in Pion
		e.sub.remoteCandidates.known = nil
	}
	o.restart, o.inFlight = false, true
	o.releasing, o.released = append(o.releasing, o.released...), nil
	o.id++
	o.latest = Description{Type: "offer", SDP: text, ID: o.id, MidToTrack: e.midToTrack()}
	e.h.SendDescription(Subscriber, o.latest)
	return nil
}

// assignSections gives an m-line to each subscription that has none.
func (e *Endpoint) assignSections() error {
	for _, s := range e.subscriptions {
		if s.transceiver != nil {
			continue
		}
		if err := e.assignSection(s); err != nil {
			return err
		}
	}
	return nil
}

// assignSection gives a subscription a free m-line, or else a new one.
func (e *Endpoint) assignSection(s *subscription) error {
	o := &e.offers
	rested := e.sfu.now() - e.sfu.cfg.SectionRest
	i := slices.IndexFunc(o.free, func(f freeSection) bool { return kindOf(f.Kind()) == s.Source.Kind && f.since <= rested })
	if i >= 0 {
		t := o.free[i].RTPTransceiver
		o.free = slices.Delete(o.free, i, i+1)
		return e.bind(s, t)
	}
	t, err := e.sub.pc.AddTransceiverFromTrack(s.track, webrtc.RTPTransceiverInit{
		Direction: webrtc.RTPTransceiverDirectionSendonly,
	})
	if err != nil {
		return fmt.Errorf("sfu: add transceiver: %w", err)
	}
	e.setTransceiver(s, t)
	return nil
}

// handleAnswer handles the answer to the node's offer. It ignores an answer to an older offer.
func (e *Endpoint) handleAnswer(d Description) {
	o := &e.offers
	if !o.inFlight || d.ID != 0 && d.ID != o.id {
		return
	}
	err := e.acceptAnswer(d)
	if e.sub.pc.SignalingState() == webrtc.SignalingStateStable {
		o.inFlight = false
		for _, t := range o.releasing {
			o.free = append(o.free, freeSection{t, e.sfu.now()})
		}
		o.releasing = nil
	}
	if err != nil {
		e.sfu.metrics.negotiationsFailed.Inc()
		e.h.NegotiationFailed(Subscriber, err)
		return
	}
	e.sfu.metrics.negotiations.Inc()
	e.checkPending(e.sub)
	e.activateSenders()
}

func (e *Endpoint) acceptAnswer(d Description) error {
	answer, err := description.Parse(d.SDP)
	if err != nil {
		return err
	}
	if d.Type != "answer" {
		return fmt.Errorf("%w: type %q in place of an answer", description.ErrInvalid, d.Type)
	}
	// Pion would start some transceivers before it noticed that another one is missing.
	for _, s := range answer.Sections {
		if s.Kind() != 0 && e.transceiver(s.MID) == nil {
			return fmt.Errorf("%w: answer with MID %q, which was not offered", description.ErrInvalid, s.MID)
		}
	}
	if err := e.sub.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer.Text}); err != nil {
		return fmt.Errorf("sfu: answer: %w", err)
	}
	e.checkDescribed(e.sub, answer)
	return nil
}

// restartICE restarts ICE on the subscriber connection. An offer in flight is sent again first, as a client that
// reconnects may not have received it. The restart follows its answer.
func (e *Endpoint) restartICE() {
	if e.cfg.SinglePC || e.sub == nil {
		return
	}
	e.doubtedPath = pathDoubt{}
	o := &e.offers
	if o.former.sections != nil { // the first offer has new credentials anyway
		o.former.complete = true
		return
	}
	o.restart, o.dirty = true, true
	if o.inFlight {
		e.h.SendDescription(Subscriber, o.latest)
	}
}
