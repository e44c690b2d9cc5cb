package fec

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/testneed"
)

// If a block cannot be recovered, its missing packets are requested once before the first retransmission can arrive.
// These must suffice to recover the rest. The packets are those of frames, so successive ones have the same length.
func TestRequestedPacketsSuffice(t *testing.T) {
	testneed.WithoutRace(t)
	c := newCodec()
	told, blind, enough, asked, needed := 0, 0, 0, 0, 0
	for round := range 400 {
		tr := loss.NewTracker(time.Second)
		c.seq = 0
		c.dec.Clear()
		c.dec.packets, c.dec.symbolAt = make([]keptPacket, maxKept), 1
		n := 60 + c.rng.IntN(60)
		sent, h, bodies := c.sendFrames(n, Plan{loss: 0.05, burst: 4})
		path := linktest.NewGilbert(uint64(round), 0.14, 5)
		lost := make(map[int]bool)
		var lens, sizes []int
		for i := range sent {
			if lost[i] = path.Lost(); lost[i] {
				lens = append(lens, wire.SymbolBytes(&sent[i].Header, sent[i].Size))
				continue
			}
			seq, _ := tr.Receive(sent[i].Header.LinkSeq, false, ms)
			c.dec.keep(seq, &sent[i], ms)
		}
		tr.Announce(h.Base+uint32(h.Packets)-1, ms)
		var b *block
		for i := range h.Parity {
			if path.Lost() {
				continue
			}
			sizes = append(sizes, c.enc.sizes[i])
			h.Index = i
			if at, got := c.arrivesAt(t, tr.Extend(h.Base), h, bodies[i]); at != nil {
				b = at
				for i := range got {
					tr.Receive(got[i].Header.LinkSeq, true, ms)
					got[i].Packet.Release()
				}
				c.dec.requestLost(tr, b.base, ms)
			}
		}
		left := leftOver(lens, append([]int(nil), sizes...))
		if b != nil && left > 0 {
			if !b.settled {
				require.LessOrEqual(t, c.dec.nextOverdue(), ms+BurstSpread+symbolGrace, "it does not wait for the next block")
				c.dec.requestLost(tr, 0, c.dec.nextOverdue())
			}
			var got []wire.Inbound
			for _, seq := range tr.Collect(ms, 150*ms, blockPatience, nil) {
				asked++
				c.dec.keep(seq, &sent[seq-b.base], ms)
			}
			got = c.dec.solveBlock(b, ms)
			for i := range got {
				got[i].Packet.Release()
			}
			needed += left
			switch {
			case len(lens) <= len(sizes):
				told++
				require.True(t, b.done, "round %d: the symbols tell how long all %d are", round, len(lens))
			case b.done:
				enough++
				fallthrough
			default:
				blind++
			}
		}
		for i := range sent {
			sent[i].Packet.Release()
		}
	}
	t.Logf("%d blocks of known lengths, %d of others, enough for %d; asked for %d packets of %d", told, blind, enough, asked, needed)
	require.Greater(t, told, 50)
	require.Greater(t, blind, 10)
	require.Greater(t, float64(enough), 0.9*float64(blind))
	require.Less(t, float64(asked), 0.8*float64(needed))
}

// sendFrames returns a block of packets as cameras and microphones send them.
func (c *codec) sendFrames(n int, plan Plan) (sent []wire.Inbound, h wire.ParityHeader, bodies [][]byte) {
	c.enc = BlockEncoder{LastPackets: n}
	c.enc.Follow(NewLadder(plan), GradedCode)
	for left, size := 0, 0; len(sent) < n; left-- {
		if left <= 0 {
			left, size = 1+c.rng.IntN(8), 100
			if left > 1 {
				size = 500 + c.rng.IntN(650)
			}
		}
		in := c.packet()
		in.Header.Total, in.Header.Second, in.Size = 0, false, size
		in.Packet.Buffer()[0] = 0x80
		if err := in.Packet.Parse(size); err != nil {
			panic(err)
		}
		sent = append(sent, in)
		c.enc.Add(c.seq, &in.Header, c.raw(&in), ms)
	}
	h = c.enc.Finish()
	for i := range h.Parity {
		h.Index = i
		bodies = append(bodies, wire.AppendParity(nil, h, c.enc.rows[i][:c.enc.sizes[i]]))
	}
	return sent, h, bodies
}
