package sqldb

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
)

// This file keeps the audit log. No ring waits for that, so it takes the connections of the timelines.

const (
	auditScanRows = 2000
	// One request searches at most so many lines, and returns about so many bytes of them.
	auditSearchRows = 100 * auditScanRows
	auditPageBytes  = 4 << 20
	// auditEraseQueries limits a step of an erasure. Each query may be followed by a write.
	auditEraseQueries = 12
)

// auditKeyColumns has the order of audit.Line.NameKeys.
var auditKeyColumns = []string{"identity_key", "object_key", "participant_key", "change_key"}

// AuditLog is the audit log in a database. Each method may be repeated, also by several nodes at once.
type AuditLog struct{ Engine Engine }

type auditRow struct{ position, text string }

func auditKeys(l *audit.Line) []any {
	values := make([]any, len(auditKeyColumns))
	for i, k := range l.NameKeys() {
		if k != "" {
			values[i] = []byte(k)
		}
	}
	return values
}

// Write adds the lines that the log lacks.
func (a AuditLog) Write(ctx context.Context, lines []audit.Line) error {
	insert := `INSERT INTO audit_lines (pos, project, line, ` + strings.Join(auditKeyColumns, ", ") + `) VALUES %s
		ON CONFLICT (pos) DO NOTHING`
	for some := range slices.Chunk(lines, RowsPerTransaction) {
		rows := make([][]any, len(some))
		for i := range some {
			l := &some[i]
			rows[i] = append([]any{[]byte(l.Position()), string(l.Project), Encode(l)}, auditKeys(l)...)
		}
		if err := a.Engine.Do(ctx, KindWriteTimelines, "", func(s *Session) error {
			s.Insert(insert, rows)
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// latest returns the last rows that meet a condition and come before a position, newest first. "" is after all rows.
func (a AuditLog) latest(ctx context.Context, where Where, before string, limit int) ([]auditRow, error) {
	if before == "" {
		before = "\xff"
	}
	where = where.And(`pos < ?`, []byte(before))
	var rows []auditRow
	if err := a.Engine.Do(ctx, KindReadTimelines, "", func(s *Session) error {
		rows = nil // An earlier attempt may have left some.
		var position []byte
		var text string
		query := `SELECT pos, line FROM audit_lines WHERE ` + where.Text() + ` ORDER BY pos DESC LIMIT ?`
		s.Each(query, where.With(limit), []any{&position, &text}, func() error {
			rows = append(rows, auditRow{string(position), text})
			return nil
		})
		return nil
	}); err != nil {
		return nil, err
	}
	return rows, nil
}

// Find returns a page of the lines that a query selects.
func (a AuditLog) Find(ctx context.Context, q *audit.Query) (audit.Page, error) {
	var where Where
	if q.Project != nil {
		where = where.And(`project = ?`, string(*q.Project))
	}
	limit := min(max(q.Limit, 1), audit.MaxLimit)
	page, size, atOnce := audit.Page{Next: q.Before}, 0, limit+1
	for searched := 0; searched < auditSearchRows; searched, atOnce = searched+atOnce, auditScanRows {
		rows, err := a.latest(ctx, where, page.Next, atOnce)
		if err != nil {
			return audit.Page{}, err
		}
		for _, row := range rows {
			if line, ok := audit.Decode([]byte(row.text)); ok && line.Matches(q.Search) {
				if len(page.Lines) == limit || size > auditPageBytes {
					return page, nil
				}
				page.Lines, size = append(page.Lines, line), size+len(row.text)
			}
			page.Next = row.position
		}
		if len(rows) < atOnce {
			return audit.Page{Lines: page.Lines}, nil
		}
	}
	return page, nil
}

// CopyTo gives another log the lines that it lacks, and returns how many this one has.
func (a AuditLog) CopyTo(ctx context.Context, other AuditLog) (lines int, _ error) {
	for q := (audit.Query{Limit: audit.MaxLimit}); ; {
		page, err := a.Find(ctx, &q)
		if err == nil {
			err = other.Write(ctx, page.Lines)
		}
		if lines, q.Before = lines+len(page.Lines), page.Next; err != nil || page.Next == "" {
			return lines, err
		}
	}
}

// Erase makes a step of an erasure. It returns the number of the lines that it has changed, and the next step or nil.
// erasedAt is for an erasure without a person.
func (a AuditLog) Erase(
	ctx context.Context, step audit.Erasure, erasedAt audit.ErasedAt,
) (total int, rest *audit.Erasure, _ error) {
	searches, edit := []Where{{}}, func(l *audit.Line) bool { return l.EraseEarlier(erasedAt) }
	if step.ID != "" {
		searches, edit = nil, func(l *audit.Line) bool { return l.Erase(step.ID) }
		for _, column := range auditKeyColumns {
			for _, k := range []string{audit.NameKey(step.ID), audit.CutKey} {
				searches = append(searches, Where{}.And(`project = ?`, string(step.Project)).And(column+` = ?`, []byte(k)))
			}
		}
	}
	for range auditEraseQueries {
		if step.Search < 0 || step.Search >= len(searches) {
			return total, nil, nil
		}
		rows, err := a.latest(ctx, searches[step.Search], string(step.Before), RowsPerTransaction)
		if err != nil {
			return total, nil, err
		}
		changed, overtaken, err := a.eraseIn(ctx, rows, edit)
		switch total += changed; {
		case err != nil:
			return total, nil, err
		case overtaken:
		case len(rows) == RowsPerTransaction:
			step.Before = []byte(rows[len(rows)-1].position)
		default:
			step.Search, step.Before = step.Search+1, nil
		}
	}
	return total, &step, nil
}

// eraseIn changes a row only if it is as it was read, so that it undoes no other erasure.
func (a AuditLog) eraseIn(
	ctx context.Context, rows []auditRow, edit func(*audit.Line) bool,
) (changed int, overtaken bool, _ error) {
	var updates [][]any
	for _, row := range rows {
		if l, ok := audit.Decode([]byte(row.text)); ok && edit(&l) {
			updates = append(updates, append(auditKeys(&l), Encode(&l), []byte(row.position), row.text))
		}
	}
	if len(updates) == 0 {
		return 0, false, nil
	}
	update := `UPDATE audit_lines SET ` + strings.Join(auditKeyColumns, " = ?, ") +
		` = ?, line = ? WHERE pos = ? AND line = ?`
	var count int
	if err := a.Engine.Do(ctx, KindWriteTimelines, "", func(s *Session) error {
		count = 0
		for _, args := range updates {
			s.Count(&count, update, args...)
		}
		return nil
	}); err != nil {
		return 0, false, err
	}
	return count, count < len(updates), nil
}

// Expire deletes the lines from before a time.
func (a AuditLog) Expire(ctx context.Context, before time.Time) error {
	for {
		rows, err := a.latest(ctx, Where{}, audit.TimeText(before), RowsPerTransaction)
		if err != nil || len(rows) == 0 {
			return err
		}
		if err := a.Engine.Do(ctx, KindWriteTimelines, "", func(s *Session) error {
			s.Exec(`DELETE FROM audit_lines WHERE pos >= ? AND pos <= ?`,
				[]byte(rows[len(rows)-1].position), []byte(rows[0].position))
			return nil
		}); err != nil {
			return err
		}
	}
}
