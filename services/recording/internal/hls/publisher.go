package hls

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// ErrSuperseded reports that a later composer publishes the broadcast.
var ErrSuperseded = errors.New("another composer has taken over the playlists")

// Place says where a broadcast is stored.
type Place struct {
	Store     *storage.Store
	OwnDisk   bool // composers on other nodes have another Store
	Directory string
	// Live and Whole are the paths of copies of the multivariant playlists; "": none.
	Live, Whole string
	// LiveOnly removes the segments that have left the sliding playlists, and stores no playlists of the whole broadcast.
	LiveOnly bool
}

// Owner orders composers as their recording orders its legs. Of two with the same Leg and Node the later to claim wins.
type Owner struct {
	Leg  int    `json:"leg"` // from 1
	Node string `json:"node"`
	Run  string `json:"run"` // set by Claim
}

func (o Owner) compare(other Owner) int {
	return cmp.Or(cmp.Compare(o.Leg, other.Leg), cmp.Compare(o.Node, other.Node))
}

// Publisher stores one run. A method that fails changes nothing in it, and may be repeated.
type Publisher struct {
	place  Place
	stream Stream
	owner  Owner
	state  state
	begun  bool   // state has this run
	total  Totals // set by End
	swept  int    // with LiveOnly, the segments before this index are removed
}

// Claim takes a broadcast over from its former composers. The error may be ErrSuperseded.
func Claim(ctx context.Context, place Place, stream Stream, owner Owner) (*Publisher, error) {
	owner.Run = strings.ToLower(rand.Text()[:10])
	p := &Publisher{place: place, stream: stream, owner: owner}
	var former Owner
	if err := p.read(ctx, ownerFile, &former); err != nil {
		return nil, err
	} else if former.compare(owner) > 0 {
		return nil, ErrSuperseded
	}
	if err := p.write(ctx, ownerFile, owner); err != nil {
		return nil, err
	}
	return p, p.load(ctx)
}

// Next returns the index after the last segment that is published.
func (p *Publisher) Next() int { return p.state.next() }

// Ended reports whether the broadcast is complete.
func (p *Publisher) Ended() bool { return p.state.Ended }

// Totals returns how much is published.
func (p *Publisher) Totals() Totals { return cmp.Or(p.total, p.state.totals(p.stream.Segment)) }

// Add publishes the next segment of the run, given the tracks of each rendition, and whether nobody publishes in it. It leaves out one that
// a predecessor has published since Claim. The error may be ErrSuperseded.
func (p *Publisher) Add(ctx context.Context, index int, renditions [][]*Track, offAir bool) error {
	if !p.begun {
		if err := p.load(ctx); err != nil || index < p.Next() || p.Ended() {
			return err
		}
	}
	next := state{Format: stateFormat, Runs: slices.Clone(p.state.Runs), Stats: map[string]measured{}, OffAir: p.state.OffAir}
	if offAir {
		next.OffAir = slices.Concat(next.OffAir[max(0, len(next.OffAir)+1-window):], []int{index})
	}
	if maps.Copy(next.Stats, p.state.Stats); !p.begun {
		next.begin(p.owner.Run, p.owner.Leg, index, p.place.OwnDisk)
	}
	r := &next.Runs[len(next.Runs)-1]
	// Packets of audio do not end with a segment, so only the last one has another duration.
	if r.Count, r.Last = r.Count+1, p.stream.Segment; !renditions[0][0].Reaches(time.Duration(index+1) * p.stream.Segment) {
		r.Last = renditions[0][0].Duration()
	}
	media := map[string][]byte{}
	for i, tracks := range renditions {
		name := p.stream.Renditions[i].Name
		data, err := fragment(index, tracks)
		m := next.Stats[name].add(len(data), r.Last, p.stream.Segment)
		if media[segmentName(name, r.ID, index)] = data; err == nil && !p.begun {
			media[initName(name, r.ID)], m.Codecs, err = initSection(tracks)
		}
		if next.Stats[name] = m; err != nil {
			return fmt.Errorf("write fragmented MP4: %w", err)
		}
	}
	if err := p.putAll(ctx, media); err != nil {
		return err
	}
	err := p.commit(ctx, &next)
	if err == nil && !p.begun {
		err = p.putMultivariant(ctx, &next, Live, p.place.Live)
	}
	if err == nil {
		p.state, p.begun = next, true
		p.sweep(ctx)
	}
	return err
}

// sweep removes the old segments of a LiveOnly broadcast. What it fails to remove goes with the next segment.
func (p *Publisher) sweep(ctx context.Context) {
	if !p.place.LiveOnly {
		return
	}
	var names []string
	newer, swept := 0, p.swept
	for _, r := range slices.Backward(p.state.Runs) {
		old := r.First + r.Count - max(0, keptSegments-newer)
		// A predecessor has swept all but its latest segments.
		for index := max(r.First, p.swept, old-keptSegments); index < old; index++ {
			for _, rendition := range p.stream.Renditions {
				names = append(names, path.Join(p.place.Directory, segmentName(rendition.Name, r.ID, index)))
			}
			swept = max(swept, index+1)
		}
		newer += r.Count
	}
	if len(names) > 0 && p.place.Store.Remove(ctx, names...) == nil {
		p.swept = swept
	}
}

// End closes the sliding playlists, and stores those of the whole broadcast. The error may be ErrSuperseded.
func (p *Publisher) End(ctx context.Context) error {
	if !p.begun {
		if err := p.load(ctx); err != nil {
			return err
		}
	}
	ended := p.state
	if ended.Ended = true; len(ended.Runs) == 0 {
		return errors.New("the recording has ended before its first segment")
	}
	if err := p.commit(ctx, &ended); err != nil || p.place.LiveOnly {
		return err
	}
	all, err := p.withOtherDisks(ctx, ended)
	if err != nil {
		return err
	}
	playlists := map[string][]byte{}
	for _, r := range p.stream.Renditions {
		playlists[r.Name+wholeSuffix] = all.whole(&p.stream, r.Name)
	}
	p.total = all.totals(p.stream.Segment)
	if err := p.putAll(ctx, playlists); err != nil {
		return err
	}
	return errors.Join(p.putMultivariant(ctx, &ended, Live, p.place.Live), p.putMultivariant(ctx, &all, Whole, p.place.Whole))
}

// load reads what predecessors have published. A first segment of this run, whose Add has failed, is left for that to add again.
func (p *Publisher) load(ctx context.Context) error {
	var s state
	if err := p.read(ctx, stateFile, &s); err != nil {
		return err
	}
	if s.Format > stateFormat {
		return fmt.Errorf("the broadcast's %s has the format %d of a later release: upgrade this composer", stateFile, s.Format)
	}
	if n := len(s.Runs); n == 0 || s.Runs[n-1].ID != p.owner.Run {
		p.state = s
	}
	return nil
}

// commit stores a state, and then its playlists, so that a successor knows all that a player may have seen.
func (p *Publisher) commit(ctx context.Context, s *state) error {
	var owner Owner
	if err := p.read(ctx, ownerFile, &owner); err != nil {
		return err
	}
	switch {
	case owner == p.owner:
	case owner.compare(p.owner) >= 0:
		return ErrSuperseded
	default: // An earlier leg has claimed at the same time.
		if err := p.write(ctx, ownerFile, p.owner); err != nil {
			return err
		}
	}
	if err := p.write(ctx, stateFile, s); err != nil {
		return err
	}
	playlists := map[string][]byte{}
	for _, r := range p.stream.Renditions {
		playlists[r.Name+playlistExt] = s.sliding(&p.stream, r.Name)
	}
	return p.putAll(ctx, playlists)
}

func (p *Publisher) putMultivariant(ctx context.Context, s *state, name, also string) error {
	err := p.putAll(ctx, map[string][]byte{name: s.multivariant(&p.stream, ".", name == Whole)})
	if err != nil || also == "" || also == path.Join(p.place.Directory, name) {
		return err
	}
	directory, _ := filepath.Rel(path.Dir(also), p.place.Directory) // of two relative paths
	return p.place.Store.PutCached(ctx, also, bytes.NewReader(s.multivariant(&p.stream, filepath.ToSlash(directory), name == Whole)), CacheControl(name, false))
}

func (p *Publisher) putAll(ctx context.Context, files map[string][]byte) error {
	var g errgroup.Group
	for name, data := range files {
		g.Go(func() error {
			return p.place.Store.PutCached(ctx, path.Join(p.place.Directory, name), bytes.NewReader(data), CacheControl(name, p.place.LiveOnly))
		})
	}
	return g.Wait()
}

func (p *Publisher) write(ctx context.Context, name string, v any) error {
	data, _ := json.Marshal(v) // plain data
	return p.place.Store.PutCached(ctx, path.Join(p.place.Directory, name), bytes.NewReader(data), "no-store")
}

// read leaves v as it is if there is no such file.
func (p *Publisher) read(ctx context.Context, name string, v any) error {
	f, err := p.place.Store.Open(ctx, path.Join(p.place.Directory, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := json.NewDecoder(f).Decode(v); err != nil {
		return fmt.Errorf("the broadcast's %s: %w", name, err)
	}
	return nil
}
