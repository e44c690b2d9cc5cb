package sfu

import (
	"fmt"
	"time"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
)

// This file goes on with the subscriber connection that a client with two peer connections had to another node. Here the node offers, so its first
// offer has to repeat the m-lines of the other node's latest one, in their order (RFC 8829 §5.2.2). That offer waits for Endpoint.RestartICE, by when
// the endpoint has the subscriptions that belong on them. Further subscriptions get their m-lines in the next offer.

// formerOffer is the state of a subscriber connection before its first offer at this node.
type formerOffer struct {
	sections []description.Section // nil unless the client comes from another node, and after the first offer
	complete bool                  // the endpoint has the client's subscriptions
}

// readFormerOffer keeps the m-lines that the client knows.
func (e *Endpoint) readFormerOffer() error {
	if e.cfg.Resumed == nil || e.cfg.Resumed.Answer == "" {
		return nil
	}
	offer, err := description.Parse(e.cfg.Resumed.Answer)
	if err != nil {
		return fmt.Errorf("sfu: offer of the former node: %w", err)
	}
	var parsed sdp.SessionDescription
	if err := parsed.UnmarshalString(offer.Text); err != nil || len(offer.Sections) == 0 {
		return fmt.Errorf("%w: the offer of the former node has no m-lines", description.ErrInvalid)
	}
	o := &e.offers
	o.former.sections, o.bundleMID, o.extensions = offer.Sections, offer.Sections[0].MID, description.Extensions{}
	o.extensions.Restore(&parsed)
	return nil
}

// repeatSections creates the m-lines of the former offer. Each carries the source that it had, or is inactive.
func (e *Endpoint) repeatSections() error {
	o := &e.offers
	for _, section := range o.former.sections {
		if section.Kind() == 0 {
			continue
		}
		var t *webrtc.RTPTransceiver
		var err error
		sendOnly := webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly}
		if s := e.subscription(e.sections.resumed[section.MID]); s != nil && s.transceiver == nil && s.Source.Kind == section.Kind() {
			if t, err = e.sub.pc.AddTransceiverFromTrack(s.track, sendOnly); err == nil {
				e.setTransceiver(s, t)
			}
		} else {
			kind := webrtc.RTPCodecTypeVideo
			if section.Kind() == mesh.Audio {
				kind = webrtc.RTPCodecTypeAudio
			}
			if t, err = e.sub.pc.AddTransceiverFromKind(kind, sendOnly); err == nil { // Pion creates no inactive one
				err = e.sub.pc.RemoveTrack(t.Sender())
				o.released = append(o.released, t)
			}
		}
		if err == nil {
			err = t.SetMid(section.MID)
		}
		if err != nil {
			return fmt.Errorf("sfu: m-line of the former node: %w", err)
		}
	}
	o.dirty = e.unboundSubscriptions() > 0
	return nil
}

// failResume reports that the client cannot go on with its connection. It then has to connect anew, as after a handover that failed.
func (e *Endpoint) failResume(err error) {
	e.sfu.metrics.negotiationsFailed.Inc()
	if h, ok := e.h.(HandoverHandler); ok {
		h.HandoverFailed(err)
	}
}

// A client is nudged at this interval, at most so many times.
const (
	nudgeInterval = 50 * time.Millisecond
	maxNudges     = 60
)

// nudge makes the client leave the path to its former node, until its handshake has arrived here, or that node has released the connection.
func (e *Endpoint) nudge(c *connection, left int) {
	if left == 0 || c.writer != nil {
		return
	}
	if p, ok := e.currentPath(c); ok {
		p.Nudge()
	}
	time.AfterFunc(nudgeInterval, func() { e.post(func() { e.nudge(c, left-1) }) })
}
