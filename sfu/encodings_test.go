package sfu

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestAnnouncedSizesRankEncodings(t *testing.T) {
	layer := func(rid string, width uint32) mesh.Encoding {
		return mesh.Encoding{RID: rid, Width: width, Height: width / 2}
	}
	for name, c := range map[string]struct {
		announced []mesh.Encoding
		rids      []string
		want      []mesh.Encoding
		known     bool
	}{
		"any RIDs":            {[]mesh.Encoding{layer("lo", 80), layer("hi", 320)}, []string{"hi", "lo"}, []mesh.Encoding{layer("lo", 80), layer("hi", 320)}, true},
		"names that mislead":  {[]mesh.Encoding{layer("q", 320), layer("h", 80)}, []string{"q", "h"}, []mesh.Encoding{layer("h", 80), layer("q", 320)}, true},
		"qualities as digits": {[]mesh.Encoding{layer("q", 80), layer("h", 320)}, []string{"2", "1"}, []mesh.Encoding{layer("2", 80), layer("1", 320)}, true},
		"RIDs without sizes":  {[]mesh.Encoding{layer("q", 80), layer("h", 320)}, []string{"x", "y"}, []mesh.Encoding{layer("x", 80), layer("y", 320)}, false},
		"one size of two":     {[]mesh.Encoding{layer("", 320)}, []string{"q", "h"}, []mesh.Encoding{layer("q", 320), {RID: "h"}}, true},
		"no simulcast":        {[]mesh.Encoding{layer("", 320)}, nil, []mesh.Encoding{layer("", 320)}, true},
	} {
		got, known := rankEncodings(mesh.Source{Kind: mesh.Video, Encodings: c.announced}, c.rids, true)
		require.Equal(t, c.want, got, name)
		require.Equal(t, c.known, known, name)
	}
}
