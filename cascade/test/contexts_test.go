package test

import (
	"bytes"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// TestContextsOverALossyLink: every packet arrives unchanged, despite losses, streams that start anew and timestamps
// that jump and wrap. Nearly all packets have a compressed header.
func TestContextsOverALossyLink(t *testing.T) {
	testneed.SlowWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(40 * time.Millisecond)
		path := linktest.NewGilbert(3, 0.02, 1)
		cut, whole := 0, 0
		h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, b []byte) bool {
			for rest := b; from == "a" && len(rest) > 0; {
				f, next, err := wire.Next(rest)
				require.NoError(t, err)
				switch {
				case f.Compressed():
					cut++
				case f.Short() || f.Type == wire.TypeMedia:
					whole++
				}
				rest = next
			}
			return path.Lost()
		})
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 1)
		source := cam.Source
		a.offer("TR_1", source)
		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		sink := &linktest.Screen{}
		r.Media().Subscribe(sink).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)

		var pool rtpstream.Pool
		sent := map[uint16][]byte{}
		seq, timestamp, ssrc := uint16(65000), uint32(1<<32-90*2000), uint32(1)
		for i := range 3000 {
			switch i {
			case 1000:
				ssrc, timestamp, seq = 2, 12345, 20000
			case 2000:
				timestamp += 1 << 31
			}
			octets := uint16(0x8060)
			if i%5 == 4 {
				octets |= 0x80
			}
			p := pool.Get()
			rtp := linktest.RTPPacket(octets, seq, timestamp, ssrc, bytes.Repeat([]byte{byte(i)}, 200)...)
			copy(p.Buffer(), rtp)
			require.NoError(t, p.Parse(len(rtp)))
			p.Stream, p.AudioLevel = source.Stream(0), rtpstream.NoAudioLevel
			source.Stream(0).Write(p)
			p.Release()
			sent[seq] = rtp
			seq++
			if i%5 == 4 {
				timestamp += 3000
			}
			time.Sleep(4 * time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		h.SetDrop(nil)
		arrived := sink.Packets()
		for _, got := range arrived {
			want := sent[binary.BigEndian.Uint16(got[2:])]
			require.Equal(t, want, got)
		}
		require.GreaterOrEqual(t, len(arrived), 2990)
		require.Greater(t, cut, 2000)
		require.Less(t, whole, 900, "%d were cut", cut)
		require.Zero(t, b.status(t, "a").Drops["garbage"])
	})
}
