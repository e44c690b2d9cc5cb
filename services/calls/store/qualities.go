package store

import "github.com/meridian-sfu/meridian/services/calls/call"

// A row of qualities has the MOS of the connection without outages, and all outages that nodes saw. So a device's report and the nodes' times can
// be written in any order. They are put together when they are read. Its user_id is plain, since call_id already tells the project.

const qualityColumns = `call_id, user_id, region, network, reported, loss, jitter_ms, delay_ms, freezes, mos, connected_ms, outage_ms, bridged_ms`

// These expressions are the OutageMs and the MOS of call.Quality.WithOutages.
const (
	shownOutage = `CAST(CASE WHEN outage_ms > bridged_ms THEN outage_ms - bridged_ms ELSE 0 END AS DOUBLE PRECISION)`
	shownMOS    = `CASE WHEN outage_ms > bridged_ms THEN mos - (mos - 1) * (outage_ms - bridged_ms) / (connected_ms + outage_ms) ELSE mos END`
)

// saveQualities writes qualities. A report replaces all but the times. Of what nodes have measured, the row keeps what covers the most time.
func (s *session) saveQualities(qualities []call.Quality) {
	var rows [][]any
	for _, q := range qualities {
		rows = append(rows, []any{
			s.ProjectColumn(), s.Stored(q.Call), q.User, q.Region, q.Network, q.Reported, q.Loss, q.JitterMs, q.DelayMs, q.Freezes, q.MOS,
			q.ConnectedMs, q.OutageMs, q.BridgedMs,
		})
	}
	const upsert = `INSERT INTO qualities (project, ` + qualityColumns + `) VALUES %s ON CONFLICT (call_id, user_id) DO UPDATE SET `
	s.Insert(upsert+`region = excluded.region, network = excluded.network, reported = excluded.reported, loss = excluded.loss,
		jitter_ms = excluded.jitter_ms, delay_ms = excluded.delay_ms, freezes = excluded.freezes, mos = excluded.mos, bridged_ms = excluded.bridged_ms
		WHERE excluded.reported OR NOT qualities.reported AND excluded.connected_ms >= qualities.connected_ms`, rows)
	s.Insert(upsert+`connected_ms = excluded.connected_ms, outage_ms = excluded.outage_ms
		WHERE (excluded.connected_ms, excluded.outage_ms) > (qualities.connected_ms, qualities.outage_ms)`, rows)
}

// qualities appends the qualities of the calls whose IDs a query selects.
func (s *session) qualities(ids string, args []any, out *Response) {
	var q call.Quality
	into := []any{
		&q.Call, &q.User, &q.Region, &q.Network, &q.Reported, &q.Loss, &q.JitterMs, &q.DelayMs, &q.Freezes, &q.MOS, &q.ConnectedMs, &q.OutageMs, &q.BridgedMs,
	}
	s.Each(`SELECT `+qualityColumns+` FROM qualities WHERE call_id IN (`+ids+`) ORDER BY call_id, user_id`, args, into, func() error {
		q.Call = s.Plain(q.Call)
		out.Qualities = append(out.Qualities, q.WithOutages())
		return nil
	})
}
