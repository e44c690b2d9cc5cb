package journal

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/tenant/project"
)

const shop mesh.Project = "shop"

// alices opens a leg of alice in the default project and one in shop. Each session has the name of its project.
func (b *bench) alices() (logs []*session.Log) {
	for _, p := range []mesh.Project{mesh.DefaultProject, shop} {
		logs = append(logs, b.joinAs(session.Who{Session: mesh.ParticipantID(p.String()), Room: p.Room("standup"), Identity: "alice"}))
	}
	return logs
}

func TestErasureStaysInItsProject(t *testing.T) {
	for erased, left := range map[mesh.Project]mesh.ParticipantID{mesh.DefaultProject: "shop", shop: "default"} {
		synctest.Test(t, func(t *testing.T) {
			b := start(t, DefaultConfig())
			b.with(func(w *world) { w.err = errAway })
			logs := b.alices()
			talk(2*collectInterval, logs...)
			require.NoError(t, b.Erase(t.Context(), erased, "alice"))
			b.with(func(w *world) { w.err = nil })
			talk(3*collectInterval, logs...)
			require.Equal(t, []mesh.ParticipantID{left}, b.storedSessions())
		})
	}
}

func TestDeletedProjectIsWrittenNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		b.with(func(w *world) { w.err = errAway })
		logs := b.alices()
		talk(2*collectInterval, logs...)
		b.deps.Projects.Store(project.NewSet(&project.Project{ID: shop, State: project.Deleting}))
		require.Nil(t, b.join(shop.Room("standup"), "bob"))
		require.ErrorIs(t, b.Delete(t.Context(), shop), errAway)

		b.with(func(w *world) { w.err, w.toExpire = nil, 3 })
		require.NoError(t, b.Delete(t.Context(), shop))
		require.Zero(t, b.now().toExpire)
		require.Contains(t, b.now().requests, &session.Request{Project: shop, Delete: true})
		talk(3*collectInterval, logs...)
		require.Equal(t, []mesh.ParticipantID{"default"}, b.storedSessions())
	})
}

func TestEachProjectHasItsRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, Config{Store: true, Keep: time.Hour})
		b.deps.Projects.Store(project.NewSet(
			&project.Project{ID: "plain"}, &project.Project{ID: shop, Settings: project.Settings{Keep: project.Keep{Sessions: 2}}},
		))
		b.with(func(w *world) { w.expires = true })
		pass(firstExpiry)
		require.Equal(t, []*session.Request{
			{Expire: time.Now().Add(-time.Hour)}, {Project: "plain", Expire: time.Now().Add(-time.Hour)}, {Project: shop, Expire: time.Now().Add(-48 * time.Hour)},
		}, b.now().requests)

		b.with(func(w *world) { w.err = errAway })
		for _, l := range b.alices() {
			l.End(time.Now(), session.Left)
		}
		pass(2 * time.Hour)
		b.with(func(w *world) { w.err = nil })
		pass(2 * maxPause)
		require.Equal(t, []mesh.ParticipantID{"shop"}, b.storedSessions())
	})
}

func TestFullQueueCostsTheLargestProject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, DefaultConfig())
		b.join(shop.Room("standup"), "oldest").End(time.Now(), session.Left)
		q, data := b.queues[0], make([]byte, maxQueueBytes/4)
		b.mu.Lock()
		defer b.mu.Unlock()
		for i := range 5 {
			q.addLocked(item{of: new(leg), leg: session.Leg{Who: session.Who{Name: fmt.Sprint(i)}}, block: session.Block{Data: data}})
		}
		var left []string
		for _, it := range q.items.All() {
			left = append(left, string(it.leg.Identity)+it.leg.Name)
		}
		require.Equal(t, []string{"oldest", "2", "3", "4"}, left)
	})
}

func TestRecordsHaveTheProjectAndItsNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, onlyCollector)
		b.join(shop.Room("standup"), "alice").End(time.Now(), session.Left)
		pass(gatherFor)
		got := attributesOf(b.records(legRecord)[0])
		require.Equal(t, []string{"shop", "standup"}, []string{got["project"], got["room"]})
	})
}
