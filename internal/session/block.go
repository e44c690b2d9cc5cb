package session

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file has the format of a block: a sequence of entries, each of which begins with its type. Numbers are the varints of encoding/binary,
// and a text is its length and its bytes.
//
//	sample  │ 0 │ mask │ for each bit of the mask, from the lowest: the change of that column since the block's previous sample
//	event   │ 1 │ milliseconds since Block.From │ milliseconds that it lasted │ kind │ detail
//	regions │ 2 │ Path.From │ Path.Via             They hold for the samples that follow.
//
// Columns are only added at the end, and a reader skips those that it does not know.

// Block is a part of a leg's timeline. It can be read without the others.
type Block struct {
	From time.Time `json:"from"` // identifies the block within its leg; the entries were written within BlockSpan of it
	Data []byte    `json:"data"`
}

// BlockSpan is the time after which a log begins a new block.
const BlockSpan = 5 * time.Minute

const (
	sampleEntry = iota
	eventEntry
	regionsEntry
)

// ErrDamaged means that a block does not follow the format.
var ErrDamaged = errors.New("session: a block is damaged")

const (
	tick        = 100 * time.Millisecond // the unit of a sample's times
	columnCount = 24
	maxValue    = 1 << 30 // Values are cut to this, so that no arithmetic on them overflows.
)

// columns has the values of a sample as they are stored.
type columns [columnCount]int64

// coder passes each field of a sample to or from its column.
type coder struct {
	columns *columns
	next    int
	reads   bool
}

// sample lists the columns after the first, which has the ticks between the previous sample's end and this one's beginning. Those that change
// most often come first, so that the mask is short.
func (c *coder) sample(s *Sample) {
	c.next = 1
	c.rate(&s.Up.Kbps)
	c.rate(&s.Down.Kbps)
	c.integer(&s.RTTMs, 1)
	c.integer(&s.Up.JitterMs, 1)
	c.integer(&s.Down.JitterMs, 1)
	c.fraction(&s.Node.CPU, 100)
	c.integer(&s.Up.FPS, 1)
	c.integer(&s.Down.FPS, 1)
	c.integer(&s.Path.RTTMs, 1)
	c.fraction(&s.MOS, 20)
	c.fraction(&s.Up.Loss, 1000)
	c.fraction(&s.Down.Loss, 1000)
	c.fraction(&s.Path.Loss, 1000)
	c.fraction(&s.Path.Unrepaired, 1000)
	for _, ms := range [...]*int{&s.SpanMs, &s.Node.StallMs, &s.Up.FrozenMs, &s.Down.FrozenMs, &s.Path.FrozenMs} {
		c.integer(ms, int(tick.Milliseconds()))
	}
	for _, layer := range [...]*Layer{&s.Up.Layer, &s.Up.Wanted, &s.Down.Layer, &s.Down.Wanted} {
		c.integer((*int)(layer), 1)
	}
}

// exchange stores a value in the next column, or returns what that has.
func (c *coder) exchange(value float64) float64 {
	column := &c.columns[c.next]
	c.next++
	if !c.reads {
		if *column = 0; value > 0 { // NaN is not.
			*column = int64(math.Round(min(value, maxValue)))
		}
	}
	return float64(min(max(*column, 0), maxValue))
}

func (c *coder) integer(v *int, unit int) {
	*v = int(min(c.exchange(float64(*v)/float64(unit))*float64(unit), maxValue))
}

func (c *coder) fraction(v *float64, steps float64) { *v = c.exchange(*v*steps) / steps }

// rate uses a logarithmic scale, on which the usual changes take one byte.
func (c *coder) rate(v *int) {
	const steps = 50
	*v = int(math.Round(min(math.Expm1(c.exchange(math.Log1p(float64(*v))*steps)/steps), maxValue)))
}

// blockWriter appends to a block.
type blockWriter struct {
	Block
	events    int
	dropping  bool // The block has its event of the kind Dropped.
	last      columns
	ticks     int64 // from Block.From to the end of the latest sample
	from, via mesh.Region
}

// sample appends s, and rounds it as it is stored.
func (w *blockWriter) sample(s *Sample) {
	if s.Path.From != w.from || s.Path.Via != w.via {
		w.from, w.via = s.Path.From, s.Path.Via
		w.Data = appendText(appendText(append(w.Data, regionsEntry), string(w.from)), string(w.via))
	}
	var now columns
	(&coder{columns: &now}).sample(s)
	end := int64(s.At.Sub(w.From).Round(tick) / tick)
	now[0], w.ticks = end-int64(s.SpanMs)/tick.Milliseconds()-w.ticks, end
	var mask uint64
	for i := range now {
		if now[i] != w.last[i] {
			mask |= 1 << i
		}
	}
	w.Data = binary.AppendUvarint(append(w.Data, sampleEntry), mask)
	for i := range now {
		if now[i] != w.last[i] {
			w.Data = binary.AppendVarint(w.Data, now[i]-w.last[i])
		}
	}
	w.last = now
}

func (w *blockWriter) event(e Event) {
	w.events++
	w.Data = binary.AppendVarint(append(w.Data, eventEntry), e.At.Sub(w.From).Milliseconds())
	w.Data = binary.AppendVarint(w.Data, int64(e.LastedMs))
	w.Data = appendText(appendText(w.Data, string(e.Kind)), e.Detail)
}

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// Decode returns the entries of a block in the order in which they were written. With ErrDamaged it returns those before the damage.
func (b Block) Decode() (samples []Sample, events []Event, _ error) { return b.DecodeAfter(0) }

// DecodeAfter is Decode without the entries that an earlier copy of the block had, which was of the given length.
func (b Block) DecodeAfter(length int) (samples []Sample, events []Event, _ error) {
	var (
		r         = blockReader{rest: b.Data}
		last      columns
		ticks     int64
		from, via mesh.Region
	)
	for len(r.rest) > 0 {
		wanted := len(b.Data)-len(r.rest) >= length
		switch r.unsigned() {
		case sampleEntry:
			for mask := r.unsigned(); mask != 0; mask &= mask - 1 {
				if i, change := bits.TrailingZeros64(mask), r.signed(); i < len(last) {
					last[i] += change
				}
			}
			s := Sample{Path: Path{From: from, Via: via}}
			(&coder{columns: &last, reads: true}).sample(&s)
			ticks += last[0] + int64(s.SpanMs)/tick.Milliseconds()
			if r.damaged = r.damaged || ticks < -maxValue || ticks > maxValue; wanted && !r.damaged {
				s.At = b.From.Add(time.Duration(ticks) * tick)
				samples = append(samples, s)
			}
		case eventEntry:
			e := Event{At: b.From.Add(time.Duration(r.signed()) * time.Millisecond), LastedMs: int(r.signed()), Kind: EventKind(r.text()), Detail: r.text()}
			if wanted && !r.damaged {
				events = append(events, e)
			}
		case regionsEntry:
			from, via = mesh.Region(r.text()), mesh.Region(r.text())
		default:
			r.damaged = true
		}
		if r.damaged {
			return samples, events, ErrDamaged
		}
	}
	return samples, events, nil
}

// blockReader returns zeros once it has met damage.
type blockReader struct {
	rest    []byte
	damaged bool
}

func (r *blockReader) unsigned() uint64 {
	v, n := binary.Uvarint(r.rest)
	if r.damaged = r.damaged || n <= 0; r.damaged {
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *blockReader) signed() int64 {
	v, n := binary.Varint(r.rest)
	if r.damaged = r.damaged || n <= 0 || v < -2*maxValue || v > 2*maxValue; r.damaged {
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *blockReader) text() string {
	n := r.unsigned()
	if r.damaged = r.damaged || n > uint64(len(r.rest)); r.damaged {
		return ""
	}
	text := string(r.rest[:n])
	r.rest = r.rest[n:]
	return text
}
