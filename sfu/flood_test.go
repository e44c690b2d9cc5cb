package sfu

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// A client that constantly sends PLIs causes few keyframes, and does not affect others.
func TestPLIFlood(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		alice, bob, carol := newClient(t, s, "PA_alice", false, nil), newClient(t, s, "PA_bob", false, nil), newClient(t, s, "PA_carol", false, nil)
		v := cam("V")
		alice.ep.Expect(v)
		camera := alice.publish(v)
		watch := alice.source(v)
		for _, c := range []*client{bob, carol} {
			c.ep.Subscribe(watch)
			c.eventually("media", func() bool { return c.count("TR_V") > 20 })
		}
		bob.mu.Lock()
		ssrc := uint32(bob.tracks["TR_V"].SSRC())
		bob.mu.Unlock()
		flood := make([]rtcp.Packet, 80)
		for i := range flood {
			flood[i] = &rtcp.PictureLossIndication{MediaSSRC: ssrc}
			if i%2 == 1 {
				flood[i] = &rtcp.FullIntraRequest{MediaSSRC: ssrc, FIR: []rtcp.FIREntry{{SSRC: ssrc, SequenceNumber: uint8(i)}}}
			}
		}
		before, began := camera.plis.Load(), s.now()
		carol.mu.Lock()
		seen := carol.count("TR_V")
		carol.mu.Unlock()
		for range 500 {
			require.NoError(t, bob.sub.WriteRTCP(flood))
		}
		carol.eventually("goes on", func() bool { return carol.count("TR_V") > seen+100 })
		most := 2*int32((s.now()-began)/s.cfg.KeyframeInterval) + 3 // for who begins there are more
		require.LessOrEqual(t, camera.plis.Load()-before, most)
		carol.contiguous("TR_V")
		carol.noFailures()
		bob.mu.Lock()
		seen = bob.count("TR_V")
		bob.mu.Unlock()
		bob.eventually("is sent media still", func() bool { return bob.count("TR_V") > seen })
	})
}

// Two m-lines may declare the same SSRC (RFC 8843 §9.2): each source gets the packets with its MID.
func TestSSRCDeclaredTwice(t *testing.T) {
	modes(t, func(t *testing.T, single bool) {
		s := newSFU(t, nil)
		var twice atomic.Bool
		declared := regexp.MustCompile(`a=ssrc:(\d+)`)
		alice := newClientOver(t, s, "PA_alice", single, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil, func(c *client) {
			c.rewrite = func(text string) string {
				if first := declared.FindString(text); first != "" && strings.Contains(text, "cid-B") {
					twice.Store(true)
					return declared.ReplaceAllString(text, first)
				}
				return text
			}
		})
		bob := newClient(t, s, "PA_bob", single, nil)
		bob.negotiate()
		for _, src := range []mesh.Source{cam("A"), cam("B")} {
			alice.ep.Expect(src)
			alice.publish(src)
			bob.ep.Subscribe(alice.source(src))
		}
		for _, track := range []string{"TR_A", "TR_B"} {
			bob.eventually("media of "+track, func() bool { return bob.count(track) > 30 })
			bob.contiguous(track)
		}
		require.True(t, twice.Load())
		bob.noFailures()
	})
}

// stallingProxy forwards TCP connections to a local port. Once stalled, it stops forwarding.
type stallingProxy struct {
	net.Listener
	stalled chan struct{}
	wg      sync.WaitGroup
}

func newStallingProxy(t *testing.T, port int) *stallingProxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p, end := &stallingProxy{Listener: l, stalled: make(chan struct{})}, make(chan struct{})
	p.wg.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
			if err != nil {
				_ = client.Close()
				continue
			}
			p.wg.Go(func() {
				<-end
				_, _ = client.Close(), server.Close()
			})
			p.wg.Go(func() { _, _ = io.Copy(server, client) })
			p.wg.Go(func() {
				b := make([]byte, 4096)
				for {
					n, err := server.Read(b)
					if err != nil {
						return
					}
					select {
					case <-p.stalled:
						return
					default:
					}
					if _, err := client.Write(b[:n]); err != nil {
						return
					}
				}
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		close(end)
		p.wg.Wait()
	})
	return p
}

// A client that does not read from its TCP connection does not affect others. Its packets wait for a while and are then
// dropped.
func TestStalledTCPReader(t *testing.T) {
	s := newSFU(t, nil)
	proxy := newStallingProxy(t, s.TCPPort())
	ours, theirs := fmt.Sprintf(" %d typ host", s.TCPPort()), fmt.Sprintf(" %d typ host", proxy.Addr().(*net.TCPAddr).Port)
	bob := newClientOver(t, s, "PA_bob", false, []webrtc.NetworkType{webrtc.NetworkTypeTCP4}, nil, func(c *client) {
		c.rewrite = func(text string) string { return strings.ReplaceAll(text, ours, theirs) }
	})
	x := newRemoteSource(rtpstream.SourceInfo{ID: "TR_X", Audio: true, MIMEType: "audio/opus", ClockRate: 48000, Encodings: 1})
	bob.ep.Subscribe(Subscribe{Media: x.media, Source: mesh.Source{ID: "TR_X", Kind: mesh.Audio, MIMEType: "audio/opus", ClockRate: 48000}})
	payload := make([]byte, 1000)
	send := func() { x.write(t, rtp.Header{PayloadType: 96, Timestamp: uint32(x.seq) * 3000}, payload, s.now()) }
	bob.eventually("media", func() bool { send(); return bob.count("TR_X") > 5 })

	alice, carol := newClient(t, s, "PA_alice", false, nil), newClient(t, s, "PA_carol", false, nil)
	v := cam("V")
	alice.ep.Expect(v)
	alice.publish(v)
	carol.ep.Subscribe(alice.source(v))
	carol.eventually("media", func() bool { return carol.count("TR_V") > 10 })
	close(proxy.stalled)
	require.Eventually(t, func() bool {
		for range 100 {
			send()
		}
		return metric(t, s, "drops_total", "write_failed") > 100
	}, patience, time.Millisecond)
	carol.mu.Lock()
	seen := carol.count("TR_V")
	carol.mu.Unlock()
	carol.eventually("goes on", func() bool { send(); return carol.count("TR_V") > seen+50 })
	carol.contiguous("TR_V")
	carol.noFailures()
}
