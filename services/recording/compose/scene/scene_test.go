package scene

import (
	"fmt"
	"image"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

type event = timeline.Event

var hd = image.Pt(1280, 720)

func file(at int64, who string, kind timeline.Kind, name string) event {
	return event{At: at, Type: timeline.File, Identity: who, Kind: kind, Source: who + string(kind), File: name}
}

func joined(at int64, who string) event { return event{At: at, Type: timeline.Joined, Identity: who} }
func alive(at int64) event              { return event{At: at, Type: timeline.Alive} }
func speaks(at int64, who ...string) event {
	return event{At: at, Type: timeline.Speaking, Speakers: who}
}

// told describes a scene: its card or its tiles as NAME=FILE, then its sounds.
func told(p *Plan, at time.Duration) string {
	s := p.At(at * time.Millisecond)
	words := []string{s.Card}
	for _, tile := range s.Tiles {
		words = append(words, strings.TrimSuffix(tile.Name+"="+tile.File.Name, "="))
	}
	for _, sound := range s.Sounds {
		words = append(words, "♪"+sound.Name)
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

func TestNamesStandInForPictures(t *testing.T) {
	p := Direct([][]event{{
		{At: 40, Type: timeline.Joined, Identity: "ada", Name: "Ada"},
		joined(50, "bob"),
		file(2000, "ada", timeline.Camera, "v"),
		file(2000, "ada", timeline.Microphone, "a"),
		{At: 3000, Type: timeline.Muted, Identity: "ada", Source: "adacamera", Kind: timeline.Camera},
		{At: 4000, Type: timeline.Unmuted, Identity: "ada", Source: "adacamera", Kind: timeline.Camera},
		{At: 5000, Type: timeline.Consent, Identity: "ada", Answer: "no"},
		{At: 6000, Type: timeline.Left, Identity: "ada"},
		{At: 7000, Type: timeline.Left, Identity: "bob"},
		{At: 8000, Type: timeline.Ended},
	}}, Options{Canvas: hd})
	for at, want := range map[time.Duration]string{
		0: "Ada bob", 2000: "Ada=v bob ♪a", 3000: "Ada bob ♪a", 4000: "Ada=v bob ♪a", 5000: "Ada bob", 6000: "bob", 7000: EmptyCard,
	} {
		require.Equal(t, want, told(p, at), at)
	}
	require.True(t, p.Ended)
	require.Equal(t, 8*time.Second, p.End())
}

func TestEncoderWithoutANameIsShownPlain(t *testing.T) {
	for _, plain := range []bool{false, true} {
		p := Direct([][]event{{
			{Type: timeline.Joined, Identity: "encoder", Plain: plain}, joined(0, "ada"), file(0, "encoder", timeline.Camera, "v"), speaks(0, "encoder"), alive(9000),
		}}, Options{Canvas: hd})
		tile := p.At(8 * time.Second).Tiles[0]
		require.Equal(t, [2]bool{plain, !plain}, [2]bool{tile.Plain, tile.Speaking})
	}
}

func TestLegs(t *testing.T) {
	first := func(last int64) []event {
		return []event{file(0, "ada", timeline.Camera, "1v"), file(0, "ada", timeline.Microphone, "1a"), file(0, "bob", timeline.Microphone, "1b"), alive(last)}
	}
	second := []event{
		{At: 9000, Type: timeline.Began},
		{At: 4000, Type: timeline.Gap, Until: 9000},
		file(9000, "ada", timeline.Microphone, "2a"), file(9500, "ada", timeline.Camera, "2v"), alive(15000),
	}
	failed := Direct([][]event{first(4000), second}, Options{Canvas: hd})
	require.Equal(t, "ada=1v bob ♪1a ♪1b", told(failed, 3999))
	require.Equal(t, GapCard, told(failed, 6000))
	require.Equal(t, "ada ♪2a", told(failed, 9000))
	require.False(t, failed.Ended)

	split := Direct([][]event{first(30000), second}, Options{Canvas: hd})
	require.Equal(t, "ada=1v bob ♪1a ♪1b", told(split, 6000), "the first leg has filled the gap")
	require.Equal(t, "ada=1v bob ♪2a ♪1b", told(split, 9000))
	require.Equal(t, "ada=2v bob ♪2a ♪1b", told(split, 10000), "nobody twice")
	require.Equal(t, "ada=1v bob ♪1a ♪1b", told(split, 20000), "the first leg outlives the second")
}

func TestLayoutsFollowTheSpeakerAndTheScreen(t *testing.T) {
	legs := [][]event{{
		{Type: timeline.Began, Layout: "speaker"},
		joined(0, "ada"), joined(0, "bob"), joined(0, "cy"),
		speaks(2000, "cy"), speaks(2500, "bob"), alive(4000), speaks(6500, "ada", "bob"),
		file(7000, "ada", timeline.Screen, "s"),
		{At: 8000, Type: timeline.Layout, Layout: "presentation-light"},
		{At: 9000, Type: timeline.Layout, Layout: "single-speaker"},
		{At: 10000, Type: timeline.Layout, Layout: "of a later release"},
		{At: 11000, Type: timeline.Layout, Layout: "grid-dark"},
	}}
	p := Direct(legs, Options{Canvas: hd})
	for at, want := range map[time.Duration]string{
		0: "ada bob cy", 2000: "cy ada bob", 3000: "cy ada bob", 4000: "bob ada cy", 6500: "bob ada cy",
		7000: "ada=s ada bob cy", 8000: "ada=s bob", 9000: "ada=s", 10000: "ada=s", 11000: "ada=s ada bob cy",
	} {
		require.Equal(t, want, told(p, at), at)
	}
	require.True(t, p.At(8*time.Second).Light)
	require.Equal(t, "ada=s", told(Direct(legs, Options{Canvas: hd, Layout: SingleSpeaker, FixedLayout: true}), 11000))
	require.True(t, p.At(8*time.Second).Same(Direct(legs, Options{Canvas: hd, From: 8 * time.Second}).At(8*time.Second)))
}

func TestCrowdShowsAndSoundsTheLatestSpeakers(t *testing.T) {
	var events []event
	for i := range 60 {
		events = append(events, file(0, fmt.Sprint("p", i), timeline.Microphone, fmt.Sprint("a", i)))
	}
	p := Direct([][]event{append(events, speaks(5000, "p59"))}, Options{Canvas: hd})
	s := p.At(5 * time.Second)
	require.Len(t, s.Tiles, MaxGridTiles)
	require.Len(t, s.Sounds, MaxSounds)
	require.Equal(t, "p59", s.Tiles[MaxGridTiles-1].Name)
	require.Equal(t, "a59", s.Sounds[MaxSounds-1].Name)
}

func TestPlacesAreEvenApartAndInside(t *testing.T) {
	for _, canvas := range []image.Point{hd, {720, 1280}, {160, 90}, {3840, 90}, {160, 3840}, {1000, 1000}, {854, 480}} {
		sizes := Sizes(canvas)
		require.Less(t, len(sizes), 32)
		stage, strip := stageAndStrip(canvas, MaxStrip)
		layouts := [][]image.Rectangle{append(strip, stage), {corner(canvas)}}
		for n := 1; n <= MaxGridTiles; n++ {
			layouts = append(layouts, grid(canvas, n))
		}
		for _, places := range layouts {
			for i, r := range places {
				require.True(t, !r.Empty() && r.In(image.Rectangle{Max: canvas}) && (r.Min.X|r.Min.Y|r.Max.X|r.Max.Y)&1 == 0, "%v on %v", r, canvas)
				require.Contains(t, sizes, r.Size())
				for _, other := range places[:i] {
					require.False(t, r.Overlaps(other), "%v on %v", r, canvas)
				}
			}
		}
	}
}

func FuzzDirect(f *testing.F) {
	f.Add([]byte("\x02\x00\x05\x11\x05\x32\x09\x43\x0a\x22\x03\x10\x01\xff\x07\x31\x0d\x77"))
	types := []timeline.Type{
		timeline.Began, timeline.Gap, timeline.Joined, timeline.Left, timeline.Consent, timeline.File, timeline.FileEnded, timeline.Muted,
		timeline.Unmuted, timeline.Speaking, timeline.Layout, timeline.Skipped, timeline.Alive, timeline.Ended, legExpired, gapClosed,
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		legs := make([][]event, 2)
		for ; len(b) >= 2; b = b[2:] {
			who := fmt.Sprint(b[1] & 3)
			legs[b[0]>>7] = append(legs[b[0]>>7], event{
				At: int64(b[1]>>4) * 700, Until: int64(b[0]) * 50, Type: types[b[0]&15], Identity: who, Speakers: []string{who}, Source: fmt.Sprint(b[0] >> 4 & 1),
				File: fmt.Sprint(len(b)), Kind: []timeline.Kind{timeline.Camera, timeline.Screen, timeline.Microphone, ""}[b[1]>>2&3],
				Layout: []string{Grid, Speaker, SingleSpeaker, Presentation}[b[0]>>5&3],
			})
		}
		for _, s := range Direct(legs, Options{Canvas: hd}).Scenes {
			require.True(t, s.Card != "" || len(s.Tiles) > 0)
		}
	})
}

func TestAudienceHasNoTiles(t *testing.T) {
	watches := func(at int64, who string) event {
		return event{At: at, Type: timeline.Joined, Identity: who, Audience: true}
	}
	p := Direct([][]event{{
		watches(0, "viewer"),
		watches(0, "agent"),
		joined(2000, "ada"),
		file(3000, "agent", timeline.Microphone, "voice"),
		speaks(3000, "agent"),
		joined(4000, "viewer"),
		watches(5000, "viewer"),
		file(6000, "agent", timeline.Camera, "avatar"),
		{At: 7000, Type: timeline.FileEnded, File: "avatar"},
		{At: 7000, Type: timeline.Left, Identity: "ada"},
		file(8000, "agent", timeline.Screen, "slides"),
		alive(9000),
	}}, Options{Canvas: hd})
	for at, want := range map[time.Duration]string{
		0: audienceCard, 2000: "ada", 3000: "ada ♪voice", 4000: "viewer ada ♪voice", 5000: "ada ♪voice", 6000: "agent=avatar ada ♪voice",
		7000: audienceCard + " ♪voice", 8000: "agent=slides agent ♪voice",
	} {
		require.Equal(t, want, told(p, at), at)
	}
}

func TestEndIsBackdatedToTheLastDeparture(t *testing.T) {
	leg := []event{file(0, "ada", timeline.Camera, "v"), {At: 6000, Type: timeline.Left, Identity: "ada"}, alive(26000), {At: 6000, Type: timeline.Ended}}
	for live, end := range map[bool]time.Duration{false: 6 * time.Second, true: 26 * time.Second} {
		p := Direct([][]event{leg}, Options{Canvas: hd, Live: live})
		require.True(t, p.Ended)
		require.Equal(t, end, p.End())
	}
	successor := []event{file(7000, "ada", timeline.Camera, "2v"), alive(26000)}
	require.False(t, Direct([][]event{leg, successor}, Options{Canvas: hd}).Ended, "a leg that was cut off ends nothing")
	require.False(t, Direct([][]event{append(successor, alive(40000)), leg}, Options{Canvas: hd}).Ended, "another leg goes on for longer")
}
