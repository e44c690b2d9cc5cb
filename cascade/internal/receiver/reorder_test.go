package receiver

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

const ms = time.Millisecond

// sourceFlow is a Flow that writes to a source.
type sourceFlow struct{ *rtpstream.Source }

func (f *sourceFlow) IsAudio() bool { return f.Source != nil && f.Info.Audio }

func (f *sourceFlow) Write(s *rtpstream.Stream, p *rtpstream.Packet, _ bool, _ time.Duration) {
	s.Write(p)
}

func TestReorderIsBounded(t *testing.T) {
	var r reorder
	tr := loss.NewTracker(500 * ms)
	tr.Receive(1, false, ms)
	tr.Receive(3, false, ms)
	orders := make([]flowOrder, 2)
	orders[1].enc[0] = streamOrder{last: 1, started: true}
	flow, cam := new(sourceFlow), linktest.NewCamera("TR_1", false, 1)
	full := 0
	for i := range maxHeld + 10 {
		p := cam.Packet(0)
		p.SequenceNumber = uint16(10 + i)
		if old, evicted := r.hold(heldPacket{
			Inbound: wire.Inbound{Header: wire.Header{Flow: 1}, Packet: p, At: ms}, seq: tr.Base + uint64(1000-i), flow: flow,
		}); evicted {
			full++
			old.Packet.Release()
		}
	}
	require.Equal(t, 10, full)
	_, _, ok := r.release(tr, orders, 0, ms)
	require.False(t, ok)
	require.Equal(t, ms+loss.MinHold, r.due(tr))
	_, _, ok = r.release(tr, orders, 0, ms+loss.MinHold)
	require.True(t, ok)
	r.clear()
	require.Equal(t, never, r.due(tr))
}
