package recording

import (
	"cmp"
	"context"
	"path"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// gapBefore returns the time between the former legs of a recording and one that began at a time.
func (s *Service) gapBefore(ctx context.Context, r *Recording, began time.Duration) timeline.Event {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	gap := timeline.Event{Type: timeline.Gap, At: r.SeenAt.Sub(r.StartedAt).Milliseconds(), Until: began.Milliseconds(), Reason: "the recording node failed"}
	legs, _ := s.timelines(ctx, r) // without them the gap is at most reportInterval too long
	for name, events := range legs {
		if name != r.legName() && len(events) > 0 {
			gap.At = max(gap.At, events[len(events)-1].At)
		}
	}
	return gap
}

// timelines reads the timelines of a recording, by the names of their legs.
func (s *Service) timelines(ctx context.Context, r *Recording) (map[string][]timeline.Event, error) {
	store := s.storeOf(r)
	entries, err := store.List(ctx, r.ID+"/")
	legs := map[string][]timeline.Event{}
	for _, e := range entries {
		if path.Base(e.Name) != timeline.FileName {
			continue
		}
		f, problem := store.Open(ctx, e.Name)
		if problem == nil {
			name := path.Base(path.Dir(e.Name))
			legs[name], problem = timeline.Read(name, f)
			_ = f.Close()
		}
		err = cmp.Or(err, problem)
	}
	return legs, err
}
