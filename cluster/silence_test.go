package cluster

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// noNetwork reaches nobody.
type noNetwork struct{}

func (noNetwork) NodeID() mesh.NodeID                                         { return "a" }
func (noNetwork) HandleService(string, func(mesh.NodeID, io.ReadWriteCloser)) {}
func (noNetwork) OpenService(context.Context, mesh.NodeID, string) (io.ReadWriteCloser, error) {
	return nil, io.ErrClosedPipe
}

// linked is a cluster that the test reviews by hand. It sends no probes, and has a link to b.
type linked struct {
	*Cluster
	now, answeredAt time.Time
	up              bool
	reports         int
}

func newLinked() *linked {
	l := &linked{now: time.Now(), answeredAt: time.Now(), up: true}
	l.Cluster = New(Deps{
		Net: noNetwork{}, Members: func() []mesh.NodeInfo { return []mesh.NodeInfo{{ID: "b", Incarnation: 1}} },
		Link:    func(mesh.NodeID) (up, known bool) { return l.up, true },
		Answers: func() map[mesh.NodeID]time.Time { return map[mesh.NodeID]time.Time{"b": l.answeredAt} },
		Keep:    func(mesh.NodeID) func() { return func() {} }, Report: func([]mesh.NodeID) { l.reports++ },
	}, slog.New(slog.DiscardHandler))
	l.stop()
	l.review(l.now, 0, true)
	return l
}

func (l *linked) pass(d time.Duration) {
	for end := l.now.Add(d); l.now.Before(end); {
		l.now = l.now.Add(tickInterval)
		l.review(l.now, 0, false)
	}
}

func TestLinkThatGoesDownIsReportedAtOnceAndOnlyForAWhile(t *testing.T) {
	l := newLinked()
	l.pass(tickInterval)
	require.Zero(t, l.reports)
	l.up = false
	l.pass(tickInterval)
	require.Equal(t, 1, l.reports)
	require.False(t, l.Alive("b"))
	l.pass(goneAfter - 3*tickInterval)
	require.False(t, l.Gone("b"))
	l.pass(tickInterval)
	require.True(t, l.Gone("b"), "two seconds after its latest answer")
	l.pass(time.Minute)
	require.Equal(t, reportRepeats, l.reports)

	l.up, l.answeredAt = true, l.now
	l.pass(tickInterval)
	require.Equal(t, []mesh.NodeID{"a", "b"}, l.Live())
}

func TestLinkThatStaysUpWithoutAnswersKeepsNobodyLive(t *testing.T) {
	l := newLinked()
	l.pass(goneAfter)
	require.True(t, l.Gone("b"))
	require.True(t, l.Alive("b"), "this node may be the one that is cut off")
}

func TestProcessThatStoodStillBlamesNobody(t *testing.T) {
	l := newLinked()
	l.now = l.now.Add(time.Minute)
	l.review(l.now, time.Minute-tickInterval, false)
	l.pass(tickInterval)
	require.False(t, l.Gone("b"))
	require.Zero(t, l.reports)
}
