package sfu

import (
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/handover"
)

// This file goes on with the single peer connection that a client had to another node. Its next offer restarts ICE, and the answer has another
// DTLS fingerprint, so the client repeats the DTLS handshake (RFC 8842 §4). Its streams, m-lines and data channels remain. So each m-line has to
// carry the source that it carried before, because the client is told of no new track. Data channels are not announced again either: both
// sides know them (RFC 8832 §5). The SCTP association restarts (RFC 9260 §5.2.4).

// Resumed describes the peer connection.
type Resumed struct {
	Answer   string // SDP: the latest answer of the other node; with two peer connections its latest offer (resume_dual.go)
	Channels []Channel
	Handover *handover.Arrival // nil: the client repeats its DTLS handshake. Otherwise see move.go; the endpoint closes it

	// With two peer connections Handover is that of the publisher connection, and this is that of the other.
	SubscriberHandover *handover.Arrival
}

// Channel is an open data channel.
type Channel struct {
	Label string
	ID    uint16
}

// Fingerprint returns that of the DTLS certificate that the client knows.
func (r *Resumed) Fingerprint() string { return sdpValue(r.Answer, "fingerprint") }

// refreshResumed is when a client that resumes gets further keyframes, counted from its first packets: browsers drop what arrives before they
// have the new keys, and their own requests would count as those of a new subscriber, which are rare.
var refreshResumed = [...]time.Duration{150 * time.Millisecond, 600 * time.Millisecond}

// maxResumedChannels is more than SDKs open.
const maxResumedChannels = 8

// bindings returns the source of each m-line on which the other node sent.
func (r *Resumed) bindings() map[string]mesh.SourceID {
	if r == nil {
		return nil
	}
	out := map[string]mesh.SourceID{}
	if r.Answer == "" {
		return out
	}
	answer, err := description.Parse(r.Answer)
	if err != nil {
		return out // the client gets its sources on any m-lines, as new tracks
	}
	for _, s := range answer.Sections {
		if s.Kind() != 0 && s.Sends() && s.Track != "" {
			out[s.MID] = mesh.SourceID(s.Track)
		}
	}
	return out
}

// pathResumed is called when a connection that the client had to another node has its first path to this one.
func (e *Endpoint) pathResumed(c *connection) {
	if c.target == Subscriber {
		e.nudge(c, maxNudges)
	}
	if c.arrival != nil {
		e.greet(c.arrival)
	}
}

// resumeChannels opens the data channels that the client has.
func (e *Endpoint) resumeChannels(c *connection) error {
	if e.cfg.Resumed == nil {
		return nil
	}
	negotiated, none := true, uint16(0)
	for i, x := range e.cfg.Resumed.Channels {
		if i == maxResumedChannels {
			break
		}
		ordered := x.Label == labelReliable
		init := webrtc.DataChannelInit{Negotiated: &negotiated, ID: &x.ID, Ordered: &ordered}
		if !ordered {
			init.MaxRetransmits = &none
		}
		dc, err := c.pc.CreateDataChannel(x.Label, &init)
		if err != nil {
			return err
		}
		if e.cfg.SinglePC {
			e.useChannel(dc)
		}
		e.receiveData(dc)
	}
	return nil
}
