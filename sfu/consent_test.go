package sfu

import (
	"testing"
	"time"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
)

// withoutChecks is a client that answers checks, but sends none once it is connected.
func withoutChecks(c *client) {
	c.settings = func(se *webrtc.SettingEngine) { se.SetICETimeouts(time.Hour, time.Hour, 0) }
}

// The responses to the node's checks keep a connection and measure its path. When they stop, so does the consent.
func TestConsentLastsWhileChecksAreAnswered(t *testing.T) {
	for name, options := range map[string][]func(*client){"client checks": nil, "client only answers": {withoutChecks}} {
		t.Run(name, func(t *testing.T) {
			modes(t, func(t *testing.T, single bool) {
				s := newSFU(t, nil)
				c := newClientOver(t, s, "PA_alice", single, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, nil, options...)
				c.negotiate()
				c.connected()
				for range 60 {
					time.Sleep(time.Second)
					c.ep.MeasurePath()
				}
				require.InDelta(t, time.Minute/s.cfg.ICEKeepalive, c.ep.Path().Measured, 2)
				require.InDelta(t, 2*pionnet.Link.Delay, c.ep.Path().Latest, float64(5*time.Millisecond))
				c.mu.Lock()
				require.NotContains(t, c.states, Disconnected)
				c.mu.Unlock()

				cut := pionnet.Link
				cut.Loss = 1
				require.NoError(t, testbubble.Switch(t).SetDefault(cut))
				time.Sleep(s.cfg.ICEDisconnectedTimeout + s.cfg.ICEFailedTimeout + 2*s.cfg.ICEKeepalive)
				c.mu.Lock()
				defer c.mu.Unlock()
				require.Subset(t, c.states, []State{Disconnected, Failed})
			})
		})
	}
}

func TestConsentIsRenewedOverRealSockets(t *testing.T) {
	for _, network := range []webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeTCP4} {
		t.Run(network.String(), func(t *testing.T) {
			realModes(t, func(t *testing.T, single bool) {
				s := newSFU(t, func(cfg *Config) { cfg.Advertised, cfg.ICEKeepalive = nil, 100*time.Millisecond })
				c := newClientOver(t, s, "PA_alice", single, []webrtc.NetworkType{network}, nil)
				c.negotiate()
				c.connected()
				answers := func() uint64 {
					n := make(chan uint64, 1)
					c.ep.do(func() {
						_, count := c.ep.primary().transport.RoundTrip()
						n <- count
					})
					return <-n
				}
				require.Eventually(t, func() bool { return answers() >= 2 }, patience, 50*time.Millisecond)

				before := answers()
				if single {
					c.do(func() { c.sendOffer(&webrtc.OfferOptions{ICERestart: true}) })
				} else {
					c.ep.RestartICE()
				}
				require.Eventually(t, func() bool { return answers() >= before+3 }, patience, 50*time.Millisecond, "after an ICE restart")
			})
		})
	}
}
