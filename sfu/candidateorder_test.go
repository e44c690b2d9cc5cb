package sfu

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// Browsers check a candidate every 50 ms, in the order of arrival.
func TestReachableCandidatesComeFirst(t *testing.T) {
	all := []string{
		"1 1 tcp 1671430143 198.51.100.1 7883 typ host tcptype passive", "2 1 udp 2130706431 127.0.0.1 7882 typ host", "3 1 udp 2130706431 10.0.0.1 7882 typ host",
		"4 1 udp 2130706431 2001:db8::1 7882 typ host", "5 1 udp 2130706431 198.51.100.1 7882 typ host", "6 1 tcp 1671430143 127.0.0.1 7883 typ host tcptype passive",
	}
	for client, want := range map[string]string{
		"203.0.113.9":        "543216", // a public one
		"::ffff:203.0.113.9": "543216",
		"10.9.9.9":           "354216", // of the same private network
		"2001:db8::99":       "453216",
		"127.0.0.1":          "254361",
		"":                   "123456", // not known: as they came
	} {
		var list []webrtc.ICECandidateInit
		for _, text := range all {
			list = append(list, webrtc.ICECandidateInit{Candidate: "candidate:" + text})
		}
		addr, _ := netip.ParseAddr(client)
		sortCandidates(list, addr)
		var got strings.Builder
		for _, c := range list {
			got.WriteByte(c.Candidate[len("candidate:")])
		}
		require.Equal(t, want, got.String(), client)
	}
}

// An endpoint sends all candidates to the client, the nearest first.
func TestEndpointSendsNearestCandidateFirst(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, func(c *Config) {
			c.Advertised = []netip.Addr{netip.MustParseAddr("198.51.100.1"), c.Listen[0]}
		})
		var told []string
		loopback := s.cfg.Listen[0]
		c := newClientOver(t, s, "PA_x", true, []webrtc.NetworkType{webrtc.NetworkTypeUDP4}, func(cfg *EndpointConfig) { cfg.Addr = netip.MustParseAddr("127.0.0.1") }, func(c *client) {
			c.rewrite = func(text string) string {
				if strings.Contains(text, " typ host") && strings.HasPrefix(text, "candidate:") {
					c.mu.Lock()
					told = append(told, text)
					c.mu.Unlock()
				}
				return text
			}
		})
		a := mic("A")
		c.ep.Expect(a)
		c.publish(a)
		c.connected()
		c.mu.Lock()
		defer c.mu.Unlock()
		require.NotEmpty(t, told)
		require.Contains(t, told[0], " "+loopback.String()+" ")
	})
}
