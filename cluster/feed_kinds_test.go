package cluster_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

type line = wrapperspb.StringValue

// lineNode notes the lines that it receives, and what its feed tells it.
type lineNode struct {
	*clustertest.Node
	feed  *cluster.Feed[line]
	echo  *cluster.OrderedMethod[line, line]
	stall chan struct{} // The line "stall" is handled when it is closed.

	mu      sync.Mutex
	noted   []string
	dropped map[cluster.Drop]int
}

func withLines(t *testing.T, cfg cluster.FeedConfig[line], test func(t *testing.T, m *clustertest.Mesh, a, b *lineNode)) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		m.Delay(oneWay)
		a, b := startLines(m, "a", cfg), startLines(m, "b", cfg)
		time.Sleep(time.Second)
		a.say("hello")
		time.Sleep(time.Second)
		require.Equal(t, []string{"hello"}, b.take())
		require.True(t, a.feed.Up("b"))
		test(t, m, a, b)
	})
}

func startLines(m *clustertest.Mesh, id mesh.NodeID, cfg cluster.FeedConfig[line]) *lineNode {
	n := &lineNode{Node: m.Add(id), stall: make(chan struct{}), dropped: map[cluster.Drop]int{}}
	cfg.Messages, cfg.Bytes = 40, 1<<20
	cfg.Receive = func(_ context.Context, peer mesh.NodeID, l *line) {
		if l.GetValue() == "reply" {
			n.feed.Reply(peer, wrapperspb.String("stall"))
		}
		if l.GetValue() == "stall" {
			<-n.stall
		}
		n.note(l.GetValue())
	}
	if cfg.Lost != nil {
		cfg.Lost = func(mesh.NodeID) { n.note("(lost)") }
	}
	if cfg.Restarted != nil {
		cfg.Restarted = func(mesh.NodeID) { n.note("(restarted)") }
	}
	cfg.Dropped = func(why cluster.Drop, messages int) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.dropped[why] += messages
	}
	n.feed = cluster.NewFeed(n.Service("lines", cluster.Limits{RequestBytes: 1 << 10, AnswerBytes: 1 << 10, Parallel: 4}), "lines", cfg)
	n.echo = cluster.NewOrderedMethod(n.feed, "echo", time.Minute, func(_ context.Context, peer mesh.NodeID, q *line) (*line, error) {
		n.note("(asked)")
		n.feed.Send(peer, q)
		return q, nil
	})
	n.Start()
	return n
}

func (n *lineNode) say(lines ...string) {
	for _, l := range lines {
		n.feed.Send("b", wrapperspb.String(l))
	}
}

func (n *lineNode) note(s string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.noted = append(n.noted, s)
}

func (n *lineNode) take() (noted []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	noted, n.noted = n.noted, nil
	return noted
}

func (n *lineNode) drops() map[cluster.Drop]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.dropped)
}

func told(mesh.NodeID) {}

func TestPatientFeedOutlastsAnOutage(t *testing.T) {
	for outage, want := range map[time.Duration][]string{3 * time.Second: {"1", "2", "3"}, 15 * time.Second: {"1", "2", "3"}, time.Minute: {"3"}} {
		withLines(t, cluster.FeedConfig[line]{Patient: true}, func(t *testing.T, m *clustertest.Mesh, a, b *lineNode) {
			a.Cut(b.Node)
			a.say("1", "2")
			time.Sleep(outage)
			require.False(t, a.feed.Up("b"))
			m.Switch.Heal()
			a.say("3")
			time.Sleep(5 * time.Second)
			require.Equal(t, want, b.take())
			require.Equal(t, 3-len(want), a.drops()[cluster.DropDown])
		})
	}
}

func TestFeedTellsOfARestart(t *testing.T) {
	cfg := cluster.FeedConfig[line]{Patient: true, Restarted: told}
	withLines(t, cfg, func(t *testing.T, m *clustertest.Mesh, a, b *lineNode) {
		b.Kill()
		a.say("waited")
		b = startLines(m, "b", cfg)
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"waited"}, b.take())
		require.Equal(t, []string{"(restarted)"}, a.take())

		a.Kill()
		a = startLines(m, "a", cfg)
		a.say("new")
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"(restarted)", "new"}, b.take())
	})
}

func TestIdleFeedTellsOfARestartAtOnce(t *testing.T) {
	cfg := cluster.FeedConfig[line]{Patient: true, Restarted: told}
	withLines(t, cfg, func(t *testing.T, m *clustertest.Mesh, a, b *lineNode) {
		time.Sleep(10 * time.Minute)
		a.Kill()
		startLines(m, "a", cfg)
		time.Sleep(2 * time.Second)
		require.Equal(t, []string{"(restarted)"}, b.take())
	})
}

// The peer returns at any point of the attempts to reach it, and of the pauses between them.
func TestFeedTellsOfARestartAfterAnyAbsence(t *testing.T) {
	cfg := cluster.FeedConfig[line]{Patient: true, Restarted: told}
	withLines(t, cfg, func(t *testing.T, m *clustertest.Mesh, a, b *lineNode) {
		for away := time.Duration(0); away < 3*time.Second; away += 25 * time.Millisecond {
			b.Stop()
			m.List("b") // Its connections close before gossip has its farewell.
			time.Sleep(450 * time.Millisecond)
			m.Unlist("b")
			time.Sleep(away)
			b = startLines(m, "b", cfg)
			time.Sleep(5 * time.Second)
			require.Equal(t, []string{"(restarted)"}, a.take(), "after %v", away)
		}
	})
}

func TestKeptMessagesOutlastAnOverflowWithinTheirShare(t *testing.T) {
	withLines(t, cluster.FeedConfig[line]{Patient: true}, func(t *testing.T, m *clustertest.Mesh, a, b *lineNode) {
		a.Cut(b.Node)
		a.say("plain")
		time.Sleep(20 * time.Second)
		for range 100 {
			a.feed.SendKept("b", cluster.Encode(wrapperspb.String("file")), "files")
		}
		require.True(t, a.feed.SendKept("b", cluster.Encode(wrapperspb.String("chat")), "chat"), "another share has space")
		require.Equal(t, 10*a.feed.Waiting("b", "chat"), a.feed.Waiting("b", "files"))
		a.say(slices.Repeat([]string{"plain"}, 40)...)
		m.Switch.Heal()
		time.Sleep(8 * time.Second)
		require.Equal(t, append(slices.Repeat([]string{"file"}, 10), "chat", "plain"), b.take())
		require.Equal(t, map[cluster.Drop]int{cluster.DropShare: 90, cluster.DropFull: 40}, a.drops())
		require.Zero(t, a.feed.Waiting("b", "files"))
	})
}

func TestLossyFeedDropsWhatIsLate(t *testing.T) {
	withLines(t, cluster.FeedConfig[line]{Lossy: true}, func(t *testing.T, m *clustertest.Mesh, a, b *lineNode) {
		a.say(append(slices.Repeat([]string{"old"}, 1000), "newest")...)
		time.Sleep(time.Second)
		got := b.take()
		require.Equal(t, "newest", got[len(got)-1])
		require.Equal(t, 1001, len(got)+a.drops()[cluster.DropFull])

		a.Cut(b.Node)
		a.say("lost with the connection")
		time.Sleep(20 * time.Second)
		a.say("late")
		time.Sleep(20 * time.Second)
		m.Switch.Heal()
		time.Sleep(10 * time.Second)
		a.say("in time")
		time.Sleep(time.Second)
		require.Equal(t, []string{"in time"}, b.take())
		require.Equal(t, 1, a.drops()[cluster.DropDown])
	})
}

// The sender's state may have become empty, so that its Resync has nothing to send.
func TestReceiverLearnsOfALossWithoutLaterMessages(t *testing.T) {
	withLines(t, cluster.FeedConfig[line]{Lost: told}, func(t *testing.T, m *clustertest.Mesh, a, b *lineNode) {
		a.Cut(b.Node)
		a.say("delete")
		time.Sleep(time.Minute)
		m.Switch.Heal()
		time.Sleep(10 * time.Second)
		require.Equal(t, []string{"(lost)"}, b.take())
	})
}

func TestStalledReceiverHoldsFewStreams(t *testing.T) {
	withLines(t, cluster.FeedConfig[line]{}, func(t *testing.T, _ *clustertest.Mesh, a, b *lineNode) {
		a.say("stall")
		for range 10 {
			time.Sleep(2 * time.Second)
			a.say(slices.Repeat([]string{"flood"}, 40)...)
		}
		time.Sleep(2 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := a.echo.Call(ctx, "b", wrapperspb.String("x"))
		require.ErrorIs(t, err, context.DeadlineExceeded, "the service admits the request, which waits behind the feed")
		close(b.stall)
	})
}

func TestOrderedMethodDoesNotOvertakeItsFeed(t *testing.T) {
	withLines(t, cluster.FeedConfig[line]{}, func(t *testing.T, _ *clustertest.Mesh, a, b *lineNode) {
		a.say("stall", "before")
		time.AfterFunc(time.Second, func() { close(b.stall) })
		time.AfterFunc(3*time.Second, func() { close(a.stall) })
		answer, err := a.echo.Call(t.Context(), "b", wrapperspb.String("stall"))
		require.NoError(t, err)
		require.Equal(t, "stall", answer.GetValue())
		require.Equal(t, []string{"stall", "before", "(asked)"}, b.take())
		require.Equal(t, []string{"stall"}, a.take())
	})
}

func TestSyncWaitsForReplies(t *testing.T) {
	withLines(t, cluster.FeedConfig[line]{}, func(t *testing.T, _ *clustertest.Mesh, a, _ *lineNode) {
		a.say("reply")
		time.AfterFunc(time.Second, func() { close(a.stall) })
		require.Equal(t, 1, a.feed.Sync(t.Context(), []mesh.NodeID{"b"}, 1))
		require.Equal(t, []string{"stall"}, a.take())
	})
}

func TestSlowFeedOnALongPathCausesNoProbes(t *testing.T) {
	for _, lossy := range []bool{false, true} {
		withLines(t, cluster.FeedConfig[line]{Lossy: lossy}, func(t *testing.T, m *clustertest.Mesh, a, b *lineNode) {
			m.Delay(200 * time.Millisecond)
			requests := func() float64 {
				families, err := a.Metrics.Gather()
				require.NoError(t, err)
				sum := 0.0
				for _, f := range families {
					for _, metric := range f.GetMetric() {
						if f.GetName() == "meridian_cluster_requests_total" {
							sum += metric.GetCounter().GetValue()
						}
					}
				}
				return sum
			}
			before := requests()
			for i := range 50 {
				a.say("now and then")
				time.Sleep(time.Second + time.Duration(i)*7*time.Millisecond)
			}
			require.Len(t, b.take(), 50)
			require.Equal(t, before, requests())
		})
	}
}

func TestFeedDropsMessagesWithoutAnEncoding(t *testing.T) {
	withLines(t, cluster.FeedConfig[line]{}, func(t *testing.T, _ *clustertest.Mesh, a, b *lineNode) {
		a.say("\xff", string(make([]byte, 2000)), "fine")
		time.Sleep(time.Second)
		require.Equal(t, []string{"fine"}, b.take())
		require.Equal(t, map[cluster.Drop]int{cluster.DropInvalid: 2}, a.drops())
	})
}
