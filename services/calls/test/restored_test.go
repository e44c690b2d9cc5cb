package test

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testdb"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// backUp copies the database, and returns the function that restores it.
func (m *cluster) backUp() (restore func()) {
	t := m.t
	backup := sqldb.Config{File: filepath.Join(testbubble.CopyDir(t, m.a.dir), "calls.db")}
	return func() {
		crash(m.a)
		dir := t.TempDir()
		_, err := sqldb.Load(t.Context(), sqldb.Config{File: filepath.Join(dir, "calls.db")}, func(w io.Writer) error {
			_, err := sqldb.Dump(t.Context(), backup, false, w)
			return err
		})
		require.NoError(t, err)
		m.a = m.start("a", dir)
		time.Sleep(10 * time.Second)
	}
}

func TestRestoreKeepsTheBlocksOfUsersWhomTheBackupLacks(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		m.c.as("old").block()
		m.c.as("erased").block()
		restore := m.backUp()
		m.c.as("").ok("DELETE", "/v1/users/erased", "")
		time.Sleep(2 * time.Second)
		blockers := []string{"old", "new", "erased"}
		for _, id := range blockers {
			m.c.as(id).block("first", "forgiven", "spam")
		}
		m.c.as("quiet").ok("PUT", "/v1/presence", `{"status":"dnd"}`)
		restore()
		m.b.as("").refused(404, "no_user", "GET", "/v1/users/erased", "")
		restore()
		for _, id := range blockers {
			m.c.as(id).connect("phone")
			m.b.as("first").cannotCall(404, "no_user", id)
			m.b.as("spam").cannotCall(404, "no_user", id)
			m.c.as(id).ok("PUT", "/v1/users/me", `{"blocked":{"remove":["forgiven"]}}`)
			m.b.as("forgiven").act(m.b.as("forgiven").call(id).ID, "cancel")
		}
		assert.Contains(t, m.c.as("quiet").ok("PUT", "/v1/users/me", "").text, `"status":"dnd"`)

		m.a.stop()
		m.a = m.start("a", m.a.dir) // Its scan finds the names, as the hourly one would.
		time.Sleep(10 * time.Second)
		for _, id := range blockers {
			me := m.c.as(id).ok("GET", "/v1/users/me", "").text
			assert.Contains(t, me, `"blocked":["first","spam"]`)
			assert.NotContains(t, me, "unnamed")
			m.c.as(id).block()
			m.b.as("spam").act(m.b.as("spam").call(id).ID, "cancel")
		}
	})
}

func TestRestoreKeepsTheSignOutsOfUsersWhomTheBackupLacks(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		restore := m.backUp()
		stolen := m.c.as("dora")
		stolen.connect("tablet")
		time.Sleep(2 * time.Second)
		unused := m.c.as("dora")
		time.Sleep(2 * time.Second)
		m.c.as("").ok("DELETE", "/v1/devices/tablet?user=dora", "")
		restore()
		for range 2 {
			stolen.refused(401, "unauthorized", "GET", "/v1/users/me", "")
			unused.connect("tablet").closedWith(4403)
			m.c.as("dora").block("bob")
			time.Sleep(time.Minute)
		}
		m.c.as("dora").subscribe("tablet")
	})
}

// withdrawals stands for the mesh's revocations, which outlast a restore.
type withdrawals struct{ names sync.Map }

func (w *withdrawals) Withdraw(_ context.Context, p mesh.Project, name string, _ time.Time) error {
	w.names.Store(p.Room(name), true)
	return nil
}

func (w *withdrawals) GiveBack(_ context.Context, p mesh.Project, name string) error {
	w.names.Delete(p.Room(name))
	return nil
}

func (w *withdrawals) Withdrawn(p mesh.Project, name string) bool {
	_, withdrawn := w.names.Load(p.Room(name))
	return withdrawn
}

func TestRestoreBringsBackNoPushAddressOfALeakedKey(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		m.moreKeys.Store(&token.Keys{"old": secret})
		raw, err := token.Mint("old", secret, token.Claims{Identity: "bob"}, time.Hour, time.Now())
		require.NoError(t, err)
		old, backend := client{t, m.b, raw}, m.c.as("")
		withoutKey := func(device string) { // as release 0.4 sets it
			a := decode[user.Address](t, string(m.push.Subscribe(device, m.b.WebPushKey())))
			a.Service = "webpush"
			_, err := m.b.Update(t.Context(), store.Update{User: "bob", Device: device, Push: &a})
			require.NoError(t, err)
		}
		m.b.as("bob").subscribe("phone")
		old.subscribe("spy")
		old.ok("PUT", "/v1/devices/liar",
			strings.Replace(string(m.push.Subscribe("liar", m.b.WebPushKey())), "{", `{"generation":1,`, 1))
		withoutKey("of04")
		restore := m.backUp()
		backend.ok("DELETE", "/v1/devices?key=old", "")
		restore()
		m.ringsByPush("bob", "phone")
		require.Equal(t, []string{"liar", "of04", "spy"}, m.b.as("bob").profile().PushDropped)

		old.subscribe("tablet") // with a new key of the same name
		withoutKey("of04")
		restore = m.backUp()
		restore()
		m.ringsByPush("bob", "phone", "tablet", "of04")
		backend.ok("DELETE", "/v1/devices?key=old", "")
		restore()
		m.ringsByPush("bob", "phone")
	})
}

func TestRestoreRingsNoDeviceThatHasTurnedPushOff(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		bob := m.b.as("bob")
		for _, device := range []string{"phone", "off", "again"} {
			bob.subscribe(device)
		}
		sold := string(m.push.Subscribe("sold", m.b.WebPushKey()))
		bob.ok("PUT", "/v1/devices/sold", sold)
		restore := m.backUp()
		bob.ok("DELETE", "/v1/devices/off", "")
		bob.ok("DELETE", "/v1/devices/again", "")
		bob.ok("PUT", "/v1/devices/again", string(m.push.Subscribe("later", m.b.WebPushKey())))
		m.c.as("eve").ok("PUT", "/v1/devices/bought", sold)
		bob.ok("PUT", "/v1/devices/sold", string(m.push.Subscribe("other", m.b.WebPushKey())))
		restore()
		m.ringsByPush("bob", "phone", "again")
		require.Empty(t, bob.profile().PushDropped)
		bob.subscribe("off")
		m.ringsByPush("bob", "phone", "again", "off")
	})
}

func TestPushStaysOffHoweverOftenItWasTurnedOff(t *testing.T) {
	testneed.SlowWithRace(t)
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		bob := m.b.as("bob")
		bob.subscribe("phone")
		bob.subscribe("last")
		restore := m.backUp()
		address := string(m.push.Subscribe("fickle", m.b.WebPushKey()))
		for range 1000 {
			bob.ok("PUT", "/v1/devices/fickle", address)
			bob.ok("DELETE", "/v1/devices/fickle", "")
			time.Sleep(100 * time.Millisecond)
		}
		bob.refused(429, "too_many", "PUT", "/v1/devices/fickle", address)
		bob.ok("DELETE", "/v1/devices/last", "")
		restore()
		m.ringsByPush("bob", "phone")
	})
}

func TestUnblockLiftsTheBlocksOfUsersWhomTheBackupLacks(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		restore := m.backUp()
		blockers := []string{"back", "away"}
		for _, id := range blockers {
			m.c.as(id).block("eve", "spam")
		}
		restore()
		m.c.as("back").connect("phone")
		m.c.as("").ok("DELETE", "/v1/users/eve?unblock=true", "")
		m.c.as("").ok("DELETE", "/v1/users/spam", "")
		time.Sleep(2 * time.Second)
		m.c.as("away").connect("phone")
		for _, id := range blockers {
			m.b.as("eve").act(m.b.as("eve").call(id).ID, "cancel")
			m.b.as("spam").cannotCall(404, "no_user", id)
		}
	})
}

func TestRestoredBlocksShowPromptly(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.as("old").block()
		restore := m.backUp()
		dora := m.c.as("dora")
		dora.block("callee", "caller", "old")
		restore()
		phone := dora.connect("phone")
		shows := func(want ...string) {
			t.Helper()
			time.Sleep(5 * time.Second)
			require.Equal(t, want, dora.profile().Blocked)
			phone.learns(dora.profile())
		}
		shows("old")
		dora.block("old") // Writing back what was shown lifts nothing.
		m.b.as("caller").cannotCall(404, "no_user", "dora")
		shows("caller", "old")
		dora.cannotCall(403, "blocked", "callee")
		shows("callee", "caller", "old")
		dora.block()
		m.b.as("caller").call("dora")
	})
}

func TestRestoreRaisesTheVersionsOfUsers(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		changes := map[string]string{
			"lifts": `{"blocked":[]}`, "keeps": `{"blocked":["eve"]}`, "blocks": `{"blocked":["bob","eve","mal"]}`,
			"adds": `{"contacts":["bob"]}`,
		}
		for id := range changes {
			m.c.as(id).block("bob", "eve")
		}
		phone := m.c.as("lifts").connect("phone")
		restore := m.backUp()
		for range 2 {
			seen := map[string]int64{}
			for id, change := range changes {
				seen[id] = decode[profile](t, m.c.as(id).ok("PUT", "/v1/users/me", change).text).Version
			}
			restore()
			for id := range changes {
				assert.Greater(t, m.b.as(id).profile().Version, seen[id], id)
			}
			require.Equal(t, []string{"bob", "eve"}, m.b.as("lifts").profile().Blocked)
			phone.learns(m.b.as("lifts").profile())
		}
	})
}

func TestRestoreIntoPostgresRepeatsErasuresAndRaisesVersions(t *testing.T) {
	first, second := testdb.Postgres(t), testdb.Postgres(t)
	require.NoError(t, db.Create(t.Context(), db.Config{Postgres: first, Dir: t.TempDir()}))
	testbubble.Run(t, func(t *testing.T) {
		near := new(testdb.Distance)
		m := newClusterDialling(t, near.Dial, func(c *calls.Config) { c.Database = first })
		m.c.as("bob").ok("PUT", "/v1/users/me", "")
		m.c.as("alice").block("eve")
		time.Sleep(10 * time.Second)
		_, err := sqldb.Load(t.Context(), sqldb.Config{Postgres: second, Dial: near.Dial}, func(w io.Writer) error {
			_, err := sqldb.Dump(t.Context(), sqldb.Config{Postgres: first, Dial: near.Dial}, false, w)
			return err
		})
		require.NoError(t, err)
		m.a.as("").ok("DELETE", "/v1/users/bob", "")
		seen := decode[profile](t, m.c.as("alice").ok("PUT", "/v1/users/me", `{"blocked":[]}`).text).Version

		m.cfg.Database = second
		for _, n := range m.all() {
			n.stop()
			m.start(n.id, n.dir)
			time.Sleep(10 * time.Second)
		}
		m.nodes["b"].as("").refused(404, "no_user", "GET", "/v1/users/bob", "")
		require.Greater(t, m.nodes["b"].as("alice").profile().Version, seen)
	})
}
