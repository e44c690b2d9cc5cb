package meshnet

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// quietPair is two nodes 50 ms apart, of which a has a stream to b that echoes.
type quietPair struct {
	sw     *testnet.Switch
	a, b   *Network
	stream *Stream
}

func withQuietPair(t *testing.T, test func(*testing.T, *quietPair)) {
	synctest.Test(t, func(t *testing.T) {
		ca, p := testCA(t), &quietPair{sw: testnet.NewSwitch(1)}
		t.Cleanup(func() { _ = p.sw.Close() })
		require.NoError(t, p.sw.SetDefault(testnet.Link{Delay: 50 * time.Millisecond}))
		addrs := map[mesh.NodeID]netip.AddrPort{"a": netip.MustParseAddrPort("10.0.0.1:7700"), "b": netip.MustParseAddrPort("10.0.0.2:7700")}
		start := func(id mesh.NodeID) *Network {
			pc, err := p.sw.Listen(addrs[id])
			require.NoError(t, err)
			return runNetOn(t, DefaultConfig(), testIdentity(t, ca, id), pc, func(n *Network) {
				n.SetResolver(resolver(addrs))
				n.Handle(ALPNRaft, func(c *Conn) { <-c.Done() })
				n.HandleService("echo", func(_ mesh.NodeID, s *Stream) {
					defer func() { _ = s.Close() }()
					_, _ = io.Copy(s, s)
				})
			})
		}
		p.a, p.b = start("a"), start("b")
		var err error
		p.stream, err = p.a.OpenService(t.Context(), "b", "echo")
		require.NoError(t, err)
		require.NoError(t, p.echo())
		time.Sleep(5 * time.Second)
		test(t, p)
	})
}

func (p *quietPair) echo() error {
	if _, err := p.stream.Write([]byte{1}); err != nil {
		return err
	}
	_, err := io.ReadFull(p.stream, make([]byte, 1))
	return err
}

func (p *quietPair) cut() {
	p.sw.Partition([]netip.Addr{p.a.LocalAddr().Addr()}, []netip.Addr{p.b.LocalAddr().Addr()})
}

func TestUnusedConnectionIsQuietAndStaysOpen(t *testing.T) {
	withQuietPair(t, func(t *testing.T, p *quietPair) {
		before := p.sw.Stats().Sent()
		time.Sleep(10 * time.Minute)
		require.LessOrEqual(t, p.sw.Stats().Sent()-before, uint64(4*10*time.Minute/quietKeepAlive), "at most a ping and its answer from each side")
		began := time.Now()
		require.NoError(t, p.echo())
		require.Equal(t, 100*time.Millisecond, time.Since(began))
	})
}

func TestUnansweredConnectionEndsAfterTheIdleTimeout(t *testing.T) {
	for name, use := range map[string]func(*quietPair){
		"written to": func(p *quietPair) { _, _ = p.stream.Write([]byte{1}) },
		"doubted":    func(p *quietPair) { p.a.Doubt("b") },
	} {
		t.Run(name, func(t *testing.T) {
			withQuietPair(t, func(t *testing.T, p *quietPair) {
				p.cut()
				began := time.Now()
				use(p)
				_, err := p.stream.Read(make([]byte, 1))
				require.ErrorIs(t, err, ErrTimeout)
				require.InDelta(t, 10, time.Since(began).Seconds(), 2)
			})
		})
	}
}

func TestOtherConnectionsKeepTheShortTimeoutAtBothEnds(t *testing.T) {
	withQuietPair(t, func(t *testing.T, p *quietPair) {
		c, err := p.a.Dial(t.Context(), p.b.LocalAddr(), "b", ALPNRaft)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		require.NoError(t, c.Err())
		p.cut()
		time.Sleep(16 * time.Second)
		require.ErrorIs(t, c.Err(), ErrTimeout)
		for _, c := range p.b.conns.snapshot() {
			require.NotEqual(t, ALPNRaft, c.alpn)
		}
	})
}

// Release 0.2 has the short timeout on all connections, and QUIC takes the shorter of both.
func TestUnusedConnectionStaysOpenIfThePeerHasTheShortTimeout(t *testing.T) {
	withQuietPair(t, func(t *testing.T, p *quietPair) {
		cfg := p.a.cfg.quic()
		cfg.KeepAlivePeriod = 0 // The listener's pings alone have to keep it open.
		qc, err := p.a.transport.Dial(t.Context(), net.UDPAddrFromAddrPort(p.b.LocalAddr()), p.a.identity.Load().clientTLS("b", p.a.offer(ALPNControl)), cfg)
		require.NoError(t, err)
		defer func() { _ = qc.CloseWithError(CodeOK, "") }()
		time.Sleep(3 * quietTimeout)
		require.NoError(t, context.Cause(qc.Context()))
	})
}

// A NAT or a firewall keeps a flow open while it sees packets, and some count only those from the inside.
func TestUnusedConnectionSendsFromBothEndsWithinThirtySeconds(t *testing.T) {
	withQuietPair(t, func(t *testing.T, p *quietPair) {
		for _, c := range append(p.a.conns.snapshot(), p.b.conns.snapshot()...) {
			sent, at := c.qc.ConnectionStats().PacketsSent, time.Now()
			for range 300 {
				time.Sleep(time.Second)
				require.Less(t, time.Since(at), 30*time.Second)
				if n := c.qc.ConnectionStats().PacketsSent; n != sent {
					sent, at = n, time.Now()
				}
			}
		}
	})
}

func TestNewConnectionClearsOneThatThePeerHasGivenUp(t *testing.T) {
	withQuietPair(t, func(t *testing.T, p *quietPair) {
		p.cut()
		p.b.Doubt("a")
		time.Sleep(13 * time.Second)
		p.sw.Heal()
		s, err := p.b.OpenService(t.Context(), "a", "echo")
		require.NoError(t, err)
		defer s.Reset(0)
		time.Sleep(time.Second)
		require.Len(t, p.a.conns.snapshot(), 1)
	})
}

func TestDialEndsWhenThePeerConnects(t *testing.T) {
	withQuietPair(t, func(t *testing.T, p *quietPair) {
		p.cut()
		time.Sleep(2 * quietTimeout)
		opened := make(chan error, 1)
		go func() {
			_, err := p.a.OpenService(t.Context(), "b", "echo")
			opened <- err
		}()
		time.Sleep(3500 * time.Millisecond) // The dial has backed off for longer than it has left.
		p.sw.Heal()
		_, err := p.b.OpenService(t.Context(), "a", "echo")
		require.NoError(t, err)
		require.NoError(t, <-opened)
	})
}
