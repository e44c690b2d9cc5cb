package sfu

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// The processor time for a client's offers is limited, whatever their size and number.
func TestDescriptionsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := idleSFU(DefaultConfig())
		e := newEndpoint(s, EndpointConfig{}, nil)
		busy, large := time.Duration(0), Description{SDP: strings.Repeat("x", description.MaxBytes)}
		offer := func() {
			e.withSDPBudget(large, func(Description) { time.Sleep(500 * time.Millisecond) })
			busy += 500 * time.Millisecond
		}
		for range 10 {
			offer()
		}
		require.Equal(t, busy, s.now(), "a few are read at once")
		for range 200 {
			offer()
		}
		require.Greater(t, s.now(), 3*busy)
		time.Sleep(time.Minute)
		before := s.now()
		offer()
		require.Equal(t, 500*time.Millisecond, s.now()-before)
		for range 20 {
			offer()
		}
		e.Close()
		e.withSDPBudget(large, func(Description) { t.Error("goes on") })
	})
}

// On a busy machine even small descriptions take long, which does not count against the client.
func TestDescriptionsOnABusyMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := idleSFU(DefaultConfig())
		e := newEndpoint(s, EndpointConfig{}, nil)
		for range 100 {
			e.withSDPBudget(Description{SDP: browserOffer}, func(Description) { time.Sleep(time.Second) })
		}
		require.Equal(t, 100*time.Second, s.now())
		e.Close()
	})
}

// A panic in Pion while it parses a client's input ends only that client's endpoint.
func TestPanicEndsOneEndpoint(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		bad, good := newClient(t, s, "PA_bad", false, nil), newClient(t, s, "PA_good", false, nil)
		bad.ep.do(func() { bad.ep.withSDPBudget(Description{}, func(Description) { panic("index out of range") }) })
		select {
		case <-bad.ep.Done():
		case <-time.After(patience):
			t.Fatal("goes on")
		}
		require.ErrorIs(t, bad.ep.Err(), ErrPanicked)
		bad.eventually("told", func() bool { return bad.states[len(bad.states)-1] == Failed })
		require.EqualValues(t, 1, testutil.ToFloat64(s.metrics.panics))
		a := mic("A")
		good.ep.Expect(a)
		good.publish(a)
		good.source(a)
		good.noFailures()
	})
}

// M-lines that are much larger than those of real clients are rejected. Pion would need ten seconds for some of these.
func TestMLineSizeIsBounded(t *testing.T) {
	const head = "v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=ice-ufrag:x\r\na=ice-pwd:y\r\na=fingerprint:sha-256 00\r\n" +
		"m=video 9 UDP/TLS/RTP/SAVPF 96%s\r\na=mid:0\r\n%s"
	for _, tt := range []struct {
		formats, attributes string
		ok                  bool
	}{
		{strings.Repeat(" 97", 100), strings.Repeat("a=rtpmap:97 VP8/90000\r\n", 500), true},
		{"", strings.Repeat("a=rtcp-fb:* nack\r\n", 10), true},
		{"", strings.Repeat("a=rtcp-fb:* nack\r\n", 100), false},
		{strings.Repeat(" 0", 1000), "", false},
		{"", strings.Repeat("a=ssrc:1\r\n", 2000), false},
	} {
		_, err := description.Parse(fmt.Sprintf(head, tt.formats, tt.attributes))
		require.Equal(t, tt.ok, err == nil, "%v", err)
	}
}

// A client that keeps adding m-lines must reconnect at some point, as Pion never releases any.
func TestNumberOfMLinesIsBounded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		c := newMicClient(t, s)
		c.ep.do(func() {
			for range description.MaxTransceivers {
				_, err := c.ep.pub.pc.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio)
				c.fail(err)
			}
		})
		c.negotiate()
		c.eventually("ends", func() bool { return c.states[len(c.states)-1] == Failed })
	})
}
