package localroom

import (
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/sfu"
)

// This file passes on what is measured of clients' paths, so that the mesh learns which edge is the nearest for their networks.

const (
	sampleChecks   = 3 // A sample is the lowest of so many round trips, unless the client leaves sooner.
	sampleInterval = 10 * time.Minute
)

// sampled describes the latest sample of a session's path.
type sampled struct {
	client netip.Addr
	at     time.Time // zero before the first sample
}

// tickPath gives a sample as soon as a path is known well, and again every sampleInterval.
func (s *Session) tickPath(now time.Time) {
	if s.endpoint == nil || !s.mediaFailedAt.IsZero() {
		return
	}
	switch p := s.endpoint.Path(); {
	case p.Measured == 0: // The endpoint measures when it connects.
	case p.Measured < sampleChecks:
		s.endpoint.MeasurePath()
	case p.Client != s.sampled.client || now.Sub(s.sampled.at) >= sampleInterval:
		s.sample(p, now)
	}
}

// sampleLastPath gives the sample of a client that leaves before its path is known well.
func (s *Session) sampleLastPath() {
	if p := s.endpoint.Path(); p.Client != s.sampled.client {
		s.sample(p, time.Now())
	}
}

func (s *Session) sample(p sfu.PathStats, now time.Time) {
	s.sampled = sampled{p.Client, now}
	if learn := s.room.rooms.deps.Learn; learn != nil && isDirect(p.Client, s.req.RemoteAddr) {
		learn(p.Client, p.RTT, p.Loss)
	}
}

// isDirect reports whether the address of a client's media is its own, as far as that of its signalling tells. If they are in different networks, one
// is of a relay or a proxy, or is forged.
func isDirect(media, signalling netip.Addr) bool {
	m, s := nearest.Network(media), nearest.Network(signalling)
	return media.IsValid() && (m == s || !signalling.IsValid() || m.Addr().Is4() != s.Addr().Is4())
}
