package layers

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/test/support/testscript"
)

// TestDivisionScenarios runs testdata/division/*.txt, which show what one client gets of several sources as its
// estimate and its wishes change. Each line is an operation. Lines after "estimate" that begin with "> " are the
// expected result: the longer side of the picture in pixels, and the temporal layers.
func TestDivisionScenarios(t *testing.T) {
	testscript.Run(t, "testdata/division/*.txt", func() func(*testing.T, []string) []string { return new(divisionScenario).perform })
}

// watched is a source that the client receives.
type watched struct {
	name     string
	choice   Choice
	known    Rates
	wanted   Wanted
	sides    []uint32
	screen   bool
	speaking bool
}

type divisionScenario struct {
	now  time.Duration
	list []*watched
}

func (x *divisionScenario) perform(t *testing.T, f []string) (got []string) {
	t.Helper()
	x.now += time.Second
	switch f[0] {
	case "camera", "screen", "layers":
		x.add(t, f)
	case "want":
		w := x.find(t, f[1])
		switch f[2] {
		case "off":
			w.wanted.Disabled = true
		case "first":
			w.wanted.Priority = 1
		default:
			w.wanted = Wanted{Quality: QualityUnset, Width: uint32(number(t, f[2])), Priority: w.wanted.Priority}
		}
		w.choice.Want(w.wanted, x.now)
	case "comes":
		var set rtpstream.EncodingSet
		for _, e := range f[2:] {
			set |= 1 << number(t, e)
		}
		x.find(t, f[1]).choice.Allow(set, x.now)
	case "speaks":
		for _, w := range x.list {
			w.speaking = false
		}
		for _, name := range f[1:] {
			x.find(t, name).speaking = true
		}
	case "estimate":
		return x.divide(bwe.Bitrate(number(t, f[1]) * 1000))
	default:
		t.Fatalf("unknown operation %q", f[0])
	}
	return nil
}

func (x *divisionScenario) add(t *testing.T, f []string) {
	t.Helper()
	side, rates := uint32(number(t, f[2])), f[3:]
	w := &watched{name: f[1], wanted: Wanted{Quality: 2}, screen: f[0] == "screen"}
	src := mesh.Source{Kind: mesh.Video, MIMEType: "video/VP8", Width: side, Height: side * 9 / 16}
	if w.screen {
		src.Type = mesh.SourceScreenShare
	}
	if f[0] == "layers" {
		src.MIMEType = "video/VP9"
		w.known.structure = &rtpstream.Structure{Spatials: len(rates)}
	}
	for i, rate := range rates {
		own := side >> (len(rates) - 1 - i)
		w.sides = append(w.sides, own)
		kbit := uint32(number(t, rate))
		temporal := [sharedLayers]uint32{kbit * 500, kbit * 200, kbit * 300}
		if f[0] == "layers" {
			w.known.layers[0][i] = temporal
			continue
		}
		w.known.layers[i][0] = temporal
		src.Encodings = append(src.Encodings, mesh.Encoding{Width: own, Height: own * 9 / 16})
	}
	w.choice = New(src, max(len(src.Encodings), 1), w.wanted, x.now)
	w.choice.SetLimit(Paused, x.now)
	x.list = append(x.list, w)
}

func (x *divisionScenario) find(t *testing.T, name string) *watched {
	t.Helper()
	for _, w := range x.list {
		if w.name == name {
			return w
		}
	}
	t.Fatalf("nobody is called %q", name)
	return nil
}

func (x *divisionScenario) divide(estimate bwe.Bitrate) (got []string) {
	claims, given := make([]bwe.Claim, len(x.list)), make([]int, len(x.list))
	steps := make([][]Step, len(x.list))
	for i, w := range x.list {
		steps[i] = w.choice.Steps(nil, &w.known)
		claims[i] = w.choice.Claim(steps[i], nil, w.screen, w.speaking)
	}
	bwe.Divide(estimate, 0, claims, given)
	for i, w := range x.list {
		l := Paused
		if given[i] != bwe.Paused {
			l = steps[i][given[i]].Limit
		}
		w.choice.SetLimit(l, x.now)
		got = append(got, w.name+" "+w.shown(l))
	}
	return got
}

func (w *watched) shown(l Limit) string {
	if l == Paused {
		return "paused"
	}
	at := l.Encoding
	if w.known.structure != nil {
		at = min(int(l.Layers.Spatial), len(w.sides)-1)
	}
	return fmt.Sprint(w.sides[at], []string{" quarter", " half", ""}[min(l.Layers.Temporal, 2)])
}

func number(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(s)
	require.NoError(t, err)
	return n
}
