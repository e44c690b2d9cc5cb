package sfu

import (
	"net/netip"
	"slices"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// This file measures a client's path by the checks with which ICE renews its consent (RFC 7675). Every client answers them, whatever media it has,
// and none can answer before it has got one.

const (
	pathChecks  = 6  // The round trip is the lowest of at most so many.
	lossPackets = 50 // Fewer packets say nothing about loss.
)

// PathStats describes the path on which a client gets its media.
type PathStats struct {
	Client   netip.Addr    // invalid before the first measurement, and for a client behind a TURN relay
	RTT      time.Duration // lowest of the latest measurements
	Latest   time.Duration // latest RTT
	Measured int           // number of measurements since the client has had this address
	Loss     float64       // share of audio packets lost, in the worse direction
	Movable  bool          // Another node can go on with the connection and its keys.
}

// pathMeter has the measurements of the present path. The endpoint's loop owns it.
type pathMeter struct {
	client         netip.Addr
	rtts           [pathChecks]time.Duration
	measured       int
	answers        answerCount // at the latest measurement
	received, lost int64       // the client's audio packets before it had this address
}

// answerCount changes with each check that is answered.
type answerCount struct{ consent, pion uint64 }

// roundTrip returns the RTT of the latest check on the selected path, or 0. The first are Pion's, which has selected the path by them.
func (c *connection) roundTrip() (time.Duration, answerCount) {
	if rtt, answers := c.transport.RoundTrip(); rtt > 0 {
		return rtt, answerCount{consent: answers}
	}
	checks, _ := c.ice.GetSelectedCandidatePairStats()
	return time.Duration(checks.CurrentRoundTripTime * float64(time.Second)), answerCount{pion: checks.ResponsesReceived}
}

// MeasurePath brings Path up to date soon. Stats does so, too.
func (e *Endpoint) MeasurePath() { e.do(func() { e.collectStats() }) }

// Path returns what has been measured of the client's path. It does not wait.
func (e *Endpoint) Path() PathStats {
	if p := e.path.Load(); p != nil {
		return *p
	}
	return PathStats{}
}

// measurePath takes the round trip of the latest check, unless it has that already.
func (e *Endpoint) measurePath(stats *EndpointStats) {
	c := e.primary()
	if c == nil || stats.State != Connected {
		return
	}
	pair := c.pair
	rtt, answers := c.roundTrip()
	if pair == nil || rtt <= 0 {
		return
	}
	client, _ := netip.ParseAddr(pair.Remote.Address) // It stays invalid for a name.
	if client = client.Unmap(); pair.Remote.Typ == webrtc.ICECandidateTypeRelay || transport.IsRelayed(client) {
		client = netip.Addr{}
	}
	m := &e.pathMeter
	received, lost := e.audioFromClient(stats)
	if client != m.client {
		*m = pathMeter{client: client, received: received, lost: lost}
	}
	if m.measured == 0 || answers != m.answers {
		m.rtts[m.measured%pathChecks] = rtt
		m.measured, m.answers = m.measured+1, answers
	}
	p := PathStats{
		Latest: m.rtts[(m.measured-1)%pathChecks],
		Client: client, RTT: slices.Min(m.rtts[:min(m.measured, pathChecks)]), Measured: m.measured, Loss: e.audioLossToClient(stats), Movable: e.cfg.SinglePC && e.pub.canDepart(),
	}
	if received, lost = received-m.received, lost-m.lost; received >= lossPackets && lost > 0 {
		p.Loss = max(p.Loss, float64(lost)/float64(received+lost))
	}
	e.path.Store(&p)
}

// audioFromClient counts the packets of the client's audio. Video is left out, because it causes loss itself when it looks for more bandwidth.
func (e *Endpoint) audioFromClient(stats *EndpointStats) (received, lost int64) {
	for i := range stats.Published {
		if p := &stats.Published[i]; e.publishing.bySource[p.Source].Source.Kind == mesh.Audio {
			received, lost = received+int64(p.Packets), lost+int64(p.Lost) // #nosec G115 -- counts of packets
		}
	}
	return received, lost
}

// audioLossToClient returns the mean of the client's latest reports on audio.
func (e *Endpoint) audioLossToClient(stats *EndpointStats) float64 {
	var sum, streams float64
	for i, s := range e.subscriptions {
		if sent := &stats.Subscriptions[i]; s.Source.Kind == mesh.Audio && sent.Packets >= lossPackets {
			sum, streams = sum+sent.FractionLost, streams+1
		}
	}
	return sum / max(streams, 1)
}
