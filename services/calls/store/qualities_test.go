package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

func TestQualitiesAreWrittenInAnyOrder(t *testing.T) {
	part := call.Quality{Region: "us", MOS: 2, ConnectedMs: 10_000, OutageMs: 50_000}
	whole := call.Quality{Region: "eu", MOS: 3, ConnectedMs: 30_000, OutageMs: 10_000}
	report := call.Quality{Region: "ap", MOS: 5, Reported: true, BridgedMs: 5000}
	measured := call.Quality{Region: "eu", MOS: 2.5, ConnectedMs: 30_000, OutageMs: 10_000}
	reported := call.Quality{Region: "ap", MOS: 4.5, Reported: true, ConnectedMs: 35_000, OutageMs: 5000, BridgedMs: 5000}
	engines(t, func(t *testing.T, d db) {
		for day, c := range []struct {
			writes []call.Quality
			want   call.Quality
		}{
			{[]call.Quality{part, whole, whole}, measured},
			{[]call.Quality{whole, part}, measured},
			{[]call.Quality{report, part, whole}, reported},
			{[]call.Quality{whole, report, part, report}, reported},
		} {
			r := talk(day+1, "alice", "bob")
			for _, q := range c.writes {
				q.Call, q.User = r.ID, "bob"
				d.do(Request{Journal: &Journal{Calls: []*call.Record{r}, Qualities: []call.Quality{q}}})
			}
			got := d.do(Request{Calls: &Query{ID: r.ID, Qualities: true}, Statistics: r.StartedAt})
			c.want.Call, c.want.User = r.ID, "bob"
			require.Equal(t, []call.Quality{c.want}, got.Qualities)
			require.Equal(t, []GroupQuality{{Region: c.want.Region, Participants: 1, MOS: c.want.MOS, OutageMs: float64(c.want.OutageMs)}}, got.Statistics.Quality)
		}
	})
}
