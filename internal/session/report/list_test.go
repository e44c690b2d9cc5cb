package report

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/session"
)

// pages returns each session of all pages as its ID and the number of its stays. It calls between after each page.
func pages(t *testing.T, d *database, q session.Query, between func()) (all []string) {
	for {
		list, err := d.reader().List(t.Context(), "", q, Filter{})
		require.NoError(t, err)
		require.LessOrEqual(t, len(list.Sessions), q.Limit)
		for _, s := range list.Sessions {
			all = append(all, fmt.Sprintf("%s/%d", s.Session, len(s.Stays)))
		}
		if list.Next == "" {
			return all
		}
		q.After, err = ParseCursor(list.Next)
		require.NoError(t, err)
		between()
	}
}

func TestListHasEachSessionOnceAndWhole(t *testing.T) {
	var d database
	d.add("A", 0, 10)
	d.add("A", 10, 40)
	d.add("A", 40, 60)
	d.add("B", 5, 8)
	d.add("C", 20, 30)
	d.add("D", 20, 50)
	d.add("E", 45, 46)
	for _, c := range []struct {
		period session.Period
		want   []string
	}{
		{session.Period{}, []string{"E/1", "D/1", "C/1", "B/1", "A/3"}},
		{minutes(55, 56), []string{"A/3"}},
		{minutes(40, 42), []string{"D/1", "A/3"}}, // One leg ends, and the next begins, at the period's first moment.
		{minutes(41, 50), []string{"E/1", "A/3", "D/1"}},
		{minutes(70, 80), nil},
	} {
		for limit := 1; limit <= 6; limit++ {
			require.Equal(t, c.want, pages(t, &d, session.Query{Period: c.period, Limit: limit}, func() {}), "%v, limit %d", c.period, limit)
		}
	}
}

func TestListKeepsASessionThatMovesBetweenPages(t *testing.T) {
	var d database
	d.add("A", 0, 10)
	d.add("B", 5, 8)
	require.Equal(t, []string{"B/1", "A/2"}, pages(t, &d, session.Query{Limit: 1}, func() { d.add("A", 10, 20) }))
}

func TestListGetsPastASessionOfManyLegs(t *testing.T) {
	var d database
	d.add("B", 0, 1)
	for i := 1.0; i <= 600; i++ {
		d.add("A", i, i+1)
	}
	require.Equal(t, []string{"A/600", "B/1"}, pages(t, &d, session.Query{Limit: 2}, func() {}))
}

func TestAPageTakesTwoQueries(t *testing.T) {
	var d database
	for i := range 300 {
		d.add(fmt.Sprint("S", i), 0, 2, samples(0, 1, 4), samples(1, 2, 2))
	}
	list, err := d.reader().List(t.Context(), "", session.Query{Limit: MaxLimit}, Filter{})
	require.NoError(t, err)
	require.Len(t, list.Sessions, MaxLimit)
	require.Equal(t, 2, d.queries)
	require.InDelta(t, 3, list.Sessions[0].MOS, 1e-9)
	require.InDelta(t, 0.5, list.Sessions[0].BadShare, 1e-9)
}

func TestFilterJudgesWholeSessionsInBoundedPages(t *testing.T) {
	var d database
	d.add("A", 0, 1, samples(0, 1, 4))
	d.add("A", 1, 2, samples(1, 2, 2))
	for i := range maxRounds * session.MaxLegs {
		d.add(fmt.Sprint("S", i), 5, 6)
	}
	q := session.Query{Limit: 5}
	list, err := d.reader().List(t.Context(), "", q, Filter{Bad: true})
	require.NoError(t, err)
	require.Empty(t, list.Sessions)
	q.After, err = ParseCursor(list.Next)
	require.NoError(t, err)
	list, err = d.reader().List(t.Context(), "", q, Filter{Bad: true})
	require.NoError(t, err)
	require.Len(t, list.Sessions, 1)
	require.Empty(t, list.Next)
}

func TestBadCursors(t *testing.T) {
	for _, text := range []string{"", "x", "12", "12.", "-1.PA_A", "99999999999999999999.PA_A", "12.PA\x00", "12.\xff"} {
		_, err := ParseCursor(text)
		require.Error(t, err, "%q", text)
	}
}
