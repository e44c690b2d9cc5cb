package scene

import (
	"cmp"
	"image"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// The texts of cards.
const (
	GapCard   = "This part of the call was not recorded"
	EmptyCard = "Nobody is in the room"

	audienceCard = "Nobody is on stage"
)

// candidate is a tile without a place, or a sound.
type candidate struct {
	Tile
	who *person
}

// scene returns the scene of the present state.
func (d *director) scene(now time.Duration) Scene {
	var faces, screens, sounds []candidate
	people := d.present()
	for _, p := range people {
		tile := Tile{Name: cmp.Or(p.name, p.identity), Speaking: p.identity == d.speaker && !p.plain, Muted: d.micMuted(p), Plain: p.plain}
		n, shared := len(faces), len(screens)
		for _, kind := range []timeline.Kind{timeline.Camera, timeline.Screen, timeline.Microphone, timeline.ScreenAudio} {
			files, l := d.files(p, kind)
			for _, tile.File = range files {
				switch muted := l.muted[muteKey{p.identity, tile.File.Source, kind}]; {
				case kind.Audio(): // a muted file has no frames, and keeping it spares the first word after the mute
					sounds = append(sounds, candidate{Tile{File: tile.File, Muted: muted}, p})
				case muted:
				case kind == timeline.Screen:
					screens = append(screens, candidate{Tile{Name: tile.Name, File: tile.File, Plain: p.plain}, p})
				default:
					faces = append(faces, candidate{tile, p})
				}
			}
		}
		if tile.File = (File{}); len(faces) == n && (!p.audience || len(screens) > shared) {
			faces = append(faces, candidate{tile, p})
		}
	}
	s := Scene{At: now, Light: d.layout.Light}
	d.crowded = len(sounds) > MaxSounds
	for _, c := range foremost(sounds, MaxSounds) {
		s.Sounds = append(s.Sounds, c.File)
	}
	switch {
	case d.inGap(now):
		s.Card = GapCard
	case len(people) == 0:
		s.Card = EmptyCard
	case len(faces) == 0:
		s.Card = audienceCard
	default:
		s.Tiles = d.arrange(faces, screens)
	}
	return s
}

// present returns the participants of all legs that count, in the order of their first appearance.
func (d *director) present() (people []*person) {
	for _, l := range d.legs {
		if !l.expired {
			for identity := range l.present {
				people = append(people, d.people[identity])
			}
		}
	}
	slices.SortFunc(people, func(a, b *person) int { return cmp.Compare(a.order, b.order) })
	return slices.Compact(people)
}

// files returns a participant's files of one kind from the latest leg that has any.
func (d *director) files(p *person, kind timeline.Kind) (files []File, from *leg) {
	for i := len(d.legs) - 1; i >= 0 && len(files) == 0 && !p.declined; i-- {
		from = &d.legs[i]
		for _, f := range from.files {
			if f.Identity == p.identity && f.Kind == kind {
				files = append(files, f)
			}
		}
	}
	return files, from
}

func (d *director) micMuted(p *person) bool {
	for _, l := range slices.Backward(d.legs) {
		if !l.expired && l.present[p.identity] {
			return l.muted[muteKey{p.identity, "", timeline.Microphone}]
		}
	}
	return false
}

// inGap reports whether a gap is open that no other leg has filled since, or whether no leg counts at all.
func (d *director) inGap(now time.Duration) bool {
	for _, g := range d.gaps {
		filled := false
		for i, l := range d.legs {
			filled = filled || i != g.leg && l.first <= now && now < l.last
		}
		if now < g.until && !filled {
			return true
		}
	}
	return now > openingCut && !slices.ContainsFunc(d.legs, func(l leg) bool { return l.first <= now && !l.expired })
}

// arrange places at least one face, and the screens.
func (d *director) arrange(faces, screens []candidate) []Tile {
	slices.SortStableFunc(screens, func(a, b candidate) int { return cmp.Compare(b.File.At, a.File.At) }) // the newest first
	speaker := foremost(faces, 1)[0]
	main := speaker
	if len(screens) > 0 {
		main = screens[0]
	}
	whole := image.Rectangle{Max: d.Canvas}
	switch {
	case d.layout.Name == Grid:
		all := choose(screens, faces, MaxGridTiles)
		return place(all, grid(d.Canvas, len(all)))
	case d.layout.Name == SingleSpeaker || len(faces)+len(screens) == 1:
		return place([]candidate{main}, []image.Rectangle{whole})
	case d.layout.Name == Presentation && len(screens) > 0:
		return place([]candidate{main, speaker}, []image.Rectangle{whole, corner(d.Canvas)})
	}
	isMain := func(c candidate) bool { return c == main }
	others := choose(slices.DeleteFunc(screens, isMain), slices.DeleteFunc(faces, isMain), MaxStrip)
	stage, strip := stageAndStrip(d.Canvas, len(others))
	return place(append([]candidate{main}, others...), append([]image.Rectangle{stage}, strip...))
}

// choose returns at most n tiles, of which screens take at most half.
func choose(screens, faces []candidate, n int) []candidate {
	screens = screens[:min(len(screens), n/2)]
	return slices.Concat(screens, foremost(faces, n-len(screens)))
}

// foremost returns the n candidates that matter most, in their given order: the speaker, then by the time of their last words, then
// those with a file, then those not muted.
func foremost(all []candidate, n int) []candidate {
	if len(all) <= n {
		return all
	}
	first := func(a, b bool) int {
		switch {
		case a == b:
			return 0
		case a:
			return -1
		}
		return 1
	}
	ranked := slices.Clone(all)
	slices.SortStableFunc(ranked, func(a, b candidate) int {
		return cmp.Or(first(a.Speaking, b.Speaking), first(a.File.Kind == timeline.ScreenAudio, b.File.Kind == timeline.ScreenAudio),
			cmp.Compare(b.who.spoke, a.who.spoke), first(a.File.Name != "", b.File.Name != ""), first(!a.Muted, !b.Muted))
	})
	chosen := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return !slices.Contains(ranked[:n], c) })
	return chosen[:n]
}

func place(all []candidate, places []image.Rectangle) []Tile {
	tiles := make([]Tile, len(all))
	for i, c := range all {
		tiles[i] = c.Tile
		tiles[i].Place, tiles[i].Speaking = places[i], c.Speaking && len(all) > 1
	}
	return tiles
}
