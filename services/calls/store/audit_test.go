package store

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

var auditEpoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// auditLines makes whole lines of some, a second apart.
func auditLines(lines ...audit.Line) []audit.Line {
	for i := range lines {
		l := &lines[i]
		l.Time, l.Msg, l.Node = audit.TimeText(auditEpoch.Add(time.Duration(i)*time.Second)), "audit", "a"
		l.Object = l.Object[:min(len(l.Object), 256)]
	}
	return lines
}

// findAll returns the lines of all pages, oldest first.
func findAll(t *testing.T, log sqldb.AuditLog, q audit.Query) (all []audit.Line) {
	for {
		page, err := log.Find(t.Context(), &q)
		require.NoError(t, err)
		require.LessOrEqual(t, len(page.Lines), q.Limit)
		if all, q.Before = append(all, page.Lines...), page.Next; page.Next == "" {
			slices.Reverse(all)
			return all
		}
	}
}

func TestAuditLogIsPagedSearchedAndExpired(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		log, lines := sqldb.AuditLog{Engine: d.engine}, make([]audit.Line, 2500)
		for i := range lines {
			lines[i].Object = strconv.Itoa(i)
		}
		lines[1].Actor, lines[2400].Actor = "operator:Olga", "operator:olga"
		lines[7].Project, lines[7].Request, lines[7].Identity = "shop", "\x00", "\x00"
		lines[8].Values = &audit.Values{"name": {Old: "a", New: 2.0}}
		require.NoError(t, log.Write(t.Context(), auditLines(lines...)[:300]))
		require.NoError(t, log.Write(t.Context(), lines))

		require.Equal(t, lines, findAll(t, log, audit.Query{Limit: 200}))
		require.Equal(t, []audit.Line{lines[1], lines[2400]}, findAll(t, log, audit.Query{Limit: 1, Search: "OLGA"}))
		require.Equal(t, lines[7:8], findAll(t, log, audit.Query{Limit: 9, Project: new(mesh.Project("shop"))}))

		require.NoError(t, log.Expire(t.Context(), auditEpoch.Add(2490*time.Second)))
		require.Equal(t, lines[2490:], findAll(t, log, audit.Query{Limit: 5}))
	})
}

// The indexes must lead to every line that Line.Erase changes.
func TestErasureFindsEveryAuditLine(t *testing.T) {
	ids := []string{"maria", "m/ar%ia", "ma#ria", "Maria-é", strings.Repeat("ü", 127)}
	var lines []audit.Line
	for _, id := range ids {
		for _, name := range []string{id, mesh.DevicePrefix(id) + "1f", id + "s"} {
			lines = append(lines,
				audit.Line{Identity: name, Address: "203.0.113.9"},
				audit.Line{Object: audit.User(name)},
				audit.Line{Object: audit.Source("r", name, "TR_1")},
				audit.Line{Object: audit.Participant(strings.Repeat("r", 235), name)},
				audit.Line{Object: audit.Participant(name, "bob"), Change: "to=" + audit.Room(name)},
				audit.Line{Object: audit.Room("r"), Change: "to=" + audit.Room(name)},
				audit.Line{Action: audit.SessionRead, Object: audit.Session(strings.ToUpper(name))},
				audit.Line{Project: "shop", Identity: name},
			)
		}
	}
	lines = append(lines, slices.Repeat([]audit.Line{{Identity: ids[0], Object: audit.User(ids[1])}}, 450)...)
	for i := range auditLines(lines...) {
		lines[i].Object = strings.ToValidUTF8(lines[i].Object, "")
	}
	want := slices.Clone(lines)
	for i := range want {
		for _, id := range ids {
			if want[i].Project == mesh.DefaultProject {
				want[i].Erase(id)
			}
		}
	}
	engines(t, func(t *testing.T, d db) {
		log := sqldb.AuditLog{Engine: d.engine}
		require.NoError(t, log.Write(t.Context(), lines))
		var wg sync.WaitGroup
		for _, id := range ids { // at once, as several nodes do
			wg.Go(func() {
				total := 0
				for step := (&audit.Erasure{Person: audit.Person{ID: id}}); step != nil; {
					changed, rest, err := log.Erase(t.Context(), *step, nil)
					assert.NoError(t, err)
					total, step = total+changed, rest
				}
				assert.Positive(t, total)
			})
		}
		wg.Wait()
		require.NoError(t, log.Write(t.Context(), lines), "a late repetition")
		require.Equal(t, want, findAll(t, log, audit.Query{Limit: 200}))
		require.Zero(t, d.rows(`audit_lines WHERE identity_key IS NOT NULL AND line LIKE '%"identity":"(erased)"%'`))
	})
}
