package photo

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"image/png"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// taken returns a JPEG whose upper left quarter is white, with an orientation and a place.
func taken(t testing.TB, orientation byte) []byte {
	m := image.NewGray(image.Rect(0, 0, 120, 80))
	draw.Draw(m, image.Rect(0, 0, 60, 40), image.White, image.Point{}, draw.Src)
	var b bytes.Buffer
	require.NoError(t, jpeg.Encode(&b, m, nil))
	exif := slices.Concat([]byte("Exif\x00\x00MM\x00\x2a\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00"), []byte{orientation}, []byte("\x00\x00 at home"))
	return slices.Concat(b.Bytes()[:2], []byte{0xff, 0xe1, 0, byte(len(exif) + 2)}, exif, b.Bytes()[2:])
}

// Exif 2.32 §4.6.4 says where the first row and column are shown.
func TestPhotoIsUprightAndBare(t *testing.T) {
	const near, far = Side / 4, 3 * Side / 4
	for i, white := range []image.Point{{near, near}, {far, near}, {far, far}, {near, far}, {near, near}, {far, near}, {far, far}, {near, far}} {
		out, err := Make(t.Context(), taken(t, byte(i+1)))
		require.NoError(t, err)
		require.NotContains(t, string(out), "at home")
		m, err := jpeg.Decode(bytes.NewReader(out))
		require.NoError(t, err)
		require.Equal(t, image.Rect(0, 0, Side, Side), m.Bounds())
		require.Greater(t, color.GrayModel.Convert(m.At(white.X, white.Y)).(color.Gray).Y, uint8(200), "orientation %d", i+1)
	}
}

func TestRefusals(t *testing.T) {
	_, err := Make(t.Context(), []byte(`<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>`))
	require.ErrorIs(t, err, ErrFormat)

	whole := taken(t, 1)
	_, err = Make(t.Context(), whole[:len(whole)-20])
	require.ErrorContains(t, err, "damaged")

	copy(whole[bytes.Index(whole, []byte{0xff, 0xc0})+5:], "\xff\xff\xff\xff") // its height and width
	_, err = Make(t.Context(), whole)
	require.ErrorContains(t, err, "65535 × 65535")
}

func FuzzMake(f *testing.F) {
	var dot bytes.Buffer
	require.NoError(f, png.Encode(&dot, image.NewNRGBA(image.Rect(0, 0, 1, 3))))
	f.Add(dot.Bytes())
	f.Add(taken(f, 6))
	f.Fuzz(func(t *testing.T, data []byte) {
		orientation(data)
		if out, err := Make(t.Context(), data); err == nil {
			size, err := jpeg.DecodeConfig(bytes.NewReader(out))
			require.NoError(t, err)
			require.Equal(t, []int{Side, Side}, []int{size.Width, size.Height})
		}
	})
}
