package hls

import "time"

const stateFormat = 1

// legSlack is the number of segments that a leg may publish beyond the time at which the next one begins.
const legSlack = 10

// state is what has been published.
type state struct {
	Format int                 `json:"format"`
	Runs   []run               `json:"runs"`
	Stats  map[string]measured `json:"stats"` // by rendition
	Ended  bool                `json:"ended,omitempty"`
	// OffAir has the indexes of the latest segments in which nobody publishes, at most a window of them.
	OffAir []int `json:"off_air,omitempty"`
}

// run is the segments of one composer, of which there is at least one.
type run struct {
	ID            string        `json:"id"`
	Leg           int           `json:"leg"`
	First         int           `json:"first"` // the index of the first segment: its time divided by the length of one
	Count         int           `json:"count"`
	Last          time.Duration `json:"last"`          // the duration of the last segment
	Sequence      int           `json:"sequence"`      // the media sequence number of the first segment
	Discontinuity int           `json:"discontinuity"` // the discontinuity sequence number
}

type measured struct {
	Codecs string `json:"codecs"`
	Bytes  int64  `json:"bytes"`
	Latest int    `json:"latest"` // the bytes of the latest segment
	Peak   int    `json:"peak"`   // the peak segment bit rate
}

// next returns the index after the last segment.
func (s *state) next() int {
	if len(s.Runs) == 0 {
		return 0
	}
	return s.Runs[len(s.Runs)-1].First + s.Runs[len(s.Runs)-1].Count
}

// begin adds a run whose first segment is not before next. If a leg since the last run may have published on another disk, its numbers
// exceed any of that leg, for which Sequence ≤ First + legSlack × (Leg − 1) and Discontinuity ≤ Leg − 1 hold.
func (s *state) begin(id string, leg, first int, ownDisk bool) {
	r := run{ID: id, Leg: leg, First: first, Sequence: first + legSlack*(leg-1), Discontinuity: leg - 1}
	if n := len(s.Runs); n > 0 {
		last := s.Runs[n-1]
		if r.Discontinuity = max(r.Discontinuity, last.Discontinuity+1); !ownDisk || last.Leg >= leg-1 {
			r.Sequence, r.Discontinuity = last.Sequence+last.Count, last.Discontinuity+1
		}
	}
	s.Runs = append(s.Runs, r)
}

// add notes a segment of a rendition. One of less than half the length counts with its predecessor (RFC 8216 §4.1).
func (m measured) add(bytes int, duration, length time.Duration) measured {
	counted := bytes
	if duration < length/2 && m.Latest > 0 {
		counted, duration = bytes+m.Latest, duration+length
	}
	m.Bytes, m.Latest, m.Peak = m.Bytes+int64(bytes), bytes, max(m.Peak, int(float64(8*counted)/duration.Seconds())+1)
	return m
}

// Totals is the sum of all runs.
type Totals struct {
	Segments int // of one rendition
	Duration time.Duration
	Bytes    int64 // of all renditions
}

func (s *state) totals(length time.Duration) (t Totals) {
	for _, r := range s.Runs {
		t.Segments, t.Duration = t.Segments+r.Count, t.Duration+time.Duration(r.Count-1)*length+r.Last
	}
	for _, m := range s.Stats {
		t.Bytes += m.Bytes
	}
	return t
}
