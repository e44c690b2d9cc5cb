package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestUsageBearsRepetitionsAndFolding(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		const first, second = "2026-01-31", "2026-02-01"
		row := func(day string, p mesh.Project, counter string, n int64) sqldb.UsageRow {
			return sqldb.UsageRow{
				UsageKey: sqldb.UsageKey{Day: day, Project: p, Region: "eu", Counter: counter},
				Used: sqldb.Used{
					ConnectedMs: n, BytesIn: n << 40, BytesOut: 3 * n, Recordings: 4 * n, RecordedMs: 5 * n, Pushes: 6 * n,
				},
			}
		}
		ask := func(r sqldb.UsageRequest) []sqldb.UsageRow {
			out, err := sqldb.Usage(t.Context(), d.engine, &r)
			require.NoError(t, err)
			return out.Sums
		}
		ask(sqldb.UsageRequest{Write: []sqldb.UsageRow{
			row(first, "acme", "a", 1), row(first, "acme", "b", 10), row(first, "", "a", 7),
		}})
		ask(sqldb.UsageRequest{Write: []sqldb.UsageRow{
			row(first, "acme", "a", 2), row(first, "acme", "b", 9), row(second, "acme", "c", 5),
		}})

		all := &sqldb.UsageQuery{From: first, To: second}
		want := []sqldb.UsageRow{row(first, "", "", 7), row(first, "acme", "", 12), row(second, "acme", "", 5)}
		require.Equal(t, want, ask(sqldb.UsageRequest{Sum: all}))
		ofDefault := &sqldb.UsageQuery{From: first, To: second, Project: new(mesh.Project)}
		require.Equal(t, want[:1], ask(sqldb.UsageRequest{Sum: ofDefault}))
		require.Equal(t, want[2:], ask(sqldb.UsageRequest{Sum: &sqldb.UsageQuery{From: second, To: second}}))

		for range 2 {
			require.Equal(t, want, ask(sqldb.UsageRequest{Fold: first, Sum: all}))
		}
		var counters []string
		require.NoError(t, d.engine.Do(t.Context(), sqldb.KindRead, "", func(s *sqldb.Session) error {
			s.Texts(&counters, `SELECT counter FROM usage_days ORDER BY counter`)
			return nil
		}))
		require.Equal(t, []string{"", "", "c"}, counters)

		d.project = "acme"
		for d.do(Request{DeleteProject: true}).More {
			continue
		}
		require.Equal(t, want, ask(sqldb.UsageRequest{Sum: all}), "usage outlives its project")
	})
}
