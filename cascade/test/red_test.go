package test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Audio with redundancy (RFC 2198) crosses a link as it was published.
func TestRedundantAudioCrosses(t *testing.T) {
	const redundant = "\xef\x0f\x00\x03\x6foldnew"
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		mic := linktest.NewCamera("TR_1", true, 1)
		mic.Source = rtpstream.NewSource(rtpstream.SourceInfo{
			ID: "TR_1", Audio: true, MIMEType: "audio/opus", ClockRate: 48000, Encodings: 1, RED: 63,
		}, mic)
		a.offer("TR_1", mic.Source)
		defer b.Keep("a")()
		time.Sleep(time.Second)
		r := b.Remote(linktest.Room, mic.MeshSource(), "a")
		defer r.Close()
		heard := new(linktest.Screen)
		r.Media().Subscribe(heard).SetDemand(linktest.AllLayers(0))
		time.Sleep(200 * time.Millisecond)
		for range 10 {
			p := mic.Pool.Get()
			mic.Seq[0]++
			buf := p.Buffer()[:0]
			buf = append(buf, 0x80, 63, 0, byte(mic.Seq[0]), 0, 0, byte(mic.Seq[0]), 0, 1, 2, 3, 4)
			require.NoError(t, p.Parse(len(append(buf, redundant...))))
			mic.Stream(0).Write(p)
			p.Release()
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, 10, heard.Count())
		for i, raw := range heard.Packets() {
			require.EqualValues(t, 63, raw[1])
			require.EqualValues(t, i+1, raw[3])
			require.Equal(t, redundant, string(raw[12:]))
		}
	})
}
