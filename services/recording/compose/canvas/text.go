package canvas

import (
	"image"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/image/font"
	"golang.org/x/image/font/gofont/gomedium"
	"golang.org/x/image/font/opentype"
	"golang.org/x/image/font/sfnt"
	"golang.org/x/image/math/fixed"
	"golang.org/x/text/unicode/norm"
)

const (
	maxRunes     = 100
	maxFontFiles = 2000
)

var fontFolders = []string{"/usr/share/fonts", "/usr/local/share/fonts", "/System/Library/Fonts", "/Library/Fonts"}

var builtIn = sync.OnceValue(func() *sfnt.Font {
	f, err := sfnt.Parse(gomedium.TTF)
	if err != nil {
		panic("canvas: the built-in font: " + err.Error())
	}
	return f
})

// fonts finds a font for each character. The zero value is ready.
type fonts struct {
	chosen map[rune]*sfnt.Font
	extra  []*sfnt.Font // installed fonts that were needed
	files  []*os.File   // of extra
}

// draw returns a line of text of a height in pixels. A text wider than width ends in an ellipsis.
func (f *fonts) draw(text string, height, width int) *image.Alpha {
	faces := map[*sfnt.Font]font.Face{}
	faceOf := func(r rune) font.Face {
		chosen := f.fontOf(r)
		if faces[chosen] == nil {
			faces[chosen], _ = opentype.NewFace(chosen, &opentype.FaceOptions{Size: float64(max(height, 1)), DPI: 72}) // never fails
		}
		return faces[chosen]
	}
	measure := func(runes []rune) (w fixed.Int26_6) {
		for _, r := range runes {
			advance, _ := faceOf(r).GlyphAdvance(r)
			w += advance
		}
		return w
	}
	runes := printable(text)
	for len(runes) > 1 && measure(runes).Ceil() > width {
		runes = append(runes[:len(runes)-2], '…')
	}
	mask := image.NewAlpha(image.Rect(0, 0, max(0, min(measure(runes).Ceil(), width)), height*3/2))
	pen := font.Drawer{Dst: mask, Src: image.Opaque, Dot: fixed.P(0, height*11/10)}
	for _, r := range visualOrder(runes) {
		pen.Face = faceOf(r)
		pen.DrawString(string(r))
	}
	return mask
}

// printable composes accents, turns white space into single spaces, and drops control characters.
func printable(text string) []rune {
	text = strings.Join(strings.Fields(norm.NFC.String(text[:min(len(text), 16*maxRunes)])), " ")
	runes := slices.DeleteFunc([]rune(text), func(r rune) bool { return !unicode.IsGraphic(r) || unicode.Is(unicode.Variation_Selector, r) })
	return runes[:min(len(runes), maxRunes)]
}

// visualOrder reverses each run of Hebrew or Arabic, with the spaces inside it.
func visualOrder(runes []rune) []rune {
	leftward := func(r rune) bool { return unicode.In(r, unicode.Hebrew, unicode.Arabic) }
	for start := 0; start < len(runes); start++ {
		if !leftward(runes[start]) {
			continue
		}
		end := start
		for i := start; i < len(runes) && (leftward(runes[i]) || runes[i] == ' '); i++ {
			if runes[i] != ' ' {
				end = i
			}
		}
		slices.Reverse(runes[start : end+1])
		start = end
	}
	return runes
}

func (f *fonts) fontOf(r rune) *sfnt.Font {
	if f.chosen[r] != nil {
		return f.chosen[r]
	}
	if f.chosen == nil {
		f.chosen = map[rune]*sfnt.Font{}
	}
	known := append([]*sfnt.Font{builtIn()}, f.extra...)
	if i := slices.IndexFunc(known, func(font *sfnt.Font) bool { return has(font, r) }); i >= 0 {
		f.chosen[r] = known[i]
	} else {
		f.chosen[r] = f.search(r)
	}
	return f.chosen[r]
}

// search returns the first installed font that has a character, or else the built-in font, which draws a box.
func (f *fonts) search(r rune) *sfnt.Font {
	for _, name := range installed() {
		file, err := os.Open(name)
		if err != nil {
			continue
		}
		if all, err := sfnt.ParseCollectionReaderAt(file); err == nil {
			if font, err := all.Font(0); err == nil && has(font, r) {
				f.extra, f.files = append(f.extra, font), append(f.files, file)
				return font
			}
		}
		_ = file.Close()
	}
	return builtIn()
}

// has reports whether a font has an outline for a character. Fonts of coloured bitmaps have none.
func has(f *sfnt.Font, r rune) bool {
	index, err := f.GlyphIndex(nil, r)
	if err != nil || index == 0 {
		return false
	}
	_, err = f.LoadGlyph(nil, index, fixed.I(16), nil)
	return err == nil
}

// installed lists the font files of this machine, those without serifs first.
var installed = sync.OnceValue(func() []string {
	var plain, others []string
	for _, folder := range fontFolders {
		_ = filepath.WalkDir(folder, func(name string, _ fs.DirEntry, _ error) error {
			switch base := strings.ToLower(filepath.Base(name)); {
			case len(plain)+len(others) >= maxFontFiles:
				return fs.SkipAll
			case !slices.Contains([]string{".ttf", ".otf", ".ttc"}, filepath.Ext(base)):
			case strings.Contains(base, "sans") && !strings.Contains(base, "bold") && !strings.Contains(base, "mono"):
				plain = append(plain, name)
			default:
				others = append(others, name)
			}
			return nil
		})
	}
	return append(plain, others...)
})

func (f *fonts) close() {
	for _, file := range f.files {
		_ = file.Close()
	}
	*f = fonts{}
}
