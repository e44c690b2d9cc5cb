package compose

import (
	"bytes"
	"cmp"
	"context"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// maxLead is how far the sound may be ahead of its times before packets are left out. An encoder that begins with a burst gets ahead by
// a part of it. Later gaps take the lead back.
const maxLead = 1000 * samplesPerMilli

// gapless passes on packets of sound end to end, and fills silences, mutes and losses with packets of its own. Most players ignore
// the times of packets, and Ogg has none (RFC 7845 §4.1).
type gapless struct {
	codec  string
	write  func(track.Frame) error
	cursor int64 // the end of the latest packet, in samples
	latest []byte
}

// add writes a packet after the gap before it. It leaves out a damaged one, and one for which the sound is too far ahead.
func (g *gapless) add(ctx context.Context, f track.Frame) error {
	samples := ffmpeg.Samples(g.codec, f.Data)
	if samples == 0 || g.cursor-toSamples(f.At) > maxLead {
		return nil
	}
	if err := g.fill(ctx, f.At); err != nil {
		return err
	}
	g.latest = f.Data
	return g.put(f.Data, samples)
}

// fill fills the gap up to a time.
func (g *gapless) fill(ctx context.Context, until time.Duration) error {
	gap := toSamples(until) - g.cursor
	if gap < minGap {
		return nil
	}
	packet := g.filler(gap)
	for range (gap + concealSamples/2) / concealSamples {
		if err := g.put(packet, concealSamples); err != nil || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
	}
	return nil
}

// filler returns the packet of concealSamples for a gap of so many samples.
func (g *gapless) filler(gap int64) []byte {
	const g711Samples = concealSamples * 8000 / ffmpeg.SampleRate
	switch {
	case g.codec == track.PCMU:
		return bytes.Repeat([]byte{0xff}, g711Samples)
	case g.codec == track.PCMA:
		return bytes.Repeat([]byte{0xd5}, g711Samples)
	case g.latest != nil && gap <= maxConcealed:
		return concealingOpus(g.latest)
	}
	return []byte{celt20ms, 0xff, 0xfe} // its first symbol is CELT's flag for silence (RFC 6716 §4.3)
}

func (g *gapless) put(packet []byte, samples int) error {
	at := fromSamples(g.cursor)
	g.cursor += int64(samples)
	return g.write(track.Frame{At: at, Keyframe: true, Data: packet})
}

// Parts of the first byte of an Opus packet (RFC 6716 §3.1).
const celt20ms, stereoBit = 0xf8, 0x04

// concealingOpus returns a packet of 20 ms without data, with the channels of another. It makes the decoder conceal a loss, or go on
// with comfort noise (RFC 6716 §3.2.1).
func concealingOpus(like []byte) []byte { return []byte{celt20ms | like[0]&stereoBit} }
