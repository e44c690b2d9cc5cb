package reachability

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/knockpb"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// Nothing is dialled: every address refuses.
func TestAskAnotherNode(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		start := func(id mesh.NodeID) *Checker {
			n := m.Add(id)
			defer n.Start()
			c := NewChecker(n.Cluster, slog.New(slog.DiscardHandler))
			c.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
			return c
		}
		a, _, liar := start("a"), start("b"), m.Add("liar")
		service := liar.Service("reachability", cluster.Limits{RequestBytes: 1 << 10, AnswerBytes: 1 << 10, Parallel: 4})
		cluster.NewMethod(service, "test", time.Second, func(context.Context, mesh.NodeID, *knockpb.Request) (*knockpb.Response, error) {
			return &knockpb.Response{Tcp: []*knockpb.Finding{{State: open}}}, nil
		})
		liar.Start()
		addresses := Addresses{TCP: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:7881")}}
		for peer, want := range map[mesh.NodeID]knockpb.State{"a": refused, "b": refused, "liar": open} {
			found, err := a.Ask(t.Context(), peer, addresses)
			require.NoError(t, err)
			require.Equal(t, []Finding{{State: want}}, found.TCP, peer)
		}
		_, err := a.Ask(t.Context(), "b", Addresses{URL: "ftp://a.example"})
		require.ErrorIs(t, err, cluster.ErrInvalid)
		_, err = a.Ask(t.Context(), "liar", Addresses{})
		require.ErrorContains(t, err, "findings for other addresses")
	})
}
