package media

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// leave sends packets of 100 bytes while p allows it.
func (p *pacer) leave() (bytes int) {
	for ; p.ready(); bytes += 100 {
		p.debt += 100
	}
	return bytes
}

// A probe keeps its rate if the goroutine runs late: 800 kbit/s are 100 bytes a millisecond.
func TestPacerCatchesUpWithAProbe(t *testing.T) {
	for name, every := range map[string]time.Duration{"in time": backlogTick, "late": 30 * time.Millisecond, "as late as it may be": pacerCatchUp} {
		t.Run(name, func(t *testing.T) {
			var p pacer
			p.advance(800_000, false, time.Second)
			p.advance(800_000, true, time.Second)
			now, bytes := time.Second, p.leave()
			for now < 2*time.Second {
				now += every
				p.advance(800_000, true, now)
				bytes += p.leave()
			}
			require.InDelta(t, 100*(now-time.Second).Milliseconds(), bytes, 1000)
		})
	}
}

// An idle period earns no burst, and after a long delay only a part of the missed packets leaves at once.
func TestPacerSavesLittle(t *testing.T) {
	var p pacer
	p.advance(800_000, false, time.Second)
	p.advance(800_000, false, 2*time.Second)
	require.Equal(t, 4000, p.leave(), "a picture")
	p.advance(800_000, true, 3*time.Second)
	require.Equal(t, 500, p.leave(), "a probe begins")
	p.advance(800_000, true, 4*time.Second)
	require.Equal(t, 5500, p.leave())
	p.advance(800_000, false, 5*time.Second)
	require.Equal(t, 4000, p.leave())

	p.hold(queuedPacket{}, 10)
	p.advance(800_000, false, 6*time.Second)
	require.Equal(t, 9000, p.leave(), "something waited for its turn")
}

// frame writes a VP8 frame in several packets to the source, with or without its end.
func (x *bench) frame(key bool, packets int, whole bool) {
	x.write(0, key)
	ts := uint32(x.seq) * 3000
	payload := append([]byte(nil), x.payload...)
	payload[0] &^= 0x10 // not the first of its partition
	for i := 1; i < packets; i++ {
		x.seq++
		x.putAt(0, ts, whole && i == packets-1, payload)
	}
}

// A client without RTX gets padding between pictures, with sequence numbers of the video stream. Lost padding is
// retransmitted bit for bit, as the nonce is the same.
func TestPaddingAmongPictures(t *testing.T) {
	x, client := numberedBench(t, Binding{SSRC: 7, PayloadType: 96})
	g := x.g
	g.bandwidth.padding.Store(100)
	by, soon := g.paddingSender()
	require.Nil(t, by, "nothing was sent")
	require.True(t, soon)
	x.frame(true, 3, true)
	x.drain(1)
	by, _ = g.paddingSender()
	require.Equal(t, x.s, by)
	require.True(t, x.s.pad(x.buf.out))
	require.True(t, x.s.pad(x.buf.out))
	x.frame(false, 2, false)
	x.drain(1)
	by, soon = g.paddingSender()
	require.Nil(t, by, "a picture is under way")
	require.True(t, soon)
	require.False(t, x.s.pad(x.buf.out))
	x.buf.out.flush()
	first, _ := client.packet()
	var lost []byte
	for i, empty := range []bool{false, false, true, true, false, false} {
		p, sealed := client.packet()
		require.EqualValues(t, 7, p.SSRC)
		require.Equal(t, first.SequenceNumber+1+uint16(i), p.SequenceNumber)
		require.Equal(t, numberOf(t, &first)+1+uint16(i), numberOf(t, &p))
		require.Equal(t, empty, len(p.Payload) == 0)
		if empty {
			require.EqualValues(t, 96, p.PayloadType)
			require.False(t, p.Marker)
			require.GreaterOrEqual(t, int(p.PaddingSize), 100)
			lost = sealed
		}
	}
	client.none()

	x.s.retransmit(first.SequenceNumber+4, x.buf.out)
	x.buf.out.flush()
	require.NoError(t, client.conn.SetReadDeadline(time.Now().Add(patience)))
	n, err := client.conn.Read(client.raw)
	require.NoError(t, err)
	require.Equal(t, lost, client.raw[:n])

	// While the picture is paused, padding shows when it fits again; then it goes on.
	x.s.mu.Lock()
	x.s.rewriter.SetTarget(layers.NoEncoding)
	x.s.mu.Unlock()
	require.True(t, x.s.pad(x.buf.out))
	x.s.retarget(time.Second)
	x.frame(true, 2, true)
	x.drain(time.Second)
	x.buf.out.flush()
	for i := range uint16(3) {
		p, _ := client.packet()
		require.Equal(t, first.SequenceNumber+7+i, p.SequenceNumber)
		require.Equal(t, i == 0, len(p.Payload) == 0)
	}
}

// A probe waits for the end of a picture, but not forever, and never adds padding to audio.
func TestProbesWaitForTheEndOfAPicture(t *testing.T) {
	x := newBench(t, mesh.Video, 1, Binding{SSRC: 7, PayloadType: 96, TWCCID: 5})
	g := x.g
	g.bandwidth.padding.Store(100)
	g.bandwidth.probing.Store(true)
	x.frame(true, 2, false)
	x.drain(1)
	require.True(t, g.sendProbePadding(time.Second, x.buf))
	require.True(t, g.sendProbePadding(time.Second+maxPictureTime-1, x.buf))
	require.Zero(t, valueOf(t, x.s.metrics.probesEmpty))
	require.False(t, g.sendProbePadding(time.Second+maxPictureTime, x.buf))
	require.EqualValues(t, 1, valueOf(t, x.s.metrics.probesEmpty))

	a := newBench(t, mesh.Audio, 1, Binding{SSRC: 7, PayloadType: 111, TWCCID: 5})
	a.putAt(0, 960, true, []byte{1, 2, 3})
	a.drain(1)
	a.g.bandwidth.twcc.Store(true)
	by, soon := a.g.paddingSender()
	require.Nil(t, by)
	require.False(t, soon)
}
