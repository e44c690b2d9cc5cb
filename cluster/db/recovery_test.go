package db

import (
	"bytes"
	"cmp"
	"database/sql"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func (n *testNode) await(q op, want string) {
	n.mesh.t.Helper()
	n.mesh.eventually("the answer "+want, func() bool {
		got, err := n.do(q)
		return err == nil && got == want
	})
}

func (n *testNode) awaitRefusal(text string) {
	n.mesh.t.Helper()
	n.mesh.eventually("the refusal "+text, func() bool {
		_, err := n.do(op{Get: "first"})
		require.Error(n.mesh.t, err)
		return bytes.Contains([]byte(err.Error()), []byte(text))
	})
}

func (n *testNode) aside(why string) []string {
	files, _ := filepath.Glob(filepath.Join(n.dir, asideDir, "*-"+why+".db"))
	return files
}

// snapshotDisk returns a function that rolls the node's folder back to now, and returns it. As with a snapshot of the
// whole disk, the log keeps its inode, so the node cannot tell.
func (n *testNode) snapshotDisk() (rollBack func() string) {
	t, log := n.mesh.t, filepath.Join(n.dir, logDir, "raft.db")
	old, inode := testbubble.CopyDir(t, n.dir), filepath.Join(t.TempDir(), "log")
	require.NoError(t, os.Link(log, inode))
	return func() string {
		require.NoError(t, os.RemoveAll(n.dir))
		require.NoError(t, os.CopyFS(n.dir, os.DirFS(old)))
		data, err := os.ReadFile(log)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(inode, data, 0o600))
		require.NoError(t, os.Rename(inode, log))
		return n.dir
	}
}

// restored returns a new folder with the rows of a dump.
func restored(t *testing.T, dump string) string {
	dir := t.TempDir()
	_, err := sqldb.Load(t.Context(), sqldb.Config{File: filepath.Join(dir, databaseFile)}, func(w io.Writer) error {
		_, err := io.WriteString(w, dump)
		return err
	})
	require.NoError(t, err)
	return dir
}

func TestSurvivorGoesOnOnceTheOthersAreAccountedFor(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, lose := range map[string]func(*testMesh, ...mesh.NodeID){
		"revoked": (*testMesh).dismiss,
		"back with empty disks": func(m *testMesh, ids ...mesh.NodeID) {
			for _, id := range ids {
				m.start(id, m.t.TempDir())
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := placedMesh(t, "a", "b", "c")
				m.node("a").must(op{Put: "first", Value: "2"}) // The survivor has it only in its log.
				m.node("a").kill()
				m.node("b").kill()
				time.Sleep(time.Minute)
				m.node("c").awaitRefusal("waits for a and b")
				lose(m, "a", "b")
				m.node("c").await(op{Get: "first"}, "2")
				m.node("c").must(op{Put: "second"})
			})
		})
	}
}

func TestEmptyAndLaggingVotersElectNobody(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		m.node("c").kill()
		m.node("a").must(op{Put: "first", Value: "2"})
		m.node("a").kill()
		m.node("b").kill()
		m.start("b", t.TempDir())
		m.start("c", m.node("c").dir)
		time.Sleep(time.Minute)
		m.node("c").awaitRefusal("waits for a")
		m.start("a", m.node("a").dir)
		m.awaitCopies("a", "b", "c")
		require.Equal(t, "2", m.node("c").must(op{Get: "first"}))
	})
}

func TestSecondOfTwoNodesHasACopy(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, empty := range map[string]bool{"empty": true, "older": false} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := placedMesh(t, "a", "b")
				time.Sleep(10 * time.Second)
				want := Status{"a", []mesh.NodeID{"a"}, []mesh.NodeID{"a", "b"}, nil, true}
				require.Equal(t, want, m.node("b").dbs[0].Status())
				require.True(t, m.node("a").has("first"))
				rollBack := m.node("a").snapshotDisk()
				m.node("b").must(op{Put: "first", Value: "2"})
				time.Sleep(time.Second)
				m.node("a").kill()
				if empty {
					m.start("a", t.TempDir())
				} else {
					m.start("a", rollBack())
				}
				for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(100 * time.Millisecond) {
					got, _ := m.node("a").do(op{Get: "first"})
					require.NotEqual(t, "1", got)
				}
				require.Equal(t, "2", m.node("a").must(op{Get: "first"}))
			})
		})
	}
}

func TestVoterWhoseDiskIsRolledBackCatchesUp(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, c := range map[string]struct{ leads, trimmed bool }{
		"follower": {false, false}, "follower, log trimmed": {false, true},
		"leader": {true, false}, "leader, log trimmed": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := placedMesh(t, "a", "b", "c")
				m.awaitCopies("a", "b", "c")
				victim := m.leader()
				if !c.leads {
					victim = m.others(victim)[0]
				}
				rollBack := victim.snapshotDisk()
				victim.must(op{Append: "forgotten"})
				m.awaitCopies("a", "b", "c")
				if c.trimmed {
					time.Sleep(10 * time.Second)
				}
				victim.kill()
				back := m.start(victim.id, rollBack())
				require.Equal(t, "<forgotten><back>", back.must(op{Append: "back"}))
				m.awaitCopies("a", "b", "c")
				m.others(back)[0].kill() // The majority needs its vote.
				require.Equal(t, "<forgotten><back><needed>", back.must(op{Append: "needed"}))
			})
		})
	}
}

// The former leader has an entry that was never committed, and voters that have changed since.
func TestReplacedVoterReturnsAfterAWeek(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c", "d")
		m.awaitCopies("a", "b", "c")
		away := m.leader()
		require.EqualValues(t, "a", away.id)
		rest, engine := m.others(away), away.dbs[0].Opened()
		for _, n := range rest {
			away.process.Cut(n.process)
		}
		_, err := (&op{Append: "refused"}).run(t.Context(), engine)
		require.Error(t, err)
		away.kill()
		m.net.Switch.Heal()
		m.net.Unlist("a")
		m.awaitCopies("b", "c", "d")
		m.node("b").must(op{Append: "meanwhile"})
		time.Sleep(10 * time.Second) // The log is trimmed.
		for _, n := range rest {     // Running nodes would make the week expensive.
			n.kill()
		}
		m.net.Unlist("d") // Its seat becomes free.
		time.Sleep(7 * 24 * time.Hour)

		back := m.start("a", away.dir)
		m.start("b", m.node("b").dir) // These two were a majority when a left.
		time.Sleep(10 * time.Second)
		_, err = back.do(op{Get: "list"})
		require.Error(t, err)
		m.start("c", m.node("c").dir)
		m.awaitCopies("a", "b", "c")
		m.node("b").kill() // The majority needs its vote.
		require.Equal(t, "<meanwhile><back>", back.must(op{Append: "back"}))
	})
}

func TestLostDatabaseIsReplacedOnlyByAnOperator(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		backup := m.leader().rows()
		wipe := func() {
			for _, id := range []mesh.NodeID{"a", "b", "c"} {
				m.node(id).kill()
			}
			for _, id := range []mesh.NodeID{"a", "b", "c"} {
				m.start(id, t.TempDir())
			}
			m.node("b").awaitRefusal("the calls database is missing")
		}
		require.ErrorContains(t, Create(t.Context(), m.node("b").dbs[0].cfg), "not missing")
		wipe()
		require.NoError(t, Create(t.Context(), m.node("b").dbs[0].cfg))
		m.node("c").await(op{Get: "first"}, "")
		m.awaitCopies("a", "b", "c")
		wipe()
		m.start("other", restored(t, backup)).await(op{Get: "first"}, "1")
		require.Equal(t, "1", m.node("a").must(op{Get: "first"}))
	})
}

func TestBackupReplacesNoDatabaseThatIsLeft(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		backup := m.leader().rows()
		m.node("a").must(op{Put: "first", Value: "2"})
		for _, id := range []mesh.NodeID{"a", "b", "c"} {
			m.node(id).kill()
		}
		m.start("a", restored(t, backup))
		time.Sleep(10 * time.Second)
		m.start("b", m.node("b").dir)
		time.Sleep(10 * time.Second)
		m.start("c", m.node("c").dir)
		m.awaitCopies("a", "b", "c")
		require.Equal(t, "2", m.node("a").must(op{Get: "first"}))
		require.Len(t, m.node("a").aside(unneeded), 1)

		// A node that reaches no other takes itself for the whole mesh, while the others run or are down.
		for _, down := range [][]mesh.NodeID{{"a"}, {"a", "b", "c"}} {
			for _, id := range down {
				m.node(id).kill()
			}
			alone, dir := newMesh(t), restored(t, backup)
			alone.start("a", dir).await(op{Get: "first"}, "1")
			alone.node("a").kill()
			for _, id := range down {
				m.start(id, cmp.Or(dir, m.node(id).dir))
				dir = ""
				time.Sleep(30 * time.Second)
			}
			m.awaitCopies("a", "b", "c")
			require.Equal(t, "2", m.node("a").must(op{Get: "first"}))
		}
	})
}

func TestOperatorRollsTheDatabaseBack(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		dir := restored(t, m.leader().rows())
		m.node("a").must(op{Put: "first", Value: "2"})
		require.NoError(t, sqldb.Impose(t.Context(), filepath.Join(dir, databaseFile)))
		m.node("c").stop()
		m.start("c", dir)
		m.node("a").await(op{Get: "first"}, "1")
		m.awaitCopies("a", "b", "c")
		require.Len(t, m.node("b").aside(outdated), 1)
	})
}

func TestDamagedCopyIsFetchedAgain(t *testing.T) {
	testneed.SlowWithRace(t)
	garble := func(t *testing.T, name string, from int) {
		data, err := os.ReadFile(name)
		require.NoError(t, err)
		copy(data[from:], bytes.Repeat([]byte{0xff}, len(data)))
		require.NoError(t, os.WriteFile(name, data, 0o600))
	}
	for name, damage := range map[string]func(*testing.T, *testNode){
		"file":         func(t *testing.T, n *testNode) { garble(t, n.file(), 0) },
		"its tables":   func(t *testing.T, n *testNode) { garble(t, n.file(), 8192) },
		"log":          func(t *testing.T, n *testNode) { garble(t, filepath.Join(n.dir, logDir, "raft.db"), 0) },
		"file removed": func(t *testing.T, n *testNode) { require.NoError(t, os.Remove(n.file())) },
		"log removed":  func(t *testing.T, n *testNode) { require.NoError(t, os.RemoveAll(filepath.Join(n.dir, logDir))) },
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := placedMesh(t, "a", "b", "c")
				n := m.leader()
				n.kill()
				damage(t, n)
				m.start(n.id, n.dir).must(op{Put: "second"})
				m.awaitCopies("a", "b", "c")
			})
		})
	}
}

func TestLeaderWithAFullDisk(t *testing.T) {
	testneed.SlowWithRace(t)
	for name, ids := range map[string][]mesh.NodeID{"of three": {"b", "c"}, "alone": nil} {
		t.Run(name, func(t *testing.T) {
			dir := testneed.Disk(t, "size=400m")
			testbubble.Run(t, func(t *testing.T) {
				m := newMesh(t, ids...)
				n := m.start("a", dir)
				n.must(op{Put: "first", Value: "1"})
				require.Same(t, n, m.leader())
				filler, err := os.Create(filepath.Join(dir, "filler"))
				for block := make([]byte, 1<<20); err == nil; {
					_, err = filler.Write(block)
				}
				require.NoError(t, filler.Close())
				large := op{Put: "second", Value: string(bytes.Repeat([]byte("x"), 1<<20))}
				_, err = n.do(large)
				if ids == nil {
					require.Regexp(t, "no space|disk is full", err)
				} else {
					require.NoError(t, err)
				}
				require.Equal(t, "1", n.must(op{Get: "first"}))
				require.NoError(t, os.Remove(filler.Name()))
				n.await(large, "")
				m.awaitCopies(append([]mesh.NodeID{"a"}, ids...)...)
			})
		})
	}
}

func TestMigrationReachesAVoterThatIsDown(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		m.awaitCopies("a", "b", "c")
		want := m.node("a").rows()
		for _, id := range []mesh.NodeID{"a", "b", "c"} { // All get the schema of an earlier release.
			m.node(id).kill()
			file, err := sql.Open("sqlite", m.node(id).file())
			require.NoError(t, err)
			undoAdditions(t, file)
			require.NoError(t, file.Close())
		}
		m.start("a", m.node("a").dir)
		m.start("b", m.node("b").dir).await(op{Get: "first"}, "1")
		require.NotEqual(t, want, m.node("c").rows())
		m.start("c", m.node("c").dir)
		m.awaitCopies("a", "b", "c")
		require.Equal(t, want, m.node("c").rows())
	})
}

// undoAdditions gives a file the tables of format 1 with its first two additions, and keeps the table secrets.
func undoAdditions(t *testing.T, file *sql.DB) {
	var tables string
	require.NoError(t, file.QueryRow(`SELECT group_concat('DROP TABLE ' || name, ';') FROM sqlite_schema
		WHERE type = 'table'
		AND name NOT IN ('replica', 'calls_format', 'calls_additions', 'sqlite_sequence')`).Scan(&tables))
	script := tables + `; DELETE FROM calls_additions WHERE version_id > 2;`
	for _, name := range []string{"migrations/001_calls", "additions/001_alert_tokens", "additions/002_secrets"} {
		text, err := os.ReadFile("sqldb/" + name + ".sql")
		require.NoError(t, err)
		script += string(text)
	}
	_, err := file.Exec(script + `; INSERT INTO secrets (name, value) VALUES ('first', '1')`)
	require.NoError(t, err)
}

func TestOnlyTheLastLeadersFileCountsAsWhole(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		first := m.leader()
		first.stop()
		time.Sleep(3 * time.Second)
		last := m.leader()
		for _, n := range m.others(last) {
			n.stop()
			require.ErrorContains(t, CheckLast(n.file()), "other nodes may have written more")
		}
		time.Sleep(time.Second)
		last.stop()
		require.NoError(t, CheckLast(last.file()))
	})
}
