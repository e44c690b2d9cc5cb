package nameserver

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func run(t *testing.T, s *Server) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
}

func TestRealQuestions(t *testing.T) {
	many := make([]geo.Edge, 0, 60)
	for i := range 60 {
		many = append(many, edge("", "", 0, 0, fmt.Sprintf("192.0.2.%d", i), fmt.Sprintf("2001:db8::%x", i+1)))
		many[i].ID, many[i].Region = mustNode(strings.Repeat("x", 60)+fmt.Sprintf("%03d", i)), "us-east"
	}
	s := newServer(t, func() []geo.Edge { return many })
	run(t, s)
	for _, network := range []string{"udp", "tcp"} {
		c := dns.Client{Net: network, Timeout: testneed.Patience}
		m, _, err := c.Exchange(question("call.example.org.", dns.TypeA), s.Addr().String())
		require.NoError(t, err)
		require.Len(t, m.Answer, maxAddresses)
		require.Equal(t, uint32(30), m.Answer[0].Header().Ttl)

		m, _, err = c.Exchange(question("call.example.org.", dns.TypeNS), s.Addr().String())
		require.NoError(t, err)
		require.Equal(t, network == "udp", m.Truncated, "long answers are truncated over UDP")
		if network == "tcp" {
			require.Len(t, m.Answer, maxNameServers)
			require.Len(t, m.Extra, 2*maxNameServers)
		}
	}
}

func TestPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	cfg := DefaultConfig()
	cfg.Listen, cfg.Zone = l.Addr().(*net.TCPAddr).AddrPort(), "call.example.org"
	s := newServer(t, world)
	_, err = New(cfg, s.deps, s.log, newRegistry())
	require.ErrorContains(t, err, "use the public address")
}

func TestConfig(t *testing.T) {
	require.ErrorContains(t, Config{}.Validate(), "listen")
	for zone, good := range map[string]bool{
		"call.example.org": true, "example.org": true, "org": false, "": false, "call.example.org.": false, "Call.example.org": false,
		"call..org": false, "a_b.org": false, strings.Repeat("a.", 100) + "org": false,
	} {
		require.Equal(t, good, CheckZone(zone) == nil, "%q", zone)
	}
}

// A network gets no more answers than the limit, and beyond it none that is longer than the question.
func TestLimiter(t *testing.T) {
	l := newLimiter()
	victim, other := netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("198.51.100.7")
	count := map[verdict]int{}
	for i := range 1000 {
		// addresses of one network share the limit
		count[l.take(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), time.Second)]++
	}
	require.Equal(t, map[verdict]int{allow: networkBurst, truncate: 400, drop: 400}, count)
	require.Equal(t, allow, l.take(other, time.Second))
	require.Equal(t, allow, l.take(victim, time.Second+50*time.Millisecond), "restored at the allowed rate")
	require.Equal(t, drop, l.take(netip.Addr{}, time.Hour))

	all := 0
	for i := range 3 * totalRate {
		if l.take(netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 1}), 2*time.Hour) == allow {
			all++
		}
	}
	require.LessOrEqual(t, all, totalRate)
	require.Greater(t, all, totalRate/2)
}

func TestFloodIsNotAnsweredAtLength(t *testing.T) {
	s := newServer(t, world)
	run(t, s)
	c, err := net.Dial("udp", s.Addr().String())
	require.NoError(t, err)
	defer c.Close()
	req := question("call.example.org.", dns.TypeNS)
	b, err := req.Pack()
	require.NoError(t, err)
	answer := make([]byte, 4096)
	// One after the other, so that none is lost: above the limit, answers are short or missing.
	require.Eventually(t, func() bool {
		for range 50 {
			_, _ = c.Write(b)
		}
		for {
			_ = c.SetReadDeadline(time.Now().Add(5 * time.Millisecond))
			n, err := c.Read(answer)
			if err != nil {
				return false
			}
			m := new(dns.Msg)
			require.NoError(t, m.Unpack(answer[:n]))
			if m.Truncated && len(m.Answer) == 0 {
				require.Len(t, b, n)
				return true
			}
		}
	}, testneed.Patience, time.Millisecond)
}
