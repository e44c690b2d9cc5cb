package rtpstream

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// red returns an Opus payload with redundant blocks and a primary one.
func red(primary string, older ...string) []byte {
	var out []byte
	for i, o := range older {
		out = append(out, 0x80|111)
		out = append(out, byte((len(older)-i)*960>>6), byte((len(older)-i)*960<<2)|byte(len(o)>>8), byte(len(o)))
	}
	out = append(out, 111)
	for _, o := range older {
		out = append(out, o...)
	}
	return append(out, primary...)
}

// RFC 2198 §3: the primary block is the last one and has no length field.
func TestParseRED(t *testing.T) {
	for name, tc := range map[string]struct {
		payload []byte
		want    string
	}{
		"primary alone":         {red("new"), "new"},
		"one older":             {red("new", "old"), "new"},
		"two older":             {red("new", "older", "old"), "new"},
		"an empty older block":  {red("new", ""), "new"},
		"nothing":               {nil, ""},
		"a header alone":        {[]byte{111}, ""},
		"half a header":         {[]byte{0x80 | 111, 0, 0}, ""},
		"no primary":            {red("", "old"), ""},
		"unterminated headers":  {[]byte{0xef, 0, 0, 0, 0xef, 0, 0, 0}, ""},
		"length beyond the end": {append([]byte{0xef, 0, 0, 9, 111}, "short"...), ""},
		"blocks of two formats": {append([]byte{0xef, 0, 0, 1, 0}, "ab"...), ""},
	} {
		t.Run(name, func(t *testing.T) {
			primary, payloadType, ok := ParseRED(tc.payload)
			require.Equal(t, tc.want != "", ok)
			if ok {
				require.Equal(t, tc.want, string(primary))
				require.EqualValues(t, 111, payloadType)
			}
		})
	}
}

func redPacket(pool *Pool, payload []byte) *Packet {
	p := pool.Get()
	b := p.Buffer()[:0]
	b = append(b, 0xb0, 0x80|63, 0, 7, 0, 0, 0, 9, 0, 0, 0, 5, 0xbe, 0xde, 0, 1, 0x10, 0x55, 0, 0)
	b = append(b, payload...)
	b = append(b, 0, 0, 3) // padding
	if err := p.Parse(len(b)); err != nil {
		panic(err)
	}
	return p
}

// RFC 2198 §3: the offset of a redundant block has 14 bits, its length 10.
func TestAppendRED(t *testing.T) {
	long, half := strings.Repeat("x", maxREDBytes), strings.Repeat("x", maxREDPayload/2)
	for name, tc := range map[string]struct {
		before, now string
		since       uint32
		lost        uint16 // packets between them
		want        []byte
	}{
		"one after the other":    {"old", "new", 960, 0, red("new", "old")},
		"after a loss":           {"old", "new", 1920, 1, []byte("\xef\x1e\x00\x03\x6foldnew")},
		"after a silence":        {"old", "new", 19200, 0, red("new")},
		"after padding":          {"", "new", 960, 0, red("new")},
		"after a long block":     {long, "new", 960, 0, red("new", long)},
		"after a block too long": {long + "x", "new", 960, 0, red("new")},
		"too long together":      {half, half, 960, 0, red(half)},
	} {
		t.Run(name, func(t *testing.T) {
			var pool Pool
			s := NewSource(SourceInfo{Audio: true, ClockRate: 48000, Encodings: 1}, &fakeFeedback{}).Stream(0)
			p, err := fill(&pool, rtpBytes(65535, 7, []byte(tc.before)...))
			require.NoError(t, err)
			s.Write(p)
			p, err = fill(&pool, rtpBytes(tc.lost, 7+tc.since, []byte(tc.now)...))
			require.NoError(t, err)
			s.Write(p)
			require.Equal(t, tc.want, AppendRED(nil, p, 111))
		})
	}
}

// The packet after a burst of up to three losses has them all.
func TestAppendREDWithDistance(t *testing.T) {
	for name, tc := range map[string]struct {
		comes func(i int) (payloadType uint8, payload string)
		want  string
	}{
		"plain": {
			func(i int) (uint8, string) { return 111, string(rune('a' + i)) },
			string(red("e", "b", "c", "d")),
		},
		"with redundancy": {
			func(i int) (uint8, string) { return 63, string(red(string(rune('a'+i)), string(rune('a'+i-1)))) },
			string(red("e", "b", "c", "d")),
		},
		"already with distance": {
			func(i int) (uint8, string) {
				return 63, string(red(string(rune('a'+i)), string(rune('a'+i-3)), string(rune('a'+i-2)), string(rune('a'+i-1))))
			},
			string(red("e", "b", "c", "d")),
		},
		"encrypted, but parseable": {
			func(i int) (uint8, string) { return 63, string(red(string(rune('a'+i)), "?")) },
			string(red("e", "?")),
		},
		"encrypted": {func(int) (uint8, string) { return 63, "\xefencrypted" }, "\xefencrypted"},
	} {
		t.Run(name, func(t *testing.T) {
			var pool Pool
			s := NewSource(SourceInfo{Audio: true, ClockRate: 48000, Encodings: 1, RED: 63}, &fakeFeedback{}).Stream(0)
			var latest *Packet
			for i := range 5 {
				payloadType, payload := tc.comes(i)
				raw := rtpBytes(uint16(i), uint32(i)*960, []byte(payload)...)
				raw[1] = payloadType
				p, err := fill(&pool, raw)
				require.NoError(t, err)
				s.Write(p)
				latest = p
			}
			require.Equal(t, tc.want, string(AppendRED(nil, latest, 111)))
		})
	}
}

func TestREDAllocs(t *testing.T) {
	var pool Pool
	p := redPacket(&pool, red("new", "old"))
	defer p.Release()
	require.Zero(t, testing.AllocsPerRun(100, func() {
		if _, _, ok := ParseRED(p.Payload()); !ok {
			panic("not read")
		}
	}))
}

func FuzzParseRED(f *testing.F) {
	f.Add(red("new", "older", "old"))
	f.Add(red("new"))
	f.Add([]byte{0xef, 0xff, 0xff, 0xff, 0x6f})
	f.Fuzz(func(t *testing.T, payload []byte) {
		primary, payloadType, ok := ParseRED(payload)
		if !ok {
			return
		}
		if len(primary) == 0 || payloadType > 127 || !bytes.HasSuffix(payload, primary) {
			t.Fatalf("%d bytes of type %d", len(primary), payloadType)
		}
		// The primary block is preceded by the headers and the redundant blocks they describe.
		before := 0
		for head := 0; payload[head]&0x80 != 0; head += 4 {
			before += 4 + int(binary.BigEndian.Uint16(payload[head+2:])&maxREDBytes)
		}
		if before+1+len(primary) != len(payload) {
			t.Fatalf("%d + 1 + %d of %d", before, len(primary), len(payload))
		}
	})
}
