package localroom

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
)

// Measurement describes a participant's connection during the last few seconds.
type Measurement struct {
	Loss          float64       // of audio, in the worse direction
	Jitter, Delay time.Duration // of the audio that it sends; the round trip
	Froze         bool          // the camera that it sends
	Network       string        // as its client names it
}

// reportMeasurement passes on what rate has measured. before has the statistics of the time before.
func (r *Room) reportMeasurement(s *Session, before sfu.EndpointStats) {
	silent := false // a microphone has not sent its first packet
	m := Measurement{Loss: max(s.quality.up.delivery(0, false).loss, s.quality.down.delivery(0, false).loss), Delay: s.stats.RTT, Network: s.req.Client.Network}
	for _, p := range s.stats.Published {
		switch source, ok := s.record.Source(p.Source); {
		case !ok || source.Muted:
		case source.Kind == mesh.Audio:
			m.Jitter, silent = max(m.Jitter, p.Jitter), silent || p.Packets == 0
		case source.Type == mesh.SourceCamera && r.demandOf(p.Source).Has(p.Encoding):
			for _, old := range before.Published {
				m.Froze = m.Froze || old.Source == p.Source && old.Encoding == p.Encoding && p.Frozen > old.Frozen
			}
		}
	}
	if measured := r.rooms.deps.Measured; measured != nil {
		measured(s.req.Room, &s.record, m)
	}
	s.reportOutcome(!silent && m.Loss < badLoss)
}

const (
	badLoss     = 0.2
	connectTime = 5 * time.Second // a client that leaves sooner may just have changed its mind
)

// reportIfNeverConnected is called when the session ends.
func (s *Session) reportIfNeverConnected() {
	if s.endpoint != nil && s.record.State != mesh.StateActive && time.Since(s.record.JoinedAt) > connectTime {
		s.reportOutcome(false)
	}
}

func (s *Session) reportOutcome(good bool) {
	if outcome := s.room.rooms.deps.Outcome; outcome != nil {
		outcome(s.req.RemoteAddr, good)
	}
}
