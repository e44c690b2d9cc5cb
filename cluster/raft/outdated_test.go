package raft

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestYesterdaysFolderIsNamedAndReplaced(t *testing.T) {
	for _, role := range []Role{RoleFollower, RoleLeader} {
		t.Run(fmt.Sprint(role), func(t *testing.T) {
			dir, backup := t.TempDir(), t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				m := newMemMesh()
				nodes := startThree(t, m, dir)
				leader, rest := leaderOf(t, nodes)
				victim, others := rest[0], []*testNode{leader, rest[1]}
				if role == RoleLeader {
					victim, others = leader, rest
				}
				claim := func(room mesh.RoomName) {
					_, _, err := others[0].Claim(ctx10(t), room, mesh.RoomID("RM_"+room), others[0].id, time.Now(), "")
					require.NoError(t, err)
					time.Sleep(3 * time.Second)
					synctest.Wait()
				}
				restart := func(between func()) {
					victim.kill(t)
					between()
					time.Sleep(5 * time.Second)
					victim = start(t, m, victim.id, "again", dir)
					eventually(t, "the present table", func() bool { return len(victim.Entries()) == 2 })
				}
				named := func() (count float64, lines int) {
					for _, n := range others {
						count, lines = count+testutil.ToFloat64(n.m.outdated), lines+n.logged.Count("outdated data folder", "node="+string(victim.id))
					}
					return count, lines
				}
				folder := filepath.Join(dir, string(victim.id))
				claim("yesterday")
				require.NoError(t, os.CopyFS(backup, os.DirFS(folder)))
				claim("today")

				restart(func() {
					require.NoError(t, os.RemoveAll(folder))
					require.NoError(t, os.CopyFS(folder, os.DirFS(backup)))
				})
				require.Equal(t, others[0].Entries(), victim.Entries())
				time.Sleep(30 * time.Second)
				restart(func() {}) // an ordinary restart is not named
				time.Sleep(30 * time.Second)
				count, lines := named()
				require.Equal(t, 1.0, count)
				require.Equal(t, 1, lines)
			})
		})
	}
}
