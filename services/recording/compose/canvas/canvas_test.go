package canvas

import (
	"bytes"
	"image"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
)

func plain(size image.Point, luma byte) Picture {
	p := NewPicture(size)
	p.fill(p.bounds(), color{luma, 128, 128})
	return p
}

func TestBuiltInFontCoversLatinGreekAndCyrillic(t *testing.T) {
	for _, r := range "Ada Núñez Łukasz Şebnem Σοφία Дмитрий Їжак…·" {
		require.True(t, has(builtIn(), r), "%c", r)
	}
}

func TestNamesAreText(t *testing.T) {
	require.Equal(t, "é %{pts} ':[x]; a b", string(printable("e\u0301 %{pts} ':[x];\x00\u202e a\n\tb")))
	require.Len(t, printable(strings.Repeat("x", 1<<20)), maxRunes)
	require.Equal(t, "a הד גבא b", string(visualOrder([]rune("a אבג דה b"))))
	var f fonts
	require.InDelta(t, 90, f.draw(strings.Repeat("W", 80), 12, 100).Rect.Dx(), 10, "a long name is cut to its place")
}

func TestPictureIsFittedIntoItsPlace(t *testing.T) {
	size, place := image.Pt(320, 180), image.Rect(100, 20, 260, 110)
	s := &scene.Scene{Tiles: []scene.Tile{{Place: place, Name: "Ada"}}}
	for _, picture := range []image.Point{{90, 90}, {20, 20}, {400, 400}} {
		frame := New(size).Paint(s, []Picture{plain(picture, 200)})
		row := frame.Pix[30*size.X:][:size.X]
		require.Equal(t, []int{134, 90}, []int{bytes.IndexByte(row, 200), bytes.Count(row, []byte{200})}, picture)
	}
}

// A frame depends on its scene and its pictures alone, whatever was painted before.
func FuzzPaint(f *testing.F) {
	f.Add("Ada", uint8(80), uint8(45), uint8(80), uint8(45))
	f.Add("\xff\u200d👩‍🚀", uint8(1), uint8(1), uint8(200), uint8(1))
	f.Add(strings.Repeat("Ж", 300), uint8(9), uint8(60), uint8(1), uint8(200))
	f.Fuzz(func(t *testing.T, name string, w, h, pw, ph uint8) {
		size := image.Pt(2*max(int(w), 1), 2*max(int(h), 1))
		s := &scene.Scene{Tiles: []scene.Tile{{Place: image.Rectangle{Max: size}, Name: name, Speaking: true, Muted: true}}}
		pictures := []Picture{plain(image.Pt(2*max(int(pw), 1), 2*max(int(ph), 1)), 200)}
		used, fresh := New(size), New(size)
		defer used.Close()
		defer fresh.Close()
		used.Paint(&scene.Scene{Card: name, Light: true}, nil)
		used.Paint(s, []Picture{{}})
		used.Paint(s, pictures)
		require.Equal(t, fresh.Paint(s, pictures), used.Paint(s, pictures))
	})
}
