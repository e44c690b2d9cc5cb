package cluster_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const oneWay = 40 * time.Millisecond

type text struct{ Text string }

type echoNode struct {
	*clustertest.Node
	echo   *cluster.Method[text, text]
	repeat *cluster.StreamMethod[text, text]
}

func startEcho(m *clustertest.Mesh, id mesh.NodeID) *echoNode {
	n := &echoNode{Node: m.Add(id)}
	s := n.Service("test", cluster.Limits{RequestBytes: 1000, AnswerBytes: 1000, Parallel: 4})
	n.echo = cluster.NewMethod(s, "echo", 20*time.Second, func(ctx context.Context, peer mesh.NodeID, q *text) (*text, error) {
		switch q.Text {
		case "hang":
			<-ctx.Done()
			return nil, ctx.Err()
		case "fail":
			return nil, errors.New("the disk is full")
		}
		return &text{string(peer) + " says " + q.Text}, nil
	})
	n.repeat = cluster.NewStreamMethod(s, "repeat", func(_ context.Context, _ mesh.NodeID, s *cluster.Stream[text, text]) error {
		for {
			m, err := s.Receive()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err == nil {
				err = s.Send(m)
			}
			if err != nil {
				return err
			}
		}
	})
	n.Start()
	return n
}

func echoMesh(t *testing.T) (m *clustertest.Mesh, a, b, c *echoNode) {
	m = clustertest.New(t)
	m.Delay(oneWay)
	a, b, c = startEcho(m, "a"), startEcho(m, "b"), startEcho(m, "c")
	time.Sleep(time.Second)
	return m, a, b, c
}

func TestRequestTakesOneRoundTripAfterTheHandshake(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		_, a, _, _ := echoMesh(t)
		for _, roundTrips := range []time.Duration{2, 1} {
			began := time.Now()
			answer, err := a.echo.Call(t.Context(), "b", &text{"hello"})
			require.NoError(t, err)
			require.Equal(t, "a says hello", answer.Text)
			require.InDelta(t, roundTrips*2*oneWay, time.Since(began), float64(oneWay/2))
		}
	})
}

func TestErrorsOfRequests(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		_, a, _, c := echoMesh(t)
		_, err := a.echo.Call(t.Context(), "b", &text{"fail"})
		require.EqualError(t, err, "node b: the disk is full")
		_, err = a.echo.Call(t.Context(), "b", &text{strings.Repeat("x", 1000)})
		require.ErrorIs(t, err, cluster.ErrLimit)
		_, err = a.echo.Call(t.Context(), "nobody", &text{})
		require.ErrorIs(t, err, cluster.ErrDown)

		hung := make(chan error, 4)
		for range cap(hung) {
			go func() {
				_, err := a.echo.Call(t.Context(), "b", &text{"hang"})
				hung <- err
			}()
		}
		time.Sleep(time.Second)
		_, err = a.echo.Call(t.Context(), "b", &text{})
		require.ErrorIs(t, err, cluster.ErrLimit, "a node that floods is refused")
		_, err = c.echo.Call(t.Context(), "b", &text{})
		require.NoError(t, err, "and no other")
		for range cap(hung) {
			require.ErrorIs(t, <-hung, context.DeadlineExceeded)
		}
		require.False(t, a.Gone("b"), "a slow answer is no silence")
	})
}

func TestSilentNodeIsGoneAndReturns(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, a, b, _ := echoMesh(t)
		a.Cut(b.Node)
		began := time.Now()
		_, err := a.echo.Call(t.Context(), "b", &text{})
		require.ErrorIs(t, err, cluster.ErrDown)
		require.InDelta(t, 2.1, time.Since(began).Seconds(), 0.2)
		time.Sleep(time.Minute)
		require.Equal(t, []mesh.NodeID{"a", "c"}, a.Live())

		m.Switch.Heal()
		time.Sleep(3 * time.Second)
		require.Equal(t, []mesh.NodeID{"a", "b", "c"}, a.Live())
		_, err = a.echo.Call(t.Context(), "b", &text{})
		require.NoError(t, err)
	})
}

func TestIdleNodesSendNothingOfTheirOwn(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, _, _, _ := echoMesh(t)
		time.Sleep(time.Minute)
		require.Zero(t, m.Switch.Stats().Sent())
	})
}

func TestStreamOutlastsAShortSilence(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, a, b, _ := echoMesh(t)
		defer a.Watch("b")()
		s, err := a.repeat.Open(t.Context(), "b")
		require.NoError(t, err)
		time.Sleep(time.Second)
		a.Cut(b.Node)
		require.NoError(t, s.Send(&text{"one"}))
		time.Sleep(4 * time.Second)
		require.True(t, a.Gone("b"))
		m.Switch.Heal()
		got, err := s.Receive()
		require.NoError(t, err)
		require.Equal(t, "one", got.Text)
		require.NoError(t, s.CloseSend())
		_, err = s.Receive()
		require.ErrorIs(t, err, io.EOF)
	})
}
