package rtpstream

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// allocations are encoded video layers allocations and the encodings they name. The first four are Chromium's, for VP8 in three
// encodings, with some switched off by the page.
var allocations = []struct {
	name, raw string // raw is hexadecimal
	sent      EncodingSet
}{
	{"three encodings", "21a83c5a9601c801ac02f403d8048407dc0b013f00b30f027f01670f04ff02cf0f", 0b111},
	{"the first two", "51a03c5a9601c801ac02f403", 0b011},
	{"the first and the last", "a01010a03c5a9601d8048407dc0b013f00b30f04ff02cf0f", 0b101},
	{"the first", "01803c5a9601013f00b33c", 0b001},
	{"nothing", "00", 0},
	{"the second of two", "50010064", 0b10},
	{"three spatial layers of one stream", "0754010203040506", 0b1},
	{"the maximum", "3f00000000" + strings.Repeat("01", 16), 0b1111},
}

func TestParseAllocation(t *testing.T) {
	for _, tc := range allocations {
		t.Run(tc.name, func(t *testing.T) {
			raw, err := hex.DecodeString(tc.raw)
			require.NoError(t, err)
			sent, err := ParseAllocation(raw)
			require.NoError(t, err)
			require.Equal(t, tc.sent, sent)
			_, err = ParseAllocation(raw[:len(raw)-1])
			require.ErrorIs(t, err, ErrAllocation)
			_, err = ParseAllocation(append(raw, 1))
			require.ErrorIs(t, err, ErrAllocation)
		})
	}
	for name, raw := range map[string][]byte{
		"empty": nil, "no layers": {0x20, 0, 0}, "unterminated rate": {0x01, 0, 0x80, 0x80, 0x80, 0x80, 0x80, 0},
	} {
		_, err := ParseAllocation(raw)
		require.ErrorIs(t, err, ErrAllocation, name)
	}
}

func FuzzAllocation(f *testing.F) {
	for _, x := range allocations {
		raw, err := hex.DecodeString(x.raw)
		require.NoError(f, err)
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		sent, err := ParseAllocation(raw)
		switch {
		case err != nil && sent != 0:
			t.Fatalf("%b from a malformed allocation", sent)
		case sent&^AllEncodings != 0:
			t.Fatalf("%b", sent)
		case err == nil && sent == 0 && len(raw) != 1:
			t.Fatal("no active stream, but not a single zero octet")
		case err == nil && len(raw) > 3+4+5*64+5*16:
			t.Fatalf("%d octets", len(raw))
		}
	})
}
