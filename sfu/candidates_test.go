package sfu

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/stun/v4"
	"github.com/pion/webrtc/v4"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// remoteCandidates returns how many addresses of the client Pion knows on the publisher connection.
func remoteCandidates(e *Endpoint) (n int) {
	done := make(chan struct{})
	e.do(func() {
		defer close(done)
		for _, s := range e.pub.pc.GetStats() {
			if c, ok := s.(webrtc.ICECandidateStats); ok && c.Type == webrtc.StatsTypeRemoteCandidate {
				n++
			}
		}
	})
	<-done
	return n
}

// manyCandidates returns n candidates, all of this machine.
func manyCandidates(n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprintf("candidate:%d 1 udp 2130706431 127.1.%d.%d 9 typ host", i, i/250, 1+i%250)
	}
	return out
}

// The number of checked candidates is bounded, whether they are trickled or in a description. The endpoint continues to
// work.
func TestCandidatesAreBounded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		c := newMicClient(t, s)
		dropped := func() float64 { return testutil.ToFloat64(s.metrics.drops[dropCandidate]) }

		const n = 10_000
		c.ep.do(func() {
			for _, text := range manyCandidates(n) {
				c.ep.addCandidate(Publisher, `{"candidate":"`+text+`"}`)
			}
		})
		require.Less(t, remoteCandidates(c.ep), 80)
		require.GreaterOrEqual(t, dropped(), float64(n-maxCandidates))

		// The same in a description that restarts ICE, which has a new bound.
		before := dropped()
		c.do(func() {
			offer, err := c.pub.CreateOffer(&webrtc.OfferOptions{ICERestart: true})
			c.fail(err)
			c.fail(c.pub.SetLocalDescription(offer))
			c.offering = true
			lines := "a=" + strings.Join(manyCandidates(n/4), "\r\na=") + "\r\n"
			section := strings.Index(offer.SDP, "a=mid:")
			c.ep.HandleOffer(Description{Type: "offer", SDP: offer.SDP[:section] + lines + offer.SDP[section:], ID: 9})
		})
		c.eventually("answered", func() bool { return c.answers[len(c.answers)-1].ID == 9 })
		require.Less(t, remoteCandidates(c.ep), 80)
		require.GreaterOrEqual(t, dropped()-before, float64(n/4-maxCandidates))
		c.eventually("connected anew", func() bool { return c.pub.ICEConnectionState() == webrtc.ICEConnectionStateConnected })
		c.noFailures()
	})
}

// The addresses learned from a client's own checks are bounded as well.
func TestChecksFromManyPortsAreBounded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		c := newMicClient(t, s)
		ours, theirs := c.pub.RemoteDescription().SDP, c.pub.LocalDescription().SDP
		host, to := testbubble.NewHost(t), s.cfg.UDPConn.LocalAddr()
		for range 400 {
			check, err := stun.Build(stun.TransactionID, stun.BindingRequest,
				stun.NewUsername(sdpValue(ours, "ice-ufrag")+":"+sdpValue(theirs, "ice-ufrag")), ice.AttrControlling(1),
				stun.NewShortTermIntegrity(sdpValue(ours, "ice-pwd")), stun.Fingerprint)
			require.NoError(t, err)
			conn, err := host.ListenUDP(0)
			require.NoError(t, err)
			defer func() { _ = conn.Close() }()
			_, err = conn.WriteTo(check.Raw, to)
			require.NoError(t, err)
		}
		c.eventually("refuses some", func() bool { return testutil.ToFloat64(s.metrics.drops[dropCandidate]) > 50 })
		require.Less(t, remoteCandidates(c.ep), 300)
	})
}

func TestInvalidCandidates(t *testing.T) {
	for text, want := range map[string]bool{
		"1 1 udp 1 127.0.0.1 5000 typ host":                               true,
		"1 1 udp 1 192.168.1.2 5000 typ host":                             true,
		"1 1 udp 1 2001:db8::1 5000 typ srflx raddr 0.0.0.0 rport 0":      true,
		"1 1 udp 1 fe80::1 5000 typ host":                                 true,
		"1 1 udp 1 192.0.2.1 0 typ host":                                  false,
		"1 1 udp 1 0.0.0.0 5000 typ host":                                 false,
		"1 1 udp 1 224.0.0.251 5353 typ host":                             false,
		"1 1 udp 1 ff02::fb 5353 typ host":                                false,
		"1 1 udp 1 255.255.255.255 5000 typ host":                         false,
		"1 1 udp 1 ::ffff:224.0.0.1 5000 typ host":                        false,
		"1 1 tcp 1 192.0.2.1 9 typ host tcptype active":                   false,
		"1 1 udp 1 0b5a1ad8-5e6a-4e0e-9e8a-1d1c2b3a4f5e.local 5 typ host": false,
	} {
		_, ok, _ := parseCandidate(text)
		require.Equal(t, want, ok, text)
	}
}

// The bound also holds over many ICE restarts.
func TestRateLimit(t *testing.T) {
	var a media.RateLimit
	now, taken := time.Hour, 0
	for range 1000 {
		if a.Allow(time.Second, 20*time.Second, now) {
			taken++
		}
	}
	require.Equal(t, 20, taken)
	require.False(t, a.Allow(time.Second, 20*time.Second, now+time.Second/2))
	require.True(t, a.Allow(time.Second, 20*time.Second, now+time.Second))
	require.False(t, a.Allow(time.Second, 20*time.Second, now+time.Second))
}
