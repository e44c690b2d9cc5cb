//go:build long && linux

package test

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const busyRooms = 20

// raftBound is what the manual allows for a node's Raft files, and for the memory that a restart adds.
func raftBound(live int) int64 { return 128e6 + 5*int64(live) }

// raftBytes returns the length of the node's Raft files.
func (n *process) raftBytes() (bytes int64) {
	_ = filepath.WalkDir(filepath.Join(n.dataDir, "ownership"), func(_ string, d fs.DirEntry, err error) error {
		if err == nil {
			if info, err := d.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil // Files come and go.
	})
	return bytes
}

// peakMemory returns the largest resident set that the process has had, with mapped files.
func (n *process) peakMemory(t *testing.T) int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.child.PID()))
	require.NoError(t, err)
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	var kB int64
	_, err = fmt.Sscan(line, &kB)
	require.NoError(t, err)
	return kB << 10
}

func (n *process) freeBytes(t *testing.T) int64 {
	var s syscall.Statfs_t
	assert.NoError(t, syscall.Statfs(n.dataDir, &s))
	return int64(s.Bavail) * s.Bsize
}

// roomService calls a method for a room. fields is empty, or more JSON with a comma in front.
func (n *process) roomService(t *testing.T, method, room, fields string, into any) error {
	jwt, err := token.Mint(testKey, testSecret, token.Claims{
		Grant: token.Grant{RoomCreate: true, RoomList: true, RoomAdmin: true, Room: room},
	}, time.Hour, time.Now())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience(t))
	defer cancel()
	body := fmt.Sprintf(`{"name":%q,"room":%[1]q%s}`, room, fields)
	_, err = request(ctx, http.MethodPost, n.url+"/twirp/livekit.RoomService/"+method, jwt, body, into)
	return err
}

// insist repeats a request, as the manual advises for status 503.
func (n *process) insist(t *testing.T, method, room, fields string) {
	err := n.roomService(t, method, room, fields, nil)
	for until := time.Now().Add(patience(t)); err != nil && time.Now().Before(until); {
		if method == "DeleteRoom" && strings.Contains(err.Error(), "404") {
			return
		}
		time.Sleep(100 * time.Millisecond)
		err = n.roomService(t, method, room, fields, nil)
	}
	assert.NoError(t, err, method)
}

func numberedMetadata(number, size int) string {
	return fmt.Sprintf(`,"metadata":"%08d%s"`, number, strings.Repeat("m", size-8))
}

// inParallel calls work for each of busyRooms at once.
func inParallel(work func(i int, room string)) {
	var wg sync.WaitGroup
	for i := range busyRooms {
		wg.Go(func() { work(i, fmt.Sprint("busy-", i)) })
	}
	wg.Wait()
}

// TestRaftFilesAndRestartMemory runs a tenth of each load. With MERIDIAN_RAFT_FIGURES set it runs all of it, for
// docs/planning/performance.md.
func TestRaftFilesAndRestartMemory(t *testing.T) {
	program, part := testneed.Meridian(t), 10
	if os.Getenv("MERIDIAN_RAFT_FIGURES") != "" {
		part = 1
	}
	for _, load := range []struct {
		name         string
		writes, size int // without a size, each write is a room that is made and deleted
	}{{"400kB", 3500, 400_000}, {"100kB", 4000, 100_000}, {"rooms", 70_000, 0}} {
		t.Run(load.name, func(t *testing.T) {
			m := startProcesses(t, program, "", "us-east")
			n, live, began := m.nodes[0], busyRooms*load.size, time.Now()
			empty := n.peakMemory(t)
			var files int64
			stop := repeat(t, 10*time.Millisecond, func() { files = max(files, n.raftBytes()) })
			inParallel(func(_ int, room string) {
				for i := 0; i < load.writes/part/busyRooms && !t.Failed(); i++ {
					if i == 0 || load.size == 0 {
						n.insist(t, "CreateRoom", room, `,"empty_timeout":3600`)
					}
					if load.size == 0 {
						n.insist(t, "DeleteRoom", room, "")
					} else {
						n.insist(t, "UpdateRoomMetadata", room, numberedMetadata(i, load.size))
					}
				}
			})
			stop()
			took := time.Since(began).Round(time.Second)
			n.child.Kill()
			n.start(t, program)
			m.awaitWhole(t)
			added := n.peakMemory(t) - empty
			t.Logf("%v: metadata %d MB, files at most %d MB, a restart adds %d MB", took, live/1e6, files/1e6, added/1e6)
			assert.LessOrEqual(t, files, raftBound(live))
			assert.LessOrEqual(t, added, raftBound(live))
		})
	}
}

// The last release fills the disks of all nodes with its log. This one comes back from that, also if it is killed while
// it starts.
func TestUpgradeFromDisksFullOfLog(t *testing.T) {
	const size, live = 400_000, busyRooms * 400_000
	release, today := testneed.Release(t), testneed.Meridian(t)
	m := startProcessesOn(t, func() string { return testneed.Disk(t, "size=256m") }, release, "", "us-east", "eu-west", "ap-south")
	idle := startProcesses(t, today, "", "us-east").nodes[0]
	empty := idle.peakMemory(t)
	idle.stop(t)
	// The release has no bound in bytes, and takes its first snapshot after 4096 entries.
	var acknowledged, tried [busyRooms]int
	var refusals atomic.Int32
	inParallel(func(i int, room string) {
		n := m.nodes[i%len(m.nodes)]
		n.insist(t, "CreateRoom", room, `,"empty_timeout":3600`+numberedMetadata(0, size))
		for refusals.Load() < busyRooms && !t.Failed() {
			tried[i]++
			if n.roomService(t, "UpdateRoomMetadata", room, numberedMetadata(tried[i], size), nil) == nil {
				acknowledged[i] = tried[i]
			} else if n.freeBytes(t) < 4<<20 {
				refusals.Add(1)
			}
		}
	})
	for _, n := range m.nodes {
		n.child.Kill()
		if n.freeBytes(t) > 0 { // the leader may be ahead
			t.Logf("%s had %d bytes left", n.id, n.freeBytes(t))
			fillDisk(t, n.dataDir)
		}
		require.Greater(t, n.raftBytes(), raftBound(live))
	}

	// One node is killed when it has begun to move its log, and another one at its snapshot.
	for i, sign := range []string{"raft.db.moved-*", "snapshots/*-*-*"} {
		n := m.nodes[i]
		n.start(t, today)
		require.Eventually(t, func() bool {
			found, _ := filepath.Glob(filepath.Join(n.dataDir, "ownership", sign))
			return len(found) > 0
		}, patience(t), time.Millisecond, sign)
		n.child.Kill()
	}
	first := m.nodes[0]
	first.start(t, today)
	m.nodes[1].start(t, today)
	first.insist(t, "CreateRoom", "rollback", `,"empty_timeout":3600`)

	// Until the last node is upgraded, the files that this release writes are those of the last one.
	first.stop(t)
	first.start(t, release)
	first.insist(t, "DeleteRoom", "rollback", "")
	first.stop(t)

	first.start(t, today)
	m.nodes[2].start(t, today)
	m.awaitWhole(t)
	for _, n := range m.nodes {
		added := n.peakMemory(t) - empty
		t.Logf("%s: files %d MB, the start adds %d MB", n.id, n.raftBytes()/1e6, added/1e6)
		assert.LessOrEqual(t, added, raftBound(live), n.id)
		assert.LessOrEqual(t, n.raftBytes(), raftBound(live), n.id)
	}
	inParallel(func(i int, room string) {
		n := m.nodes[(i+1)%len(m.nodes)]
		assert.EventuallyWithT(t, func(c *assert.CollectT) {
			var list struct{ Rooms []struct{ Metadata string } }
			require.NoError(c, n.roomService(t, "ListRooms", room, fmt.Sprintf(`,"names":[%q]`, room), &list))
			require.Len(c, list.Rooms, 1)
			got := `,"metadata":"` + list.Rooms[0].Metadata + `"`
			number := acknowledged[i]
			for number <= tried[i] && got != numberedMetadata(number, size) {
				number++
			}
			require.LessOrEqual(c, number, tried[i], "%s has %.30s, and %d was acknowledged", room, got, acknowledged[i])
		}, patience(t), time.Second)
		n.insist(t, "DeleteRoom", room, "")
		n.insist(t, "CreateRoom", room, numberedMetadata(0, size))
	})
}
