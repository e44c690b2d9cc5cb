package sfu

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/sfu/handover"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// ask requests the connection of an endpoint as another node does. It also returns the former node's end of the stream.
func ask(t *testing.T, from *Endpoint) (*handover.Arrival, io.Closer, error) {
	t.Helper()
	return askFor(t, from, Publisher)
}

func askFor(t *testing.T, from *Endpoint, target Target) (*handover.Arrival, io.Closer, error) {
	t.Helper()
	here, there := net.Pipe()
	go func() {
		if r, err := handover.Accept(there); err == nil && r.Subscriber {
			_ = from.HandOverSubscriber(there)
		} else if err == nil {
			_ = from.HandOver(there)
		}
	}()
	arrival, err := handover.Request{Room: "room", Participant: "PA_bob", Subscriber: target == Subscriber}.Ask(t.Context(), here)
	return arrival, there, err
}

// arriveAt gives the client an endpoint at another node.
func (c *client) arriveAt(s *SFU, arrival *handover.Arrival, h Handler) *Endpoint {
	c.t.Helper()
	resumed := &Resumed{Answer: c.pub.RemoteDescription().SDP, Handover: arrival}
	require.Equal(c.t, arrival.Fingerprint, resumed.Fingerprint())
	return c.resumeAt(s, resumed, h)
}

func (c *client) resumeAt(s *SFU, resumed *Resumed, h Handler) *Endpoint {
	c.t.Helper()
	ep, err := s.NewEndpoint(EndpointConfig{ID: "PA_bob", SinglePC: true, CanPublish: true, CanSubscribe: true, Resumed: resumed}, h)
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
func TestConnectionIsHandedOverTwice(t *testing.T) {
	for _, network := range []webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeTCP4} {
		t.Run(network.String(), func(t *testing.T) {
			first := newSFU(t, nil)
			alice, bob := newMicClient(t, first), newClientOver(t, first, "PA_bob", true, []webrtc.NetworkType{network}, nil)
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
				former, formerVoice, next := bob.ep, bob.source(voice).Media, newSFU(t, nil)
				arrival, _, err := ask(t, former)
				require.NoError(t, err)
				_, _, err = ask(t, former)
				require.Error(t, err, "only one node gets the keys")
				flows()

				ep := bob.arriveAt(next, arrival, bob)
				ep.Expect(voice)
				ep.Subscribe(heard)
				bob.do(func() { bob.sendOffer(&webrtc.OfferOptions{ICERestart: true}) })
				require.Eventually(t, func() bool { return metric(t, next, "handovers_total", handoverDone) == 1 }, patience, 5*time.Millisecond)
				require.NotSame(t, formerVoice, bob.source(voice).Media)
				said := formerVoice.Stream(0).Stats().Packets
				bob.eventually("the former node still has his voice", func() bool { return formerVoice.Stream(0).Stats().Packets > said+3 })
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
			for _, a := range bob.answers {
				require.Equal(t, sdpValue(bob.answers[0].SDP, "fingerprint"), sdpValue(a.SDP, "fingerprint"))
			}
		})
	}
}

// After handovers a client still knows the certificate of its first node. If it fails over to that node, it must see another one.
func TestClientThatReturnsWithoutKeysGetsAnotherCertificate(t *testing.T) {
	first := newSFU(t, nil)
	bob := newClientOver(t, first, "PA_bob", true, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil)
	bob.ep.Expect(mic("B"))
	bob.publish(mic("B"))
	bob.source(mic("B"))
	bob.eventually("the first answer", func() bool { return bob.pub.RemoteDescription() != nil })
	resumed := &Resumed{Answer: bob.pub.RemoteDescription().SDP}
	require.NotEmpty(t, resumed.Fingerprint())

	bob.resumeAt(first, resumed, bob)
	bob.do(func() { bob.sendOffer(&webrtc.OfferOptions{ICERestart: true}) })
	bob.eventually("an answer with another fingerprint", func() bool {
		return sdpValue(bob.answers[len(bob.answers)-1].SDP, "fingerprint") != resumed.Fingerprint()
	})
}

// abandoned is a client that learns of a failed handover.
type abandoned struct {
	*client
	failed chan error
}

func (c abandoned) HandoverFailed(err error) { c.failed <- err }

// Without the positions of the former node any index might be one that it has used.
func TestNothingIsSentWithoutARelease(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		first, next := newSFU(t, nil), newSFU(t, nil)
		alice, bob := newMicClient(t, first), newClient(t, first, "PA_bob", true, nil)
		heard := alice.source(mic("A"))
		bob.negotiate()
		bob.ep.Subscribe(heard)
		bob.eventually("media", func() bool { return bob.count("TR_A") > 10 })
		arrival, stream, err := ask(t, bob.ep)
		require.NoError(t, err)
		require.NoError(t, stream.Close())

		h := abandoned{bob, make(chan error, 1)}
		ep := bob.arriveAt(next, arrival, h)
		ep.Subscribe(heard)
		require.ErrorContains(t, <-h.failed, "has not released")
		bob.do(func() { bob.sendOffer(&webrtc.OfferOptions{ICERestart: true}) })
		require.Eventually(t, func() bool {
			up, _ := inLoop(t.Context(), ep, func() (bool, error) {
				return ep.pub != nil && ep.pub.pc.ConnectionState() == webrtc.PeerConnectionStateConnected, nil
			})
			return up
		}, patience, 5*time.Millisecond)
		time.Sleep(200 * time.Millisecond)
		require.Zero(t, ep.Stats().Subscriptions[0].Packets)
		require.Equal(t, 1.0, metric(t, next, "handovers_total", handoverFailed))
	})
}

func TestOnlySomeConnectionsAreHandedOver(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		listener := newClient(t, s, "PA_listener", false, nil)
		listener.connected()
		for _, c := range []*client{listener, newClient(t, s, "PA_silent", true, nil)} {
			_, _, err := ask(t, c.ep)
			require.ErrorIs(t, err, io.EOF, "the client has not offered")
		}
		_, _, err := askFor(t, newMicClient(t, s).ep, Subscriber)
		require.ErrorIs(t, err, io.EOF, "the client has a single connection")
	})
}
