package sqldb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testdb"
)

func newFile(t testing.TB) Config { return Config{File: filepath.Join(t.TempDir(), "calls.db")} }

func run(t testing.TB, cfg Config, statement string, args ...any) {
	t.Helper()
	db, err := connect(cfg, "mode=rw")
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(statement, args...)
	require.NoError(t, err)
}

func create(t testing.TB, cfg Config) Config {
	t.Helper()
	cfg.Create = true
	s, err := Open(t.Context(), cfg)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	cfg.Create = false
	return cfg
}

// oddFile returns a database with extreme values in every column of every table that the migrations make.
func oddFile(t testing.TB) Config {
	t.Helper()
	cfg := create(t, newFile(t))
	tables, err := latestVersion().tables(t.Context())
	require.NoError(t, err, "a dump has to carry every table and column")
	samples := map[columnType][]any{
		typeText:    {"", "a", "B", "é\u2028😀", `'"\?$1 <&>`, "\n\t\\N", "2026-01-02 03:04:05", "007"},
		typeInteger: {0, int64(math.MaxInt64), int64(math.MinInt64), int64(1<<53 + 1), 1, -1, 2, -2},
		typeBoolean: {true, false},
		typeFloat:   {0.1, 3.0, math.MaxFloat64, math.SmallestNonzeroFloat64, math.Inf(1), math.Inf(-1), math.Copysign(0, -1), 1.0 / 3},
		typeBytes:   {[]byte{}, []byte{0}, []byte("a"), []byte("B"), []byte("007"), []byte{0xff, 0, 0xfe}, []byte(`\x41'`), []byte("\n")},
	}
	for _, table := range tables {
		var values []any
		for n := range samples[typeText] {
			for _, kind := range table.types {
				values = append(values, samples[kind][n%len(samples[kind])])
			}
		}
		run(t, cfg, "INSERT INTO "+table.Name+" VALUES "+strings.Repeat(","+List(len(table.types)), len(samples[typeText]))[1:], values...)
	}
	run(t, cfg, `UPDATE devices SET push_key = NULL WHERE id = 'a'`)
	run(t, cfg, `UPDATE users SET name = CAST('blob' AS BLOB) WHERE id = 'a'`)
	return cfg
}

func dumpOf(t testing.TB, cfg Config) string {
	t.Helper()
	var b strings.Builder
	_, err := Dump(t.Context(), cfg, false, &b)
	require.NoError(t, err)
	return b.String()
}

func from(ctx context.Context, cfg Config) Source {
	return func(w io.Writer) error {
		_, err := Dump(ctx, cfg, false, w)
		return err
	}
}

func text(dump string) Source {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, dump)
		return err
	}
}

func eachTarget(t *testing.T, test func(t *testing.T, target func() Config)) {
	t.Run("SQLite", func(t *testing.T) { test(t, func() Config { return newFile(t) }) })
	t.Run("PostgreSQL", func(t *testing.T) { test(t, func() Config { return Config{Postgres: testdb.Postgres(t)} }) })
}

func TestEveryColumnTravelsThereAndBack(t *testing.T) {
	source := oddFile(t)
	want := dumpOf(t, source)
	require.Contains(t, want, `["a","a","a",null,9223372036854775807,9223372036854775807,"a"`)
	require.Contains(t, want, `"+Inf"`)
	eachTarget(t, func(t *testing.T, target func() Config) {
		for _, there := range []Config{target(), create(t, target())} {
			summary, err := Load(t.Context(), there, from(t.Context(), source))
			require.NoError(t, err)
			require.EqualValues(t, 8*strings.Count(want, `{"table"`), summary.Total())
			back := newFile(t)
			_, err = Load(t.Context(), back, from(t.Context(), there))
			require.NoError(t, err)
			require.Equal(t, want, dumpOf(t, back))

			s, err := Open(t.Context(), there)
			require.NoError(t, err, "a node takes the tables for its own")
			var live strings.Builder
			_, err = s.Dump(t.Context(), &live)
			require.NoError(t, errors.Join(err, s.Close()))
			require.Equal(t, want, live.String())
		}
	})
}

func TestDumpRefusesWhatItWouldLose(t *testing.T) {
	for change, want := range map[string]string{
		`CREATE TABLE notes (id TEXT)`:                                        "the table notes is not Meridian's",
		`ALTER TABLE users ADD COLUMN age BIGINT`:                             "the column users.age is not Meridian's",
		`INSERT INTO users VALUES ('a', '', '', 'one', 0, 0, '', '', '')`:     `the row of users with id "a" has a value of the type string in the column version`,
		`INSERT INTO calls_additions (version_id, is_applied) VALUES (99, 1)`: ErrNewer.Error(),
	} {
		cfg := create(t, newFile(t))
		run(t, cfg, change)
		_, err := Dump(t.Context(), cfg, false, io.Discard)
		require.ErrorContains(t, err, want)
	}
}

// A migration with one of these fails TestEveryColumnTravelsThereAndBack, until dumps can carry it.
func TestSchemaThatDumpsCannotCarry(t *testing.T) {
	for _, columns := range []string{"id SERIAL PRIMARY KEY", "id INTEGER PRIMARY KEY", "id TEXT PRIMARY KEY, at TIMESTAMP", "id TEXT PRIMARY KEY, b BLOB", "id TEXT"} {
		cfg := create(t, newFile(t))
		run(t, cfg, "CREATE TABLE later ("+columns+")")
		db, err := connect(cfg, "mode=rw")
		require.NoError(t, err)
		tx, err := db.Begin()
		require.NoError(t, err)
		_, err = connected{Tx: tx}.describe(t.Context())
		require.ErrorContains(t, err, "a dump cannot", columns)
		require.NoError(t, errors.Join(tx.Rollback(), db.Close()))
	}
}

func TestTextThatOnlySQLiteHolds(t *testing.T) {
	for _, name := range []string{"a\x00b", "a\xffb"} {
		source := create(t, newFile(t))
		run(t, source, `INSERT INTO users VALUES ('zoe', ?, '{}', 1, 0, 0, '', '', '')`, name)
		other := newFile(t)
		_, err := Load(t.Context(), other, from(t.Context(), source))
		require.NoError(t, err)
		db, err := connect(other, "mode=ro")
		require.NoError(t, err)
		var got []byte
		require.NoError(t, errors.Join(db.QueryRow(`SELECT CAST(name AS BLOB) FROM users`).Scan(&got), db.Close()))
		require.Equal(t, name, string(got))

		_, err = Load(t.Context(), Config{Postgres: testdb.Postgres(t)}, from(t.Context(), source))
		require.ErrorContains(t, err, `the row of users with id "zoe" has a NUL byte or invalid UTF-8 in the column name`)
	}
}

func TestLoadIsAllOrNothing(t *testing.T) {
	whole := dumpOf(t, oddFile(t))
	changed := strings.Replace(whole, `"blob"`, `"other"`, 1)
	shorter := whole[:strings.LastIndex(whole, "\n[")+1]
	errSource := errors.New("the source has failed")
	then := func(first, second string) Source {
		return func(w io.Writer) error {
			defer func() { first = second }()
			return text(first)(w)
		}
	}
	eachTarget(t, func(t *testing.T, target func() Config) {
		cfg := target()
		for _, c := range []struct {
			source Source
			want   error
		}{
			{then(whole, changed), ErrDiffers},
			{then(whole, shorter), ErrDiffers},
			{then(shorter, whole), ErrDiffers},
			{func(w io.Writer) error { return errors.Join(text(shorter)(w), errSource) }, errSource},
			{text(whole[:len(whole)/2]), errBadDump},
			{text(`{"format":99}`), ErrNewer},
		} {
			_, err := Load(t.Context(), cfg, c.source)
			require.ErrorIs(t, err, c.want)
			_, err = Dump(t.Context(), cfg, false, io.Discard)
			require.ErrorIs(t, err, ErrMissing, "no tables are left, which a node would take for an empty database")
		}
		for range 2 {
			_, err := Load(t.Context(), cfg, text(whole))
			require.NoError(t, err)
		}
		_, err := Load(t.Context(), cfg, text(changed))
		require.ErrorIs(t, err, ErrNotEmpty)
		require.Equal(t, whole, dumpOf(t, cfg))
	})
}

// Each write adds a row to the first and to the last table of a dump. Writes go on while the dump's reader waits.
func TestDumpIsOneMomentAndHoldsNoWriter(t *testing.T) {
	eachTarget(t, func(t *testing.T, target func() Config) {
		cfg := create(t, target())
		run(t, cfg, fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50)
			INSERT INTO calls SELECT 'c' || i, 0, 0, '', '', 0, 0, '%s', '' FROM n`, strings.Repeat("x", 100_000)))
		s, err := Open(t.Context(), cfg)
		require.NoError(t, err)
		defer s.Close()
		written, stop := make(chan struct{}), make(chan struct{})
		var wg sync.WaitGroup
		defer wg.Wait()
		defer close(stop)
		wg.Go(func() {
			defer close(written)
			for i := 0; assert.NoError(t, s.Do(t.Context(), KindJournal, "", func(s *Session) error {
				s.Exec(`INSERT INTO call_users VALUES (?, 'c', '')`, fmt.Sprint(i))
				s.Exec(`INSERT INTO users VALUES (?, '', '{}', 1, 0, 0, '', '', '')`, fmt.Sprint(i))
				return nil
			})); i++ {
				select {
				case written <- struct{}{}:
				case <-stop:
					return
				default:
				}
			}
		})
		<-written
		waits := 3
		summary, err := s.Dump(t.Context(), writerFunc(func(p []byte) (int, error) {
			for ; waits > 0; waits-- {
				<-written
			}
			return len(p), nil
		}))
		require.NoError(t, err)
		require.Positive(t, summary.Rows["users"])
		require.Equal(t, summary.Rows["call_users"], summary.Rows["users"])
		left, _ := filepath.Glob(filepath.Join(filepath.Dir(cfg.File), snapshotPrefix+"*"))
		require.Empty(t, left)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func FuzzDump(f *testing.F) {
	f.Add(dumpOf(f, oddFile(f)))
	f.Add(`{"format":1,"additions":-1}`)
	f.Fuzz(func(t *testing.T, dump string) {
		_ = readDump(t.Context(), text(dump), func(d *dumpReader) error {
			return d.eachTable(func(table *table) error {
				for ; d.atRow(); d.advance() {
					row, err := table.decodeRow(d.line)
					if err != nil {
						return err
					}
					_, err = table.encodeRow(row)
					require.NoError(t, err)
				}
				return nil
			})
		})
	})
}

// BenchmarkCopy copies the database of a mesh with so many calls between two users, and a tenth as many users with a device each.
func BenchmarkCopy(b *testing.B) {
	for _, calls := range []int{20_000, 200_000} {
		b.Run(fmt.Sprint(calls), func(b *testing.B) {
			source := create(b, newFile(b))
			for statement, n := range map[string]int{
				`users SELECT 'user-' || i, 'Some Name', hex(randomblob(100)), 1, i, i, '', '', ''`:                                           calls / 10,
				`devices SELECT 'user-' || i, 'phone', hex(randomblob(100)), hex(randomblob(16)), i, i, ''`:                                   calls / 10,
				`calls SELECT printf('%036d', i), 5, i, 'completed', '', 1, 60000, hex(randomblob(400)), ''`:                                  calls,
				`call_users SELECT 'user-' || (i % 1999), printf('%036d', i / 2), ''`:                                                         2 * calls,
				`qualities SELECT printf('%036d', i / 2), 'user-' || (i % 1999), 'eu-west', 'wifi', 1, .01, 3.5, 80, 0, 4.2, 60000, 0, 0, ''`: 2 * calls,
			} {
				run(b, source, `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) INSERT INTO `+statement+` FROM n`, n)
			}
			info, err := os.Stat(source.File)
			require.NoError(b, err)
			for b.Loop() {
				target, began := Config{Postgres: testdb.Postgres(b)}, time.Now()
				summary, err := Load(b.Context(), target, from(b.Context(), source))
				require.NoError(b, err)
				b.ReportMetric(time.Since(began).Seconds(), "s/copy")
				b.ReportMetric(float64(summary.Total()), "rows")
				b.ReportMetric(float64(info.Size()>>20), "MiB")
			}
		})
	}
}
