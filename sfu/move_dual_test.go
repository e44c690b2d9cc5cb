package sfu

import (
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// takeBoth gives a client with two connections an endpoint at another node, with the keys of both.
func (c *client) takeBoth(s *SFU, h Handler) *Endpoint {
	c.t.Helper()
	publisher, _, err := askFor(c.t, c.ep, Publisher)
	require.NoError(c.t, err)
	subscriber, _, err := askFor(c.t, c.ep, Subscriber)
	require.NoError(c.t, err)
	require.Empty(c.t, publisher.Outgoing)
	resumed := &Resumed{Answer: c.sub.RemoteDescription().SDP, Handover: publisher, SubscriberHandover: subscriber}
	require.Equal(c.t, subscriber.Fingerprint, resumed.Fingerprint())
	ep, err := s.NewEndpoint(EndpointConfig{ID: "PA_bob", CanPublish: true, CanSubscribe: true, Resumed: resumed}, h)
	require.NoError(c.t, err)
	c.t.Cleanup(func() {
		ep.Close()
		<-ep.Done()
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ep = ep
	return ep
}

// The client is Pion, which never repeats a handshake: its media can only go on under the keys of the first node.
func TestTwoConnectionsAreHandedOverTwice(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		first := newSFU(t, nil)
		alice, bob := newMicClient(t, first), newClient(t, first, "PA_bob", false, nil)
		heard, voice := alice.source(mic("A")), mic("B")
		bob.ep.Expect(voice)
		bob.publish(voice)
		bob.ep.Subscribe(heard)
		flows := func() {
			t.Helper()
			spoken := bob.source(voice).Media.Stream(0)
			bob.mu.Lock()
			got, said := bob.count("TR_A"), spoken.Stats().Packets
			bob.mu.Unlock()
			bob.eventually("media both ways", func() bool { return bob.count("TR_A") > got+10 && spoken.Stats().Packets > said+10 })
		}
		flows()
		for range 2 {
			former, next := bob.ep, newSFU(t, nil)
			ep := bob.takeBoth(next, bob)
			_, _, err := askFor(t, former, Subscriber)
			require.Error(t, err, "only one node gets the keys")
			ep.Expect(voice)
			ep.Subscribe(heard)
			ep.RestartICE()
			bob.do(func() { bob.sendOffer(&webrtc.OfferOptions{ICERestart: true}) })
			require.Eventually(t, func() bool { return ep.Stats().State == Connected }, patience, 5*time.Millisecond)
			require.Equal(t, 2.0, metric(t, next, "handovers_total", handoverDone), "the client counts as connected only with both")
			former.Close()
			<-former.Done()
			flows()
			require.Zero(t, metric(t, next, "drops_total", "forged"))
		}
		bob.noFailures()
		bob.mu.Lock()
		defer bob.mu.Unlock()
		got := bob.got["TR_A"]
		for i := 1; i < len(got); i++ {
			require.Positive(t, int16(got[i].seq-got[i-1].seq), "packet %d", i)
		}
		require.Len(t, bob.tracks, 1)
		for _, list := range [][]Description{bob.offers, bob.answers} {
			for _, d := range list {
				require.Equal(t, sdpValue(list[0].SDP, "fingerprint"), sdpValue(d.SDP, "fingerprint"))
			}
		}
	})
}

// An SDK restarts ICE on its publisher connection only if it has published.
func TestUnusedPublisherConnectionDoesNotFailAMove(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		first, next := newSFU(t, nil), newSFU(t, nil)
		alice, bob := newMicClient(t, first), newClient(t, first, "PA_bob", false, nil)
		heard := alice.source(mic("A"))
		bob.negotiate()
		bob.ep.Subscribe(heard)
		bob.eventually("media", func() bool { return bob.count("TR_A") > 50 })

		h := abandoned{bob, make(chan error, 1)}
		ep := bob.takeBoth(next, h)
		ep.Subscribe(heard)
		ep.RestartICE()
		time.Sleep(handoverTime + time.Second)
		require.Empty(t, h.failed)
		stats := ep.Stats()
		require.Equal(t, Connected, stats.State)
		require.Positive(t, stats.Subscriptions[0].Packets)
	})
}
