package db

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestEachNodeInTurnIsLostWithItsDisk(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, want := newMesh(t, "a", "b", "c"), ""
		for round := range 3 {
			want = m.node("b").must(op{Append: fmt.Sprint(round)}) // The first founds the database.
			lost := m.leader()
			lost.kill()
			began := time.Now()
			for _, n := range m.others(lost) {
				require.Equal(t, want, n.must(op{Get: "list"}))
				n.must(op{Put: "key"})
			}
			require.Less(t, time.Since(began), 5*time.Second)
			behind := func() []mesh.NodeID { return m.others(lost)[0].dbs[0].Status().Behind }
			m.eventually("the loss shows", func() bool { return slices.Equal(behind(), []mesh.NodeID{lost.id}) })
			m.start(lost.id, t.TempDir())
			m.awaitCopies("a", "b", "c")
			m.eventually("the return shows", func() bool { return behind() == nil })
		}
		require.Equal(t, "<0><1><2>", want)
	})
}

func TestWritesWaitForOneRoundTripAndReadsForNone(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		leader := placedMesh(t, "a", "b", "c").leader()
		var writers sync.WaitGroup
		for i := range 40 { // Each reads what the ones before it have written.
			writers.Go(func() {
				time.Sleep(time.Duration(i) * oneWay / 7)
				began := time.Now()
				_, err := leader.do(op{Append: fmt.Sprint(i)})
				if took := time.Since(began); err != nil || took > 2*oneWay*11/10 {
					t.Errorf("write %d took %s: %v", i, took, err)
				}
			})
		}
		writers.Wait()
		began := time.Now()
		require.Equal(t, 40, strings.Count(leader.must(op{Get: "list"}), "<"))
		require.Zero(t, time.Since(began))
	})
}

func TestLeaderThatIsCutOffAnswersNothingOutdated(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		old := m.leader()
		engine := old.dbs[0].Opened()
		for _, o := range m.others(old) {
			old.process.Cut(o.process)
		}
		var writing sync.WaitGroup
		for _, word := range []string{"lost", "lost"} { // The second finds the first's word, and writes nothing.
			writing.Go(func() {
				if _, err := (&op{Append: word}).run(t.Context(), engine); err == nil {
					t.Error("acknowledged without a majority")
				}
			})
		}
		writing.Wait()
		m.others(old)[0].must(op{Put: "first", Value: "2"})
		_, err := (&op{Get: "first"}).run(t.Context(), engine)
		require.Error(t, err)
		m.net.Switch.Heal()
		m.awaitCopies("a", "b", "c")
		require.Empty(t, old.must(op{Get: "list"}))
	})
}

// Writers append words to one list, while a seed chooses what happens to a minority of the nodes. Each answer must
// extend every answer that was given before it was asked for.
func TestNothingAcknowledgedIsLost(t *testing.T) {
	testneed.SlowWithRace(t)
	seeds, _ := strconv.ParseUint(cmp.Or(os.Getenv("MERIDIAN_SEEDS"), "3"), 10, 32)
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { underFaults(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func underFaults(t *testing.T, random *rand.Rand) {
	testbubble.Run(t, func(t *testing.T) {
		ids := []mesh.NodeID{"a", "b", "c"}
		m := placedMesh(t, ids...)
		var mu sync.Mutex
		var latest string
		var done atomic.Bool
		var writers sync.WaitGroup
		for i, id := range ids {
			writers.Go(func() {
				for n := 0; !done.Load(); n++ {
					q := op{Append: fmt.Sprint(id, n)}
					if n%2 == 1 {
						q = op{Get: "list"}
					}
					mu.Lock()
					before := latest
					mu.Unlock()
					if list, err := m.node(id).do(q); err == nil {
						mu.Lock()
						if !strings.HasPrefix(list, before) || !strings.HasPrefix(list, latest) && !strings.HasPrefix(latest, list) {
							t.Errorf("node %s answers %q after %q", id, list, latest)
						} else if len(list) > len(latest) {
							latest = list
						}
						mu.Unlock()
					}
					time.Sleep(time.Duration(200+70*i) * time.Millisecond)
				}
			})
		}
		acknowledged := func() int {
			mu.Lock()
			defer mu.Unlock()
			return len(latest)
		}
		stop := func() {
			done.Store(true)
			writers.Wait()
		}
		defer stop()
		old := map[mesh.NodeID]string{}
		for range 5 {
			victim := m.leader()
			if random.IntN(3) == 0 {
				victim = m.others(victim)[random.IntN(2)]
			}
			pause := time.Duration(random.IntN(6000)) * time.Millisecond
			switch fault := random.IntN(5); fault {
			case 0:
				for _, o := range m.others(victim)[random.IntN(2):] {
					victim.process.Cut(o.process)
				}
				time.Sleep(pause)
				m.net.Switch.Heal()
			case 1:
				for _, id := range ids {
					m.node(id).kill()
				}
				for _, i := range random.Perm(3) {
					m.start(ids[i], m.node(ids[i]).dir)
					time.Sleep(pause / 3)
				}
			default:
				victim.kill()
				dir := []string{victim.dir, t.TempDir(), old[victim.id]}[fault-2]
				if old[victim.id] = testbubble.CopyDir(t, victim.dir); dir == "" {
					dir = victim.dir
				}
				time.Sleep(pause)
				m.start(victim.id, dir)
			}
			time.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)
			m.eventually("the node may vote", func() bool {
				c := m.node(victim.id).dbs[0].local.Load()
				return c != nil && c.replica.Standing().Complete
			})
			before := acknowledged()
			m.eventually("a further write is acknowledged", func() bool { return acknowledged() > before })
		}
		stop()
		time.Sleep(5 * time.Second)
		m.awaitCopies(ids...)
		require.True(t, strings.HasPrefix(m.leader().must(op{Get: "list"}), latest))
	})
}

// has reports whether a text is anywhere on the node's disk.
func (n *testNode) has(text string) (found bool) {
	synctest.Wait()
	require.NoError(n.mesh.t, filepath.WalkDir(n.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var data []byte
			data, err = os.ReadFile(path)
			found = found || strings.Contains(string(data), text)
		}
		return err
	}))
	return found
}

func TestErasedRowsLeaveTheLogs(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c")
		erase := func(text string) {
			m.node("a").must(op{Put: "name", Value: text})
			require.True(t, m.leader().has(text))
			m.node("a").must(op{Erase: "name"})
		}
		erase("Erased Soon")
		time.Sleep(10 * time.Second)
		away := m.others(m.leader())[1]
		for _, id := range []mesh.NodeID{"a", "b", "c"} {
			require.False(t, m.node(id).has("Erased Soon"), id)
		}

		away.kill()
		erase("Erased Later")
		time.Sleep(11 * time.Minute)
		for _, n := range m.others(away) {
			require.False(t, n.has("Erased Later"), n.id)
		}
		m.start(away.id, away.dir) // It needs a copy of the file.
		m.awaitCopies("a", "b", "c")
	})
}

func TestSpareNodeTakesTheSeatOfALostOne(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := placedMesh(t, "a", "b", "c", "d")
		m.awaitCopies("a", "b", "c")
		require.NoFileExists(t, m.node("d").file())
		lost := m.node("a")
		lost.kill()
		m.net.Unlist("a")
		m.awaitCopies("b", "c", "d")
		m.start("a", lost.dir)
		m.eventually("the former voter deletes its copy", func() bool { return !hasContent(lost.file()) })
		require.Equal(t, "1", m.node("a").must(op{Get: "first"}))
		time.Sleep(10 * time.Second)
		require.Nil(t, m.node("a").dbs[0].local.Load())
	})
}

func TestDatabaseOutlastsTheReplacementOfAllItsNodes(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := newMesh(t)
		m.net.Ephemeral = []mesh.NodeID{"a", "b", "c", "d", "e", "f"}
		for _, id := range m.net.Ephemeral[:3] {
			m.start(id, t.TempDir())
		}
		m.node("a").must(op{Put: "first", Value: "1"})
		var leaving sync.WaitGroup
		for _, id := range m.net.Ephemeral[3:] {
			m.start(id, t.TempDir())
		}
		for _, id := range m.net.Ephemeral[:3] {
			m.net.Describe(id, func(info *mesh.NodeInfo) { info.Draining = true })
			leaving.Go(func() {
				if err := m.node(id).dbs[0].HandOver(t.Context()); err != nil {
					t.Error(err)
				}
				m.node(id).stop()
				m.net.Unlist(id)
			})
		}
		leaving.Wait()
		require.Equal(t, "1", m.node("f").must(op{Get: "first"}))
		m.awaitCopies("d", "e", "f")
	})
}

func TestDatabasesOfOneMeshStayInTheirRegions(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := newMesh(t)
		m.net.Regions = map[mesh.NodeID]mesh.Region{"a": "us", "b": "eu", "c": "eu", "d": "eu"}
		m.configs = []Config{{Node: "a"}, {Name: "eu", Regions: "eu"}}
		for _, id := range []mesh.NodeID{"a", "b", "c", "d"} {
			m.start(id, t.TempDir())
		}
		m.node("d").must(op{Put: "name", Value: "Of America"})
		_, err := m.node("a").routers[1].Do(t.Context(), &op{Put: "name", Value: "Of Europe"})
		require.NoError(t, err)
		time.Sleep(5 * time.Second)
		for id, region := range m.net.Regions {
			require.Equal(t, region == "us", m.node(id).has("Of America"), id)
			require.Equal(t, region == "eu", m.node(id).has("Of Europe"), id)
		}
	})
}
