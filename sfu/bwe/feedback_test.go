package bwe

import (
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// arrivals decodes a message.
func arrivals(t testing.TB, raw []byte) (base uint16, at []time.Duration, err error) {
	t.Helper()
	f, err := parseFeedback(raw)
	if err != nil {
		return 0, nil, err
	}
	for f.count > 0 {
		a, n, came := f.next()
		if !came {
			a = never
		}
		at = append(at, slices.Repeat([]time.Duration{a}, n)...)
	}
	return f.base, at, nil
}

// Messages written by hand from draft-holmer-rmcat-transport-wide-cc-extensions-01 §3.1.
func TestFeedbackFormat(t *testing.T) {
	const ms = time.Millisecond
	head := func(length, base, count string) string {
		return "8fcd" + length + "0000000100000002" + base + count + "00000207"
	}
	tests := []struct {
		name string
		hex  string
		want []time.Duration
		err  error
	}{
		{"a run of three received, 1 ms apart", head("0006", "fffe", "0003") + "2003" + "040404" + "000000", []time.Duration{129 * ms, 130 * ms, 131 * ms}, nil},
		{"a run of three lost", head("0005", "0001", "0003") + "0003" + "0000", []time.Duration{never, never, never}, nil},
		{"a vector of single bits: received, lost, received", head("0005", "0001", "0003") + "a800" + "0408", []time.Duration{129 * ms, never, 131 * ms}, nil},
		{"a vector of two bits: large, lost, small, back by 1 ms", head("0006", "0001", "0004") + "e180" + "0400" + "04" + "fffc" + "00", []time.Duration{384 * ms, never, 385 * ms, 384 * ms}, nil},
		{"two chunks, the first a run", head("0006", "0001", "0003") + "0002" + "a000" + "04000000", []time.Duration{never, never, 129 * ms}, nil},
		{"no packets", head("0004", "0001", "0000"), nil, nil},
		{"padding instead of a delta", "afcd0006" + "0000000100000002" + "00010003" + "00000207" + "2003" + "040404000004", nil, errShortFeedback},
		{"a reserved symbol", head("0005", "0001", "0001") + "6001" + "0000", nil, errSymbol},
		{"more packets than chunks", head("0005", "0001", "0009") + "0003" + "0002", nil, errShortFeedback},
		{"more packets than deltas", head("0005", "0001", "0003") + "2003" + "0404", nil, errShortFeedback},
		{"longer than the packet", head("0009", "0001", "0003") + "2003" + "0404", nil, errShortFeedback},
		{"shorter than its head", head("0003", "0001", "0000"), nil, errShortFeedback},
		{"another format", "81cd" + "0004" + "000000010000000200010000" + "00000207", nil, errNoFeedback},
		{"nothing", "", nil, errNoFeedback},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			raw, err := hex.DecodeString(tt.hex)
			if err != nil {
				t.Fatal(err)
			}
			_, got, err := arrivals(t, raw)
			if !errors.Is(err, tt.err) || !slices.Equal(got, tt.want) {
				t.Errorf("got %v, %v, want %v, %v", got, err, tt.want, tt.err)
			}
		})
	}
}

// Decoding returns what was encoded, for any losses and reordering.
func TestFeedbackRoundTrip(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		want := make([]time.Duration, 1+rnd.IntN(60))
		at, loss := time.Duration(rnd.IntN(1<<20))*referenceUnit, rnd.Float64()
		for i := range want {
			if want[i] = never; rnd.Float64() > loss {
				at += time.Duration(rnd.IntN(400)-50) * deltaUnit
				want[i] = max(at, 0)
			}
		}
		base := uint16(rnd.Uint32())
		b := appendFeedback(nil, base, 0, want)
		got, ats, err := arrivals(t, append(b, "behind it"...))
		if err != nil || got != base || !slices.Equal(ats, want) {
			t.Fatalf("%d, %v, %v\nwant %d, %v\nfrom %x", got, ats, err, base, want, b)
		}
	}
}

// The time for a message depends on its length, not on the number of packets that it claims to cover.
func TestFeedbackForManyPackets(t *testing.T) {
	lost := appendFeedback(nil, 0, 0, slices.Repeat([]time.Duration{never}, 0xffff))
	f, err := parseFeedback(lost)
	if err != nil {
		t.Fatal(err)
	}
	steps := 0
	for ; f.count > 0; steps++ {
		f.next()
	}
	if steps > len(lost) {
		t.Errorf("%d bytes took %d steps", len(lost), steps)
	}
}

func FuzzFeedback(f *testing.F) {
	f.Add(appendFeedback(nil, 65530, 1, []time.Duration{time.Second, never, time.Second + 20*time.Millisecond, 2 * time.Second, 1500 * time.Millisecond, never}))
	f.Add(appendFeedback(nil, 0, 2, slices.Repeat([]time.Duration{3 * time.Second}, 40)))
	f.Add(appendFeedback(nil, 0, 3, slices.Repeat([]time.Duration{never}, 8000)))
	f.Add([]byte("\x8f\xcd\x00\x05\x00\x00\x00\x01\x00\x00\x00\x02\x00\x00\xff\xff\xff\xff\xff\x00\x1f\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		// The estimator accepts the same messages as the parser, and its estimate stays within the bounds.
		base, at, err := arrivals(t, raw)
		var want, lost []uint16
		for i := range at {
			if at[i] == never && len(want) < 100 {
				want = append(want, base+uint16(i))
			}
		}
		if EachLoss(raw, 100, func(number uint16) { lost = append(lost, number) }); !slices.Equal(lost, want) {
			t.Fatalf("lost %v, want %v", lost, want)
		}
		e := New(DefaultConfig())
		e.Wish(5_000_000, 0)
		now := time.Duration(0)
		for n := range uint64(100) {
			now += 5 * time.Millisecond
			e.Sent(n, 1000, now, 0)
		}
		for range 3 {
			now += 50 * time.Millisecond
			if got := e.Feedback(raw, now); (got == nil) != (err == nil) {
				t.Fatalf("%v, but %d packets and %v", got, len(at), err)
			}
			e.Tick(now)
			e.Probe(now)
			if b := e.Estimate(); b < e.cfg.Floor || b > e.cfg.Ceiling {
				t.Fatalf("estimate %d", b)
			}
		}
	})
}
