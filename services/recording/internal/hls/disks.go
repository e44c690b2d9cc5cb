package hls

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file makes one broadcast of the runs that nodes have published on their own disks.

const copiedStatePrefix = "state-"

// CopyName returns the name under which a node's successor stores a file of that node's directory, or "" if it needs no
// copy. changes reports that an earlier copy may be outdated.
func CopyName(name, node string) (_ string, changes bool) {
	switch {
	case name == stateFile:
		return copiedStatePrefix + node + ".json", true
	case strings.HasPrefix(name, copiedStatePrefix), Served(name) && !Playlist(name):
		return name, false
	}
	return "", false
}

// Progress is what a node has published since some segment.
type Progress struct {
	Files []string // paths of the segments, and of their initialization sections
	State []byte   // names no later segment; a successor needs it at StateOf
	Next  int      // the index after the last segment
}

// ProgressSince reads what a leg has published in a directory from the segment with an index on.
func ProgressSince(ctx context.Context, store *storage.Store, directory string, leg, index int) (Progress, error) {
	p := Publisher{place: Place{Store: store, Directory: directory}}
	if err := p.load(ctx); err != nil || p.Next() <= index {
		return Progress{Next: index}, err
	}
	var files []string
	for rendition := range p.state.Stats {
		for _, r := range p.state.Runs {
			if r.Leg != leg {
				continue
			} else if r.First >= index {
				files = append(files, path.Join(directory, initName(rendition, r.ID)))
			}
			for i := max(index, r.First); i < r.First+r.Count; i++ {
				files = append(files, path.Join(directory, segmentName(rendition, r.ID, i)))
			}
		}
	}
	text, err := json.Marshal(p.state)
	return Progress{files, text, p.Next()}, err
}

// StateOf returns the path at which other nodes store the state of a node's directory.
func StateOf(directory, node string) string {
	name, _ := CopyName(stateFile, node)
	return path.Join(directory, name)
}

// withOtherDisks returns a state with the runs that were copied from other nodes. Where two overlap, the later
// one counts.
func (p *Publisher) withOtherDisks(ctx context.Context, own state) (state, error) {
	if !p.place.OwnDisk {
		return own, nil
	}
	names, err := p.place.Store.BeginningWith(ctx, path.Join(p.place.Directory, copiedStatePrefix))
	if err != nil || len(names) == 0 {
		return own, err
	}
	all := state{Format: own.Format, Ended: own.Ended, Stats: maps.Clone(own.Stats)}
	runs, measuredOver := slices.Clone(own.Runs), own.totals(p.stream.Segment).Duration
	for _, name := range names {
		var other state
		if err := p.read(ctx, path.Base(name), &other); err != nil {
			return own, err
		}
		runs, measuredOver = append(runs, other.Runs...), measuredOver+other.totals(p.stream.Segment).Duration
		for rendition, m := range all.Stats {
			m.Bytes, m.Peak = m.Bytes+other.Stats[rendition].Bytes, max(m.Peak, other.Stats[rendition].Peak)
			all.Stats[rendition] = m
		}
	}
	slices.SortFunc(runs, func(a, b run) int { return cmp.Or(a.First-b.First, a.Count-b.Count) })
	for i, r := range runs {
		if i+1 < len(runs) && r.First+r.Count > runs[i+1].First {
			r.Count, r.Last = runs[i+1].First-r.First, p.stream.Segment
		}
		if r.Count > 0 {
			all.Runs = append(all.Runs, r)
		}
	}
	listed := all.totals(p.stream.Segment).Duration.Seconds() / measuredOver.Seconds()
	for rendition, m := range all.Stats {
		m.Bytes = int64(float64(m.Bytes) * listed)
		all.Stats[rendition] = m
	}
	return all, nil
}
