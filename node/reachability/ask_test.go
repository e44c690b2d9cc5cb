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
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/cluster/clustertest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/knockpb"
	"github.com/meridian-sfu/meridian/internal/testbubble"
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
		a, _, old := start("a"), start("b"), m.AddPrevious("old")
		clustertest.AnswerAsPrevious(old, "knock", func(*knockpb.Request) []proto.Message {
			return []proto.Message{&knockpb.Response{Tcp: []*knockpb.Finding{{State: open}}}}
		})
		old.Start()
		addresses := Addresses{TCP: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:7881")}}
		for peer, want := range map[mesh.NodeID]knockpb.State{"a": refused, "b": refused, "old": open} {
			found, err := a.Ask(t.Context(), peer, addresses)
			require.NoError(t, err)
			require.Equal(t, []Finding{{State: want}}, found.TCP, peer)
		}
		_, err := a.Ask(t.Context(), "b", Addresses{URL: "ftp://a.example"})
		require.ErrorIs(t, err, cluster.ErrInvalid)
		_, err = a.Ask(t.Context(), "old", Addresses{})
		require.ErrorContains(t, err, "findings for other addresses")

		var res knockpb.Response
		require.NoError(t, old.AskAsPrevious("b", "knock", &knockpb.Request{Token: make([]byte, 12), Tcp: []string{"192.0.2.1:7881"}}, &res))
		require.Equal(t, refused, res.GetTcp()[0].GetState())

		// A node that is examined while it is stopped has no gossip, so it takes every node for one of its own release.
		m.Describe("old", func(info *mesh.NodeInfo) { info.Incarnation = 1 })
		time.Sleep(time.Second)
		found, err := a.Ask(t.Context(), "old", addresses)
		require.NoError(t, err)
		require.Equal(t, open, found.TCP[0].State)
	})
}

func TestCheckerWithoutACluster(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		start := func(id mesh.NodeID) *Checker {
			n := m.AddPrevious(id)
			defer n.Start()
			c := New(n.Net.Network, slog.New(slog.DiscardHandler))
			c.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
			return c
		}
		a, _ := start("a"), start("b")
		found, err := a.Ask(t.Context(), "b", Addresses{TCP: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:7881")}})
		require.NoError(t, err)
		require.Equal(t, []Finding{{State: refused}}, found.TCP)
	})
}
