package meshnet

import (
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// After a path was dead for six seconds, QUIC still waits for its next retransmission. After Doubt a new connection is dialled at
// once.
func TestDoubtDialsNewConnection(t *testing.T) {
	for name, doubted := range map[string]bool{"doubted": true, "not": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ca := testCA(t) // created in virtual time
				sw := testnet.NewSwitch(1)
				t.Cleanup(func() { _ = sw.Close() })
				require.NoError(t, sw.SetDefault(testnet.Link{Delay: 50 * time.Millisecond}))
				addrs := map[mesh.NodeID]netip.AddrPort{
					"a": netip.MustParseAddrPort("10.0.0.1:7700"), "b": netip.MustParseAddrPort("10.0.0.2:7700"),
				}
				nodes := map[mesh.NodeID]*Network{}
				for id, addr := range addrs {
					pc, err := sw.Listen(addr)
					require.NoError(t, err)
					nodes[id] = runNetOn(t, testConfig(), testIdentity(t, ca, id), pc, func(n *Network) {
						n.SetResolver(resolver(addrs))
						n.HandleService("echo", func(_ mesh.NodeID, s *Stream) {
							defer func() { _ = s.Close() }()
							_, _ = io.Copy(s, s)
						})
					})
				}
				a := nodes["a"]
				echo := func() time.Duration {
					began := time.Now()
					s, err := a.OpenService(t.Context(), "b", "echo")
					require.NoError(t, err)
					_, err = s.Write([]byte{1})
					require.NoError(t, err)
					_, err = io.ReadFull(s, make([]byte, 1))
					require.NoError(t, err)
					s.Reset(0)
					return time.Since(began)
				}
				echo()
				require.Equal(t, 100*time.Millisecond, echo())
				one, two := addrs["a"].Addr(), addrs["b"].Addr()
				sw.Block(one, two)
				sw.Block(two, one)
				s, err := a.OpenService(t.Context(), "b", "echo") // a request that QUIC keeps retransmitting
				require.NoError(t, err)
				defer s.Reset(0)
				time.Sleep(6 * time.Second)
				if doubted {
					a.Doubt("b")
				}
				sw.Heal()
				took := echo()
				if !doubted {
					require.Equal(t, 1, dialled(a, ALPNControl))
					return
				}
				require.LessOrEqual(t, took, 310*time.Millisecond, "the new connection is kept")
				require.Equal(t, 2, dialled(a, ALPNControl))
				require.Equal(t, 100*time.Millisecond, echo(), "and the new one is kept")
				time.Sleep(5 * time.Second)
				a.Doubt("b")
				time.Sleep(5 * time.Second) // keep-alives arrive
				require.Equal(t, 100*time.Millisecond, echo(), "a connection with traffic is trusted again")
				require.Equal(t, 2, dialled(a, ALPNControl))
				a.Doubt("c") // an unknown node
			})
		})
	}
}
