package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

func (d *database) room(t *testing.T, p session.Period, at time.Time) (r *Room, ids []string) {
	r, err := d.reader().Room(t.Context(), "", session.Query{Room: "r", Period: p}, at, minute(10_000))
	require.NoError(t, err)
	for _, s := range r.Sessions {
		ids = append(ids, string(s.Session))
	}
	return r, ids
}

func (w Window) period() session.Period { return session.Period{From: w.From, To: w.To} }

func TestRoomFindsTheMeeting(t *testing.T) {
	var d database
	d.add("A", 0, 10)
	d.add("B", 8, 20)
	d.add("C", 19, 40)
	d.add("D", 40.25, 50) // The room was empty for 15 s.
	d.add("E", 52, 60)
	d.add("E", 61, 90) // It has moved, and its former node has failed.
	d.add("F", 70, 71)
	d.add("G", 0, 200).Room = "other"
	first, second := []string{"A", "B", "C", "D"}, []string{"E", "F"}
	for _, c := range []struct {
		asked session.Period
		at    time.Time
		want  session.Period
		ids   []string
	}{
		{want: minutes(52, 90), ids: second},
		{at: minute(0), want: minutes(0, 50), ids: first},
		{at: minute(45), want: minutes(0, 50), ids: first},
		{at: minute(51), want: minutes(0, 50), ids: first},
		{at: minute(53), want: minutes(52, 90), ids: second},
		{at: minute(500), want: minutes(52, 90), ids: second},
		{at: minute(-1), want: minutes(10_000, 10_000)},
		{asked: minutes(9, 11), want: minutes(9, 11), ids: []string{"A", "B"}},
		{asked: minutes(100, 110), want: minutes(100, 110)},
		{asked: minutes(-5000, 5000), want: minutes(0, 90), ids: slices.Concat(first, second)},
		{asked: session.Period{From: minute(65)}, want: minutes(65, 90), ids: second},
		{asked: session.Period{To: minute(5)}, want: minutes(0, 5), ids: []string{"A"}},
	} {
		r, ids := d.room(t, c.asked, c.at)
		require.Equal(t, c.want, r.period(), c)
		require.Equal(t, c.ids, ids, c)
		require.False(t, r.Incomplete, c)
	}
}

// The host has joined before more guests than one query finds, and only the host's stay joins theirs to one meeting.
func TestMeetingBeginsBeforeItsLatestLegs(t *testing.T) {
	var d database
	d.add("former", -60, -30)
	d.add("host", 0, 700)
	for i := 1.0; i <= 600; i++ {
		d.add(fmt.Sprint("guest", i), i, i+0.1)
	}
	r, ids := d.room(t, session.Period{}, time.Time{})
	require.Equal(t, minutes(0, 700), r.period())
	require.Contains(t, ids, "host")
}

func TestRoomOfACall(t *testing.T) {
	var d database
	d.add("A", 0, 10).Call = "c"
	for call, want := range map[string]string{"c": "r", "unknown": ""} {
		r, err := d.reader().Room(t.Context(), "", session.Query{Call: call}, time.Time{}, t0)
		require.NoError(t, err)
		require.Equal(t, want, r.Room)
	}
}

func TestVerdictsSeeBeyondTheWindow(t *testing.T) {
	var d database
	mute := func(m float64) func(*session.Log) {
		return func(l *session.Log) { l.Event(session.Event{At: minute(m), Kind: session.Muted}) }
	}
	d.add("A", -60, 0, samples(-60, 0, 2))
	d.add("A", 0, 60, samples(0, 28, 4), mute(28), samples(28, 30, 4), mute(30.5), samples(30, 60, 4))
	d.add("B", 0, 27, samples(0, 27, 4))
	for i := range 2 * legsWithBlocks {
		d.add(fmt.Sprint("S", i), 10, 40, samples(10, 40, 4))
	}
	d.verdicts = []verdict.Verdict{
		{From: minute(26), To: minute(27), Session: "A"},
		{From: minute(29), To: minute(30.5), Session: "A"},
		{From: minute(30), To: minute(33), Session: "S1", Affected: []mesh.ParticipantID{"A"}},
		{From: minute(30), To: minute(31), Session: "S1", Affected: []mesh.ParticipantID{"S2"}},
	}
	r, ids := d.room(t, minutes(30, 31), time.Time{})
	require.Equal(t, d.verdicts[1:], r.Verdicts)
	require.NotContains(t, ids, "B")
	require.Len(t, d.judged, len(ids)+1, "the judge gets B too")
	for _, judged := range d.judged {
		require.False(t, judged.Samples[0].At.After(minute(25)), judged.Session)
		require.True(t, judged.Samples[0].At.After(minute(15)), "%s: blocks far from the window are not read", judged.Session)
		require.Equal(t, judged.Session == "B", judged.Samples[len(judged.Samples)-1].At.Before(minute(35)), judged.Session)
	}
	a := r.Sessions[0]
	require.Len(t, a.Stays, 2)
	require.InDelta(t, 3, a.MOS, 1e-9, "it is of the whole session")
	require.Equal(t, []session.Event{{At: minute(30.5), Kind: session.Muted}}, a.Events)

	detail, err := d.reader().Session(t.Context(), "", "A", minutes(30.25, 31.5))
	require.NoError(t, err)
	require.Equal(t, d.verdicts[1:3], detail.Verdicts)
	require.Equal(t, a, detail.Session.Participant)
	require.Len(t, detail.Session.Samples, 2)

	detail, err = d.reader().Session(t.Context(), "", "B", session.Period{From: minute(100)})
	require.NoError(t, err)
	require.Empty(t, detail.Session.Samples)
	require.Equal(t, minutes(100, 100), detail.period())

	_, err = d.reader().Session(t.Context(), "", "nobody", session.Period{})
	require.ErrorIs(t, err, ErrNoSession)
}

func TestLargeRoom(t *testing.T) {
	var d database
	d.add("first", 0, 10, samples(0, 10, 4))
	d.add("suffers", 3, 10, samples(3, 10, 2))
	d.add("asked", 3, 4)
	d.add("again", 4, 10).Identity = "iasked"
	for i := range 1000 {
		d.add(fmt.Sprint("S", i), 1, 10)
	}
	r, ids := d.room(t, session.Period{}, time.Time{})
	require.Len(t, ids, maxSessions)
	require.Subset(t, ids, []string{"first", "suffers"})
	require.NotContains(t, ids, "asked")
	require.Equal(t, Window{minute(0), minute(10), true, hintLarge}, r.Window)

	judges := func(id mesh.ParticipantID) bool {
		return slices.ContainsFunc(d.judged, func(t session.Timeline) bool { return t.Session == id })
	}
	_, err := d.reader().Session(t.Context(), "", "asked", session.Period{})
	require.NoError(t, err)
	require.True(t, judges("asked") && judges("again"))

	for i := range maxLegs { // A search of the room no longer reaches the first.
		d.add(fmt.Sprint("T", i), 2, 10)
	}
	d.queries = 0
	detail, err := d.reader().Session(t.Context(), "", "first", session.Period{})
	require.NoError(t, err)
	require.Len(t, detail.Session.Samples, 10)
	require.True(t, detail.Incomplete)
	require.Len(t, d.judged, maxSessions)
	require.LessOrEqual(t, d.queries, 3+maxPages+maxSessions/legsWithBlocks)
}

func TestLongLivedRoom(t *testing.T) {
	const day = 24 * 60
	var d database
	d.add("A", 0, 5*day)
	r, _ := d.room(t, session.Period{}, time.Time{})
	require.Equal(t, Window{minute(4.5 * day), minute(5 * day), true, hintLong}, r.Window)
	r, _ = d.room(t, session.Period{}, minute(2*day))
	require.Equal(t, Window{minute(1.75 * day), minute(2.25 * day), true, hintLong}, r.Window)
	r, _ = d.room(t, session.Period{}, minute(1))
	require.Equal(t, Window{minute(0), minute(0.5 * day), true, hintLong}, r.Window)

	for i := range 50 {
		d.add(fmt.Sprint("S", i), 0, 5*day)
	}
	r, ids := d.room(t, minutes(60, 60+590), time.Time{}) // With the margin these are 10 hours.
	require.Len(t, ids, 20)
	require.Equal(t, hintLarge, r.Hint)
	r, ids = d.room(t, minutes(60, 120), time.Time{})
	require.Len(t, ids, 51)
	require.False(t, r.Incomplete)
}

// Sessions with many events get the share that the others leave.
func TestEventsAreBounded(t *testing.T) {
	report := func(loud, quiet int) (r *Room, events int) {
		var d database
		for i := range maxSessions {
			d.add(fmt.Sprint("S", i), 0, 50, func(l *session.Log) {
				for e := range []int{loud, quiet}[i%2] {
					l.Event(session.Event{At: minute(float64(e) / 4), Kind: session.Muted})
				}
			})
		}
		r, _ = d.room(t, session.Period{}, time.Time{})
		for _, s := range r.Sessions {
			events += len(s.Events)
		}
		return r, events
	}
	_, others := report(0, 0)
	const quiet = 20
	loud := (maxEvents-others)/(maxSessions/2) - quiet
	r, events := report(loud, quiet)
	require.Equal(t, maxEvents, events)
	require.False(t, r.Incomplete)
	r, events = report(loud+1, quiet)
	require.Equal(t, maxEvents, events)
	require.Equal(t, hintLoud, r.Hint)
}

func TestFewReportsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away, answer := errors.New("away"), make(chan struct{})
		r := New(func(context.Context, *session.Request) (*session.Response, error) {
			<-answer
			return nil, away
		})
		results := make(chan error)
		ask := func() {
			_, err := r.Session(t.Context(), "", "A", session.Period{})
			results <- err
		}
		for range maxAtOnce {
			go ask()
		}
		synctest.Wait()
		_, err := r.Room(t.Context(), "", session.Query{Room: "r"}, time.Time{}, t0)
		require.ErrorIs(t, err, ErrBusy)
		_, err = r.OverviewOf(t.Context(), []mesh.Project{""}, time.Hour, t0)
		require.ErrorIs(t, err, ErrBusy)

		go ask() // It waits for its turn.
		synctest.Wait()
		close(answer)
		for range maxAtOnce + 1 {
			require.ErrorIs(t, <-results, away)
		}
	})
}
