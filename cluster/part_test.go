package cluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// namedPart answers with its name, and keeps what its feed receives.
type namedPart struct {
	*cluster.Service
	ask  *cluster.Method[string, string]
	feed *cluster.Feed[string]
	got  chan string
}

func newNamedPart(s *cluster.Service, name string) *namedPart {
	p := &namedPart{Service: s.Part(name), got: make(chan string, 10)}
	p.ask = cluster.NewMethod(p.Service, "name", time.Second, func(context.Context, mesh.NodeID, *string) (*string, error) { return &name, nil })
	p.feed = cluster.NewFeed(p.Service, "words", cluster.FeedConfig[string]{
		Messages: 10, Bytes: 1 << 10, Receive: func(_ context.Context, _ mesh.NodeID, m *string) { p.got <- *m },
	})
	return p
}

func TestPartsComeAndGoWhileTheClusterRuns(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		start := func(id mesh.NodeID) *cluster.Service {
			n := m.Add(id)
			defer n.Start()
			return n.Service("parts", cluster.Limits{RequestBytes: 1 << 10, AnswerBytes: 1 << 10, Parallel: 2})
		}
		a, b := start("a"), start("b")
		time.Sleep(time.Second)
		shop, school, schoolAtB := newNamedPart(a, "shop"), newNamedPart(a, "school"), newNamedPart(b, "school")
		shop.feed.Send("b", new("early"))
		school.feed.Send("b", new("lesson"))
		_, err := shop.ask.Call(t.Context(), "b", new(""))
		require.ErrorIs(t, err, cluster.ErrUnknown)

		time.Sleep(time.Minute / 2)
		shopAtB := newNamedPart(b, "shop")
		time.Sleep(2 * time.Second)
		require.Equal(t, []int{1, 1}, []int{len(shopAtB.got), len(schoolAtB.got)})
		require.Equal(t, []string{"early", "lesson"}, []string{<-shopAtB.got, <-schoolAtB.got})
		name, err := shop.ask.Call(t.Context(), "b", new(""))
		require.NoError(t, err, "the stream of another part does not count against Parallel")
		require.Equal(t, "shop", *name)

		shopAtB.Remove()
		time.Sleep(time.Second)
		require.Equal(t, []bool{false, true}, []bool{shop.feed.Up("b"), school.feed.Up("b")})
		_, err = shop.ask.Call(t.Context(), "b", new(""))
		require.ErrorIs(t, err, cluster.ErrUnknown)
		school.Remove()
		_, err = school.ask.Call(t.Context(), "b", new(""))
		require.ErrorIs(t, err, cluster.ErrDown)
	})
}
