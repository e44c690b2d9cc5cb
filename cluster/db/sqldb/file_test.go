package sqldb

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// instantLog applies each command at once, to the leader's file and to a follower's.
type instantLog struct{ files []*File }

func (l instantLog) Append(command []byte, done func(any, error)) error {
	go func() {
		var results []any
		var err error
		for _, f := range l.files {
			if results, err = f.Apply([][]byte{command}, "1"); err != nil {
				done(nil, err)
				return
			}
		}
		done(results[0], nil)
	}()
	return nil
}

func (instantLog) Confirm(context.Context) error { return nil }

func twoCopies(t *testing.T) (leader, follower Engine) {
	var log instantLog
	for range 2 {
		name := filepath.Join(t.TempDir(), "calls.db")
		require.NoError(t, Offer(t.Context(), name))
		f, err := OpenFile(t.Context(), name)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, f.Close()) })
		log.files = append(log.files, f)
	}
	return log.files[1].Lead(log, 4), log.files[0].Lead(log, 4)
}

func TestCopiesGetEachValueAsItIs(t *testing.T) {
	type name string
	leader, follower := twoCopies(t)
	values := []any{
		nil, 0, -1, uint32(1 << 31), int64(-1 << 63), 1.5, 2.0, true, "", name("é"), "\xff\x00x",
		[]byte{},
		[]byte("x"),
		[]byte(nil), new(7),
	}
	var direct, copied []string
	const describe = `SELECT typeof(v) || hex(v) FROM `
	require.NoError(t, leader.Do(t.Context(), KindUpdate, "", func(s *Session) error {
		s.Exec(`CREATE TABLE t (v)`)
		for _, v := range values {
			s.Exec(`INSERT INTO t VALUES (?)`, v)
			s.Texts(&direct, describe+`(SELECT ? AS v)`, v)
		}
		return nil
	}))
	require.NoError(t, follower.Do(t.Context(), KindRead, "", func(s *Session) error {
		s.Texts(&copied, describe+`t ORDER BY rowid`)
		return nil
	}))
	require.Len(t, copied, len(values))
	require.Equal(t, direct, copied)
}

func TestRefusedWorkChangesNoCopy(t *testing.T) {
	leader, follower := twoCopies(t)
	const insert = `INSERT INTO secrets (name, value) VALUES (?, '')`
	for _, reads := range []bool{false, true} {
		for _, fail := range []func(*Session) error{
			func(s *Session) error { s.Exec(insert, "twice"); return nil },
			func(*Session) error { return errors.ErrUnsupported },
		} {
			require.Error(t, leader.Do(t.Context(), KindUpdate, "", func(s *Session) error {
				if s.Exec(insert, "twice"); reads {
					_, _ = s.Ping(), s.Send()
				}
				return fail(s)
			}))
		}
	}
	var changed int
	require.NoError(t, leader.Do(t.Context(), KindUpdate, "", func(s *Session) error {
		s.Count(&changed, insert, "once")
		return nil
	}))
	require.Equal(t, 1, changed)
	for _, e := range []Engine{leader, follower} {
		var names []string
		require.NoError(t, e.Do(t.Context(), KindRead, "", func(s *Session) error {
			s.Texts(&names, `SELECT name FROM secrets`)
			return nil
		}))
		require.Equal(t, []string{"once"}, names)
	}
}

// SQLite sleeps while a lock is taken. If Close stopped the virtual clock meanwhile, simulations would hang.
func TestCloseWaitsForAReaderThatSleeps(t *testing.T) {
	name := filepath.Join(t.TempDir(), "calls.db")
	require.NoError(t, Offer(t.Context(), name))
	synctest.Test(t, func(t *testing.T) {
		f, err := OpenFile(t.Context(), name)
		require.NoError(t, err)
		began := time.Now()
		go f.use(func(*sqliteEngine) error {
			time.Sleep(time.Second)
			return nil
		})
		synctest.Wait()
		require.NoError(t, f.Close())
		require.Equal(t, time.Second, time.Since(began))
	})
}

func FuzzCommands(f *testing.F) {
	seed, err := (&command{1, []sqlWrite{{"DELETE", []any{"a", int64(1), []byte{2}, nil}}}}).encode()
	require.NoError(f, err)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := decodeCommand(b); err == nil {
			_, err = c.encode()
			require.NoError(t, err)
		}
	})
}
