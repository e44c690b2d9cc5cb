package test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// keyframes records the arrival of keyframes.
type keyframes struct{ at []time.Time }

func (k *keyframes) WritePacket(p *rtpstream.Packet) {
	if p.Keyframe && !p.Past {
		k.at = append(k.at, time.Now())
	}
}

// Two nodes with a round trip of 150 ms lose a packet of a picture. If its first repair is lost as well, a keyframe is
// requested before any viewer does so. If the packet is repaired, or if no other one depends on it, there is no
// request.
func TestKeyframeWhereRepairFails(t *testing.T) {
	for name, tc := range map[string]struct {
		repairs int // retransmissions of the packet that are lost as well
		layer   uint8
		asked   bool
	}{
		"repaired":             {},
		"repaired in vain":     {repairs: 100, asked: true},
		"nothing builds on it": {repairs: 100, layer: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := linktest.NewHub(75 * time.Millisecond)
				a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
				p := linktest.NewPublisher("TR_1", 500_000)
				a.offer("TR_1", p.Source)
				go p.Run()
				defer close(p.Stop)
				r := b.Remote(linktest.Room, mesh.Source{ID: "TR_1", Kind: mesh.Video, MIMEType: "video/VP8", ClockRate: 90000, Encodings: make([]mesh.Encoding, 1)}, "a")
				defer r.Close()
				tv := new(keyframes)
				r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
				time.Sleep(8 * time.Second)
				before := len(p.KeyframeRequests())
				require.Equal(t, 1, before)
				asked := p.KeyframeRequests()[0]
				for range 10 {
					seen := len(tv.at)
					var lost uint32
					var at time.Time
					repairs := 0
					h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, b []byte) bool {
						for len(b) > 0 && from == "a" {
							f, rest, err := wire.Next(b)
							if err != nil {
								return false
							}
							b = rest
							if f.Parity() {
								return true
							}
							var m wire.Header
							if f.Type != wire.TypeMedia && f.Type != wire.TypeVideo && f.Type != wire.TypeContextVideo {
								continue
							}
							if _, err := wire.ParseMedia(f, &m); err != nil {
								return false
							}
							switch {
							case lost == 0 && !m.Retransmission && m.Temporal == tc.layer:
								lost, at = m.LinkSeq, time.Now().Add(75*time.Millisecond)
								return true
							case m.LinkSeq == lost:
								repairs++
								return repairs <= tc.repairs
							}
						}
						return false
					})
					time.Sleep(900 * time.Millisecond)
					h.SetDrop(nil)
					time.Sleep(100 * time.Millisecond)
					require.NotZero(t, lost)
					if !tc.asked {
						require.Len(t, tv.at, seen)
						continue
					}
					require.Len(t, tv.at, seen+1, "one for each loss")
					t.Logf("a keyframe %v after the packet should have come", tv.at[seen].Sub(at))
				}
				if tc.asked {
					asked += 10
				}
				require.Equal(t, asked, p.KeyframeRequests()[0])
			})
		})
	}
}
