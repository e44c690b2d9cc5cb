package sfu

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
)

// startNegotiation is called once, at the start of the loop.
func (e *Endpoint) startNegotiation() {
	e.h.StateChanged(Connecting)
	e.openSubscriber()
}

func (e *Endpoint) setPermission(publish, subscribe bool) {
	e.cfg.CanPublish, e.cfg.CanSubscribe = publish, subscribe
	if e.cfg.Ringing {
		e.activateSenders()
	}
	e.openSubscriber()
}

// openSubscriber creates the subscriber connection if the client may subscribe.
func (e *Endpoint) openSubscriber() {
	if e.cfg.SinglePC || e.cfg.OneOffer || !e.cfg.CanSubscribe || e.sub != nil {
		return
	}
	c, err := e.connect(Subscriber, e.sfu.apis.subscriber)
	if err == nil {
		e.sub = c
		if err := e.readFormerOffer(); err != nil {
			e.failResume(err)
			return
		}
		err = e.createChannels(c)
	}
	if err != nil {
		e.h.NegotiationFailed(Subscriber, err)
		return
	}
	e.offers.dirty = true
}

// negotiate starts the negotiation of changes. The loop calls it when no command is waiting.
func (e *Endpoint) negotiate() {
	if e.cfg.OneOffer {
		e.fillSlots()
		return
	}
	if e.cfg.SinglePC {
		e.askSections()
		return
	}
	e.offer()
}

// handleOffer answers an offer of the client.
func (e *Endpoint) handleOffer(d Description) {
	if err := e.answerOffer(d); err != nil {
		e.sfu.metrics.negotiationsFailed.Inc()
		e.h.NegotiationFailed(Publisher, err)
		return
	}
	e.sfu.metrics.negotiations.Inc()
}

func (e *Endpoint) answerOffer(d Description) error {
	offer, err := description.Parse(d.SDP)
	if err != nil {
		return err
	}
	if d.Type != "offer" {
		return fmt.Errorf("%w: type %q in place of an offer", description.ErrInvalid, d.Type)
	}
	c, err := e.connectionToAnswer(offer)
	if err != nil {
		return err
	}
	if len(c.pc.GetTransceivers()) >= description.MaxTransceivers {
		e.setState(Failed) // the client must reconnect
		return fmt.Errorf("%w: there were %d m-lines on this connection", description.ErrInvalid, description.MaxTransceivers)
	}
	awaitTransport(c)
	keepPath := e.holdPath(c, offer.Text)
	if err := c.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: offer.Text}); err != nil {
		return errors.Join(fmt.Errorf("sfu: offer: %w", err), e.abandonOffer(c))
	}
	e.checkDescribed(c, offer)
	keepPath()
	switch {
	case e.cfg.OneOffer && e.cfg.SinglePC:
		if err := e.openSlots(offer.Sections); err != nil {
			return errors.Join(fmt.Errorf("sfu: answer: %w", err), e.abandonOffer(c))
		}
	case e.cfg.SinglePC:
		e.bindSections(offer.Sections)
	}
	answer, err := c.pc.CreateAnswer(nil)
	if err != nil {
		return errors.Join(fmt.Errorf("sfu: answer: %w", err), e.abandonOffer(c))
	}
	if err := c.pc.SetLocalDescription(answer); err != nil {
		return errors.Join(fmt.Errorf("sfu: answer: %w", err), e.abandonOffer(c))
	}
	e.checkPending(c)
	reply := Description{Type: "answer", ID: d.ID}
	var agreed map[string]description.Negotiated
	reply.SDP, agreed, err = e.outgoingAnswer(c, answer, offer.Sections)
	if err != nil {
		return err
	}
	if e.cfg.SinglePC {
		reply.MidToTrack = e.midToTrack()
	}
	e.sendAnswer(reply)
	e.updatePublished(offer.Sections, agreed)
	if e.cfg.SinglePC {
		e.sectionsAnswered(offer.Sections)
		e.activateSenders()
	}
	return nil
}

// awaitTransport waits until Pion has started the transport with the ICE credentials of an earlier offer, which happens
// on another goroutine. Otherwise Pion takes the next offer for an ICE restart, and the connection never comes up. The
// wait takes microseconds, and is only needed for two offers in a row.
func awaitTransport(c *connection) {
	if c.pc.CurrentRemoteDescription() == nil {
		return
	}
	for range 2000 { // a busy machine may leave that goroutine waiting for long
		if p, err := c.ice.GetRemoteParameters(); err == nil && p.UsernameFragment != "" {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// outgoingAnswer returns the answer to send, and what it agrees to.
func (e *Endpoint) outgoingAnswer(
	c *connection, answer webrtc.SessionDescription, sections []description.Section,
) (string, map[string]description.Negotiated, error) {
	var parsed sdp.SessionDescription
	if err := parsed.UnmarshalString(answer.SDP); err != nil {
		return "", nil, fmt.Errorf("sfu: own answer: %w", err)
	}
	if e.cfg.AbandonsMLines {
		description.RejectAbandoned(&parsed, sections)
	}
	refused := e.codecs.Restrict(&parsed)
	e.chooseCodecs(&parsed, sections)
	e.chooseREDs(&parsed, sections)
	negotiated := description.ReadAnswer(&parsed)
	for _, mid := range refused {
		delete(negotiated, mid)
	}
	silent := map[string]bool{}
	for _, t := range c.pc.GetTransceivers() {
		if t.Sender() == nil {
			silent[t.Mid()] = true
		}
	}
	if c.arrival != nil {
		description.Continue(&parsed, c.arrival.Fingerprint, e.continuedSSRCs())
	}
	text, err := description.Outgoing{NotSent: silent, PublishedAudio: e.sendingSources(sections, mesh.Audio), Stereo: e.stereoSections(), AudioNACK: e.audioSendSections()}.Apply(&parsed)
	return text, negotiated, err
}

// abandonOffer returns a connection to the stable state after an offer that failed half-way, as Pion has no rollback. A
// connection that has never been negotiated is replaced. Any other one answers the offer locally.
func (e *Endpoint) abandonOffer(c *connection) error {
	if c.pc.SignalingState() == webrtc.SignalingStateStable {
		return nil
	}
	if c.pc.CurrentRemoteDescription() != nil {
		answer, err := c.pc.CreateAnswer(nil)
		if err == nil {
			err = c.pc.SetLocalDescription(answer)
		}
		if err != nil {
			e.setState(Failed) // the connection can take no further offer
		}
		return err
	}
	e.pub = nil
	if e.cfg.SinglePC {
		e.sub = nil
		for _, s := range e.subscriptions {
			s.transceiver, s.rtp = nil, nil
		}
	}
	c.close(e.log)
	return nil
}

// chooseCodecs calls ChooseCodec for every m-line of an answer on which the client sends.
func (e *Endpoint) chooseCodecs(d *sdp.SessionDescription, sections []description.Section) {
	sources := e.sendingSources(sections, mesh.Video)
	maps.Copy(sources, e.sendingSources(sections, mesh.Audio))
	for _, m := range d.MediaDescriptions {
		mid, _ := m.Attribute("mid")
		i := slices.IndexFunc(sections, func(s description.Section) bool { return s.MID == mid })
		if i < 0 || sections[i].Kind() == 0 || !sections[i].Sends() {
			continue
		}
		mime := sources[mid].MIMEType
		if mime == "" {
			if mime = webrtc.MimeTypeVP8; sections[i].Kind() == mesh.Audio || e.cfg.OneOffer {
				mime = sections[i].Codec
			}
		}
		description.ChooseCodec(m, mime)
		if e.cfg.OneOffer && m.MediaName.Port.Value != 0 { // subscribers rely on the codec, and the client did not announce it
			description.KeepFirstFormat(m)
		}
	}
}

// chooseREDs calls ChooseRED for every m-line of an answer on which the client sends audio.
func (e *Endpoint) chooseREDs(d *sdp.SessionDescription, sections []description.Section) {
	sources := e.sendingSources(sections, mesh.Audio)
	for _, m := range d.MediaDescriptions {
		mid, _ := m.Attribute("mid")
		if slices.ContainsFunc(sections, func(s description.Section) bool { return s.MID == mid && s.Kind() == mesh.Audio && s.Sends() }) {
			src, known := sources[mid]
			wanted := known && description.SendsRED(src)
			if r := e.publishing.byMID[mid]; r != nil {
				wanted = r.Source.RED != 0 // subscribers know the format of a published source
			}
			description.ChooseRED(m, wanted)
			description.RemoveNoise(m)
		}
	}
}
