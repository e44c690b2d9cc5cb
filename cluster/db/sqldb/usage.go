package sqldb

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps what the projects have used. No ring waits for that, so it takes the connections of the timelines.

// UsageRequest asks for everything that is set in it, in the order of its fields.
type UsageRequest struct {
	// Write has each key once. No figure of a stored row falls.
	Write []UsageRow `json:"write,omitempty"`
	// Fold is a day whose rows become one for each project and region. A row of that day that is written again afterwards counts twice.
	Fold string      `json:"fold,omitempty"`
	Sum  *UsageQuery `json:"sum,omitempty"` // → Sums
}

// UsageQuery selects days, with the first and the last.
type UsageQuery struct {
	From    string        `json:"from"`
	To      string        `json:"to"`
	Project *mesh.Project `json:"project,omitempty"` // Nil: all.
}

// UsageResponse has the result of a UsageRequest.
type UsageResponse struct {
	Sums []UsageRow `json:"sums,omitempty"` // without Counter, sorted by key
}

// UsageRow is what a project has used in a region on a day.
type UsageRow struct {
	UsageKey
	Used
}

// UsageKey identifies a row.
type UsageKey struct {
	Day     string       `json:"day"` // in UTC, as time.DateOnly
	Project mesh.Project `json:"project"`
	Region  mesh.Region  `json:"region"`
	Counter string       `json:"counter,omitempty"` // unique to one process
}

// Compare orders keys by their fields.
func (k UsageKey) Compare(o UsageKey) int {
	return cmp.Or(cmp.Compare(k.Day, o.Day), cmp.Compare(k.Project, o.Project), cmp.Compare(k.Region, o.Region), cmp.Compare(k.Counter, o.Counter))
}

// Used has the figures of a bill.
type Used struct {
	ConnectedMs int64 `json:"connected_ms,omitempty"`
	BytesIn     int64 `json:"bytes_in,omitempty"`
	BytesOut    int64 `json:"bytes_out,omitempty"`
	Recordings  int64 `json:"recordings,omitempty"`
	RecordedMs  int64 `json:"recorded_ms,omitempty"`
	Pushes      int64 `json:"pushes,omitempty"`
	DirectMs    int64 `json:"direct_ms,omitempty"` // part of ConnectedMs
}

// usedColumns has the order of Used.figures.
var usedColumns = []string{"connected_ms", "bytes_in", "bytes_out", "recordings", "recorded_ms", "pushes", "direct_ms"}

func (u *Used) figures() [7]*int64 {
	return [...]*int64{&u.ConnectedMs, &u.BytesIn, &u.BytesOut, &u.Recordings, &u.RecordedMs, &u.Pushes, &u.DirectMs}
}

// Plus returns the sums of the figures.
func (u Used) Plus(o Used) Used {
	for i, figure := range u.figures() {
		*figure += *o.figures()[i]
	}
	return u
}

// Max returns the larger of each figure: of two readings of one counter, the later one.
func (u Used) Max(o Used) Used {
	for i, figure := range u.figures() {
		*figure = max(*figure, *o.figures()[i])
	}
	return u
}

// forUsedColumns repeats a text for each column of Used, whose name stands for its "#".
func forUsedColumns(text string) string {
	var all []string
	for _, column := range usedColumns {
		all = append(all, strings.ReplaceAll(text, "#", column))
	}
	return strings.Join(all, ", ")
}

var (
	insertUsage = `INSERT INTO usage_days (day, project, region, counter, ` + forUsedColumns(`#`) + `) `
	raiseUsage  = ` ON CONFLICT (day, project, region, counter) DO UPDATE SET ` +
		forUsedColumns(`# = CASE WHEN excluded.# > usage_days.# THEN excluded.# ELSE usage_days.# END`)
	usageSums = forUsedColumns(`CAST(SUM(#) AS BIGINT)`)
)

func byUsageKey(a, b UsageRow) int { return a.Compare(b.UsageKey) }

// Usage executes a request. It sorts the rows that it writes, so that two transactions lock them in the same order.
func Usage(ctx context.Context, e Engine, r *UsageRequest) (*UsageResponse, error) {
	for some := range slices.Chunk(slices.SortedFunc(slices.Values(r.Write), byUsageKey), RowsPerTransaction) {
		if err := e.Do(ctx, KindWriteTimelines, "", func(s *Session) error { return s.writeUsage(some) }); err != nil {
			return nil, err
		}
	}
	if r.Fold != "" {
		if err := e.Do(ctx, KindWriteTimelines, "", func(s *Session) error { return s.foldUsage(r.Fold) }); err != nil {
			return nil, err
		}
	}
	out := new(UsageResponse)
	if r.Sum != nil {
		if err := e.Do(ctx, KindReadTimelines, "", func(s *Session) error { return s.sumUsage(r.Sum, out) }); err != nil {
			return nil, err
		}
		slices.SortFunc(out.Sums, byUsageKey) // The engines collate differently.
	}
	return out, nil
}

func (s *Session) writeUsage(rows []UsageRow) error {
	values := make([][]any, len(rows))
	for i, r := range rows {
		values[i] = []any{r.Day, string(r.Project), string(r.Region), r.Counter}
		for _, figure := range r.figures() {
			values[i] = append(values[i], *figure)
		}
	}
	s.Insert(insertUsage+`VALUES %s`+raiseUsage, values)
	return nil
}

// foldUsage includes the rows of an earlier fold in its sums, so several nodes may do this at once.
func (s *Session) foldUsage(day string) error {
	s.Exec(insertUsage+`SELECT day, project, region, '', `+usageSums+` FROM usage_days WHERE day = ?
		GROUP BY day, project, region ORDER BY project, region`+raiseUsage, day)
	s.Exec(`DELETE FROM usage_days WHERE day = ? AND counter <> ''`, day)
	return nil
}

func (s *Session) sumUsage(q *UsageQuery, out *UsageResponse) error {
	out.Sums = nil // An earlier attempt may have left some.
	where, args := `day >= ? AND day <= ?`, []any{q.From, q.To}
	if q.Project != nil {
		where, args = where+` AND project = ?`, append(args, string(*q.Project))
	}
	var row UsageRow
	var project, region string
	into := []any{&row.Day, &project, &region}
	for _, figure := range row.figures() {
		into = append(into, figure)
	}
	s.Each(`SELECT day, project, region, `+usageSums+` FROM usage_days WHERE `+where+` GROUP BY day, project, region`, args, into, func() error {
		row.Project, row.Region = mesh.Project(project), mesh.Region(region)
		out.Sums = append(out.Sums, row)
		return nil
	})
	return nil
}
