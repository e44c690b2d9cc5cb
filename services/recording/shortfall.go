package recording

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// This file finds out what the storage lacks of a recording that has been stopped.

const (
	// seamless is the time between the events of two legs that lacks nothing: a leg writes one each second.
	seamless = 1250 * time.Millisecond
	// lastMoments is what a node may not have stored when it fails, even if its storage works.
	lastMoments    = 3 * time.Second
	maxListedLacks = 5
)

// shortfall says for a person what the outputs of a recording lack.
type shortfall struct {
	lost string // what was recorded, and is not in the storage
	gaps string // when no node recorded
}

// examine returns what a recording lacks. A timeline that cannot be read is left to the composer, which names it.
func (s *Service) examine(ctx context.Context, r *Recording) (shortfall, error) {
	if r.Leg > 1 {
		if err := s.storeOf(r).Salvage(ctx, r.ID); errors.Is(err, storage.ErrUnavailable) {
			return shortfall{}, err // After another error the composer reads what was not salvaged.
		}
	}
	if !r.storesMedia() {
		return shortfall{}, nil
	}
	legs, err := s.timelines(ctx, r)
	if err != nil {
		return shortfall{}, err
	}
	files, err := s.legFilesOf(ctx, r)
	if err != nil {
		return shortfall{}, err
	}
	return r.shortfallOf(legs, files), nil
}

// span is the time that a leg's timeline covers.
type span struct {
	leg         int
	first, last time.Duration
	failedAt    time.Duration // when the former leg was last known to record, if its node has failed; else -1
	files       []timeline.Event
}

func spanOf(name string, events []timeline.Event) span {
	number, _, _ := strings.Cut(name, "-")
	sp := span{first: time.Duration(events[0].At) * time.Millisecond, failedAt: -1}
	sp.leg, _ = strconv.Atoi(number)
	for _, e := range events {
		at := time.Duration(e.At) * time.Millisecond
		switch sp.last = max(sp.last, at); e.Type {
		case timeline.Gap:
			sp.failedAt = at
		case timeline.File:
			sp.files = append(sp.files, e)
		}
	}
	return sp
}

// shortfallOf compares the timelines, by the names of their legs, with the recording's length and the sorted
// names of its files.
func (r *Recording) shortfallOf(legs map[string][]timeline.Event, files []string) shortfall {
	var spans []span
	for _, name := range slices.Sorted(maps.Keys(legs)) {
		if len(legs[name]) > 0 {
			spans = append(spans, spanOf(name, legs[name]))
		}
	}
	slices.SortStableFunc(spans, func(a, b span) int { return int((a.first - b.first).Milliseconds()) })
	var lost, gaps []string
	var before span // that which reaches furthest so far
	media := false
	for _, sp := range spans {
		from, to := before.last, min(sp.first, r.Duration())
		hole := fmt.Sprintf("from %s to %s", from.Round(time.Second), to.Round(time.Second))
		switch {
		case to-from <= seamless || sp.leg == 1:
		case before.leg > 0 && sp.followsAGap(&before):
			gaps = append(gaps, hole)
		default:
			lost = append(lost, "the part "+hole)
		}
		for _, e := range sp.files {
			_, stored := slices.BinarySearch(files, r.ID+"/"+e.File)
			stored = stored || r.erased(mesh.Identity(e.Identity))
			if media = true; !stored && time.Duration(e.At)*time.Millisecond < sp.last-lastMoments {
				lost = append(lost, "the track "+e.File)
			}
		}
		if sp.last >= before.last {
			before = sp
		}
	}
	if !media && len(lost) == 0 && first(spans).leg > 1 {
		lost = []string{"the beginning"}
	}
	var lacks shortfall
	if len(gaps) > 0 {
		lacks.gaps = "nothing was recorded " + listOf(gaps) + ", until the recording had a node again"
	}
	if len(lost) > 0 {
		lacks.lost = "the outputs lack " + listOf(lost)
		if r.Leg > 1 {
			lacks.lost += ", which " + r.earlierNodes() + " has not delivered"
		}
	}
	return lacks
}

// followsAGap reports whether nothing was recorded between an earlier leg and this one.
func (sp *span) followsAGap(before *span) bool {
	if sp.failedAt >= 0 && sp.failedAt <= before.last+lastMoments {
		return true
	}
	// A shared storage or a mirror may have only the beginning of the earlier leg.
	return sp.leg == before.leg+1 && sp.first-before.last <= lastMoments+overlap
}

func listOf(parts []string) string {
	if len(parts) > maxListedLacks {
		return fmt.Sprintf("%s and %d more", strings.Join(parts[:maxListedLacks], ", "), len(parts)-maxListedLacks)
	}
	return strings.Join(parts, " and ")
}
