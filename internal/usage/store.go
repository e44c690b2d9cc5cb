package usage

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// format is that of the file, and of the answer to other nodes. Fields may be added within a format.
const format = 1

// Machine describes a node.
type Machine struct {
	Region string  `json:"region"`
	Cores  int     `json:"cores,omitempty"`
	Memory float64 `json:"memory_bytes,omitempty"` // 0 if unknown

	KeepRecordings float64 `json:"keep_recordings_days,omitempty"` // 0: for ever
}

// Stored is the content of usage.json.
type Stored struct {
	Format int `json:"format"`
	Machine
	History
}

var errLater = errors.New("usage: the history is of a later release")

func encode(m Machine, h History) ([]byte, error) { return json.Marshal(Stored{format, m, h}) }

// maxFigure is far above any real figure, and keeps sums of them finite.
const maxFigure = 1e24

// Decode reads what Collector.Encode returns.
func Decode(text []byte) (Stored, error) {
	var s Stored
	err := json.Unmarshal(text, &s)
	switch {
	case s.Format > format:
		return Stored{}, errLater
	case err != nil:
		return Stored{}, fmt.Errorf("usage: %w", err)
	case s.Format != format:
		return Stored{}, errors.New("usage: the history has no format number")
	case len(s.Hours) > 24*(DetailDays+2) || len(s.Days) > DetailDays+2 || len(s.Peaks) > PeakDays+2:
		return Stored{}, errors.New("usage: the history is too long")
	case slices.ContainsFunc(s.figures(), func(v float64) bool { return v < 0 || v > maxFigure }):
		return Stored{}, errors.New("usage: the history has an impossible figure")
	}
	whole := NewHistory() // It has all its maps, and they are within their bounds.
	whole.Merge(s.History)
	s.History = whole
	return s, nil
}

func (s *Stored) figures() []float64 {
	all := slices.AppendSeq([]float64{float64(s.Cores), s.Memory, s.KeepRecordings}, maps.Values(s.Peaks))
	for _, h := range s.Hours {
		all = append(all, h.Seconds, h.ParticipantSeconds)
		for _, v := range h.Peak.fields() {
			all = append(all, *v)
		}
	}
	for _, sums := range s.Days {
		for _, v := range sums.fields() {
			all = append(all, *v)
		}
		all = slices.AppendSeq(slices.AppendSeq(slices.AppendSeq(all, maps.Values(sums.Sizes)), maps.Values(sums.Regions)), maps.Values(sums.Countries))
	}
	return all
}
