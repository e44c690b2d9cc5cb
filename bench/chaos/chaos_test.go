package chaos

import (
	"bytes"
	"encoding/xml"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
)

func TestScheduleFollowsTheSeed(t *testing.T) {
	c := DefaultConfig()
	c.Faults, c.Seed = []string{"kill", "drain"}, 7
	require.NoError(t, c.Validate())
	require.Len(t, c.schedule(), 60)
	c.Random = true
	first := c.schedule()
	require.Len(t, first, 30)
	require.Equal(t, first, c.schedule())
	c.Seed++
	require.NotEqual(t, first, c.schedule())

	c.Faults, c.Nodes, c.Peer = []string{"kil", "drain"}, 1, true
	for _, problem := range []string{`no fault "kil"`, `"drain" needs Meridian`, "--nodes must be 2 to 9"} {
		require.ErrorContains(t, c.Validate(), problem)
	}
}

func status(node, owner mesh.NodeID, epoch uint64, ids ...mesh.ParticipantID) *api.Status {
	room := api.RoomStatus{Name: "r", Owner: owner, Epoch: epoch}
	for _, id := range ids {
		room.Participants = append(room.Participants, api.ParticipantStatus{ID: id, Identity: "caller-0", Node: mesh.NodeID(id[:1])})
	}
	return &api.Status{Node: node, Rooms: []api.RoomStatus{room}}
}

func TestTwoOwnersOfAnEpochAreFound(t *testing.T) {
	var o owners
	now := time.Now()
	o.note(status("a", "a", 1), now)
	o.note(status("b", "b", 2), now.Add(2*time.Second))
	o.note(status("a", "a", 1), now.Add(3*time.Second))
	require.Empty(t, o.takeConflicts(), "an owner that has not heard of its successor is fenced")
	require.Equal(t, time.Second, o.firstAfter("r", now.Add(time.Second)))
	o.note(status("c", "c", 2), now)
	require.Equal(t, []string{"r has the owners b and c at epoch 2"}, o.takeConflicts())
}

func TestDisagreement(t *testing.T) {
	ids, a := []string{"a1", "b1"}, status("a", "a", 1, "a1", "b1")
	require.NoError(t, disagreement([]*api.Status{a, status("b", "a", 1, "b1", "a1"), status("c", "a", 1)}, "r", ids))
	for want, statuses := range map[string][]*api.Status{
		"b knows [b1]":        {a, status("b", "a", 1, "b1")},
		"b knows [a1 b1 c1]":  {a, status("b", "a", 1, "a1", "b1", "c1")},
		"another epoch":       {a, status("b", "b", 2, "a1", "b1")},
		"does not answer":     {status("b", "a", 1, "a1", "b1")},
		"no node has the cal": nil,
	} {
		require.ErrorContains(t, disagreement(statuses, "r", ids), want)
	}
}

func TestViews(t *testing.T) {
	whole := func() view {
		return view{
			Callers: []caller{{Caller: plain, ID: "x", Sees: []string{"y"}}, {Caller: firstOther, ID: "y", Sees: []string{"x"}}},
			Streams: []stream{{1, 2, "audio", 700, 10, 0, nil}, {1, 2, "video", 900, 10, 0, nil}, {2, 1, "audio", 800, 10, 0, nil}, {2, 1, "video", 60, 10, 0, nil}},
		}
	}
	v := whole()
	require.NoError(t, v.broken())
	var trial Trial
	trial.evaluate(whole(), v)
	require.Equal(t, Trial{Plain: Gap{800, 900}, Kept: true}, trial)

	v.Streams[3].Age, v.Streams[0].Twice, v.Callers[1].Ended = 400, 2, 1
	require.ErrorContains(t, v.broken(), "caller 2 () gets no video of caller 1")
	trial.evaluate(whole(), v)
	require.False(t, trial.Kept)
	require.Equal(t, []string{"caller 1 got 2 frames of caller 2's audio twice"}, trial.Violations)
	v.Callers[0].Sees = []string{"y", "ghost"}
	require.ErrorContains(t, v.broken(), "knows [ghost x y]")
}

func TestLedger(t *testing.T) {
	var l ledger
	l.expect("ring once", "ring repeated", "ring lost", "ring twice")
	for key, ids := range map[string][]string{"ring once": {"1"}, "ring repeated": {"2", "2"}, "ring twice": {"3", "4"}} {
		for _, id := range ids {
			l.arrived(key, id)
		}
	}
	beside, violations := l.balance()
	require.Equal(t, &Beside{Arrived: map[string]int{"ring": 2}, Repeated: 1}, beside)
	require.Equal(t, []string{"ring lost came 0 times", "ring twice came 2 times"}, violations)
}

func TestLedgerOfVisits(t *testing.T) {
	end := time.Unix(100, 5e8)
	for want, x := range map[string]struct {
		joined, left []string
		mayReturn    bool
	}{
		"":                                       {[]string{"1", "3"}, []string{"2", "4"}, true},
		"p joined 2 times, and left 2 times":     {[]string{"1", "3"}, []string{"2", "4"}, false},
		"p joined 1 times, and left 2 times":     {[]string{"1", "1"}, []string{"2", "4"}, true},
		"p was taken for gone while in the call": {[]string{"1", "1"}, []string{"2", "2"}, true},
	} {
		var l ledger
		l.expectVisit(visit{"p", end, x.mayReturn})
		for i, at := range []int64{90, 100} {
			l.arrived("participant_joined p", x.joined[i])
			l.left("p", x.left[i], time.Unix(at, 0))
			l.arrived("participant_left p", x.left[i])
		}
		_, violations := l.balance()
		require.Equal(t, want, strings.Join(violations, ""))
	}
}

func TestTableNamesMissedBounds(t *testing.T) {
	var r Report
	for i := range 20 {
		r.Trials = append(r.Trials, Trial{Fault: "kill", Helper: Gap{Video: float64(100 * (i + 1))}, Plain: Gap{Audio: 500}, NewOwner: 900, Kept: i > 0})
	}
	var table, figure bytes.Buffer
	require.NoError(t, WriteTable(&table, r))
	require.Contains(t, table.String(), "| kill | 20 | 1000/1900/2000 | 500/500/500 |  | 900/900/900 | 0 | 19 |  | helper p50 1000 > 800; helper p95 1900 > 1500 |")
	require.NoError(t, WriteFigure(&figure, r))
	require.NoError(t, xml.Unmarshal(figure.Bytes(), new(struct{})))
	require.Equal(t, 60, bytes.Count(figure.Bytes(), []byte("h0")), "a dot for each trial and kind of caller")
}

func TestNativeRunsHaveATableOfTheirOwn(t *testing.T) {
	native := Report{Native: true, Trials: []Trial{
		{Fault: "drain", Helper: Gap{80, 90}, Plain: Gap{600, 700}, Others: Gap{60, 50}, Kept: true, Stall: 2},
		{Fault: "drain", Helper: Gap{900, 900}, Plain: Gap{950, 950}, Stall: 50, Repeated: true},
	}}
	var table, figure bytes.Buffer
	require.NoError(t, WriteTable(&table, native))
	require.Equal(t, []string{
		"| `drain` | 1 | 80 / 80 / 80 | 90 / 90 / 90 | 60 / 60 / 60 | 1 of 1 | 2 / 2 / 2 |  |",
		"| `drain` | 2 | 600 / 600 / 600 | 700 / 700 / 700 | 60 / 60 / 60 | 1 of 1 | 2 / 2 / 2 | audio p95 600 > 500 |",
		"| `drain`, repeated | 1 | 900 / 900 / 900 | 900 / 900 / 900 |  | 0 of 1 | 50 / 50 / 50 |  |",
		"| `drain`, repeated | 2 | 950 / 950 / 950 | 950 / 950 / 950 |  | 0 of 1 | 50 / 50 / 50 |  |",
		"",
	}, strings.Split(table.String(), "\n")[2:])

	table.Reset()
	require.NoError(t, WriteTable(&table, native, Report{Trials: []Trial{{Fault: "drain", Helper: Gap{Audio: 70}}}}))
	require.Contains(t, table.String(), "| drain | 1 | 70/70/70 |", "the row of the browsers has no native trial")
	require.NoError(t, WriteFigure(&figure, native))
	require.Contains(t, figure.String(), "drain, native 2")

	c := DefaultConfig()
	c.Native, c.Faults = true, NativeFaults()
	require.NoError(t, c.Validate())
	c.Faults, c.Peer = []string{"vanish"}, true
	require.ErrorContains(t, c.Validate(), "choose from kill, drain, upgrade, address")
	require.ErrorContains(t, c.Validate(), "leave out --native")
}

func TestTrialsOnAStalledMachineAreShownApart(t *testing.T) {
	require.True(t, (&Trial{Fault: "drain", Stall: 21}).stalled())
	require.False(t, (&Trial{Fault: "drain", Stall: 20, Helper: Gap{Audio: 900}}).stalled(), "the result does not decide")
	require.False(t, (&Trial{Fault: "kill", Stall: 90}).stalled())

	r := Report{Trials: []Trial{
		{Fault: "drain", Helper: Gap{Audio: 190}, Stall: 50, Repeated: true, Violations: []string{"a frame came twice"}},
		{Fault: "drain", Helper: Gap{Audio: 120}, Stall: 3},
	}}
	var table bytes.Buffer
	require.NoError(t, WriteTable(&table, r))
	require.Contains(t, table.String(), "| drain | 1 | 120/120/120 |  |  |  | 0 | 0 | 3/3/3 | audio p99 120 > 100 |\n| drain, repeated | 1 | 190/190/190 |")
	require.Len(t, r.AllViolations(), 1)
}
