package transport

import (
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// warnNoSegmentation returns a function that logs once that UDP segmentation offload is missing: at the start, or when
// an interface rejects the first message with several packets.
func warnNoSegmentation(log *slog.Logger) func() {
	return sync.OnceFunc(func() { log.Warn("no UDP segmentation offload: every packet is written separately") })
}

// ReportOffloads adds the available UDP offloads to the metrics, and logs the missing ones.
func (s *Sockets) ReportOffloads(log *slog.Logger, reg prometheus.Registerer) {
	for _, o := range []struct {
		name, help string
		has        func() bool
		lacks      func()
	}{
		{
			"meridian_sfm_udp_segmentation", "1 if UDP segmentation offload (GSO) is available, else 0.",
			s.segments, s.noSegmentation,
		},
		{
			"meridian_sfm_udp_coalescing", "1 if UDP receive offload (GRO) is available, else 0.",
			s.coalesces, func() { log.Warn("no UDP receive offload: every packet is read separately") },
		},
	} {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: o.name, Help: o.help}, func() float64 {
			if o.has() {
				return 1
			}
			return 0
		}))
		if !o.has() {
			o.lacks()
		}
	}
}

// segments reports whether every UDP socket can send several packets as one message (GSO).
func (s *Sockets) segments() bool {
	for _, m := range s.media {
		for _, w := range m.Writers {
			if !w.Segments() {
				return false
			}
		}
	}
	return true
}

// coalesces reports whether every UDP socket can receive several packets as one message (GRO).
func (s *Sockets) coalesces() bool {
	for _, m := range s.media {
		for _, r := range m.readers {
			if !r.Coalesces() {
				return false
			}
		}
	}
	return true
}
