package recording

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meridian-sfu/meridian/services/recording/track"
)

type metrics struct {
	ended                  *prometheus.CounterVec
	continued              prometheus.Counter
	frames, missing, bytes prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, s *Service) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "meridian_recording_" + name, Help: help})
	}
	m := &metrics{
		ended:     f.NewCounterVec(prometheus.CounterOpts{Name: "meridian_recording_ended_total", Help: "Recordings that ended on this node, by final state."}, []string{"state"}),
		continued: counter("continued_total", "Recording failovers: recordings that this node resumed after their node failed or restarted."),
		frames:    counter("frames_total", "Frames of audio and video written to recordings."),
		missing:   counter("missing_frames_total", "Frames that recordings lack because packets were lost."),
		bytes:     counter("bytes_total", "Bytes of media written to recordings."),
	}
	for _, state := range []State{Complete, Failed, Aborted, LimitReached} {
		m.ended.WithLabelValues(string(state))
	}
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "meridian_recording_open", Help: "Recordings that this node records, uploads or composes."}, func() float64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return float64(len(s.jobs))
	})
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "meridian_recording_waiting_bytes", Help: "Bytes of recordings on this node's disk that have not reached the storage."},
		func() float64 { return float64(s.spool.Waiting()) })
	return m
}

// count adds what a recorder has done since counted.
func (m *metrics) count(now track.Stats, counted *track.Stats) {
	m.frames.Add(max(0, float64(now.Frames)-float64(counted.Frames)))
	m.missing.Add(max(0, float64(now.Missing)-float64(counted.Missing)))
	m.bytes.Add(max(0, float64(now.Bytes)-float64(counted.Bytes)))
	*counted = now
}
