package test

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

// The database is a real one, and the time is virtual: only the distance to the database and the 5 ms between nodes take any.
func TestDatabaseOnAnotherContinent(t *testing.T) {
	const rtt = 250 * time.Millisecond
	database := testdb.Postgres(t)
	// Virtual time stands still while a node waits for a lock in PostgreSQL, so the nodes must not migrate at once.
	require.NoError(t, db.Create(t.Context(), db.Config{Postgres: database, Dir: t.TempDir()}))
	testbubble.Run(t, func(t *testing.T) {
		far := &testdb.Distance{RTT: rtt}
		m := newClusterDialling(t, far.Dial, ringFor(3), func(c *calls.Config) { c.Database = database })
		m.b.as("bob").subscribe("tablet")
		m.b.as("bob").connect("phone").close()
		m.b.as("dora").ok("PUT", "/v1/users/me", `{"blocked":["bob"]}`)
		time.Sleep(10 * time.Minute) // the nodes forget the users, and close the connections that no ring needs
		// Afterwards neither of the two connections for rings is due for a ping.
		for range 2 {
			m.a.as("").refused(http.StatusNotFound, "no_user", "GET", "/v1/users/nobody", "")
		}

		began := time.Now()
		missed := m.a.as("alice").doOnce("first", "POST", "/v1/calls", `{"to":["bob"]}`)
		require.Equal(t, "tablet ring", m.nextPush())
		require.Equal(t, 1, int(time.Since(began)/rtt), "round trips until the push, for a caller, a callee and a key that no node knows")
		require.Equal(t, []any{"ALICE", true}, []any{missed.Of("alice").Name, missed.Direct})
		require.Equal(t, "tablet missed", m.nextPush())
		m.c.as("dora").refused(http.StatusForbidden, "blocked", "POST", "/v1/calls", `{"to":["bob"]}`)

		laptop := m.c.as("carol").connect("laptop")
		began = time.Now()
		declined := m.a.as("alice").call("carol")
		laptop.next("ring")
		require.Less(t, time.Since(began), rtt, "users in memory need no round trip")
		m.c.as("carol").act(declined.ID, "decline")
		time.Sleep(10 * time.Minute) // the nodes forget the calls

		phone := m.c.as("bob").connect("phone")
		require.Equal(t, missed.ID, phone.next("ended").Call.ID)
		phone.next("missed")
		history := m.b.as("alice").history()
		require.Len(t, history, 2)
		require.Equal(t, []call.Outcome{"declined", "missed"}, []call.Outcome{history[0].Outcome, history[1].Outcome})
		m.b.as("").ok("GET", "/v1/users/alice", "")
		for _, n := range m.all() {
			require.Equal(t, calls.DatabaseStatus{Engine: "postgres"}, n.Database())
		}
	})
}

func TestIdleNodesNoticeThatPostgresIsLost(t *testing.T) {
	database := testdb.Postgres(t)
	require.NoError(t, db.Create(t.Context(), db.Config{Postgres: database, Dir: t.TempDir()}))
	testbubble.Run(t, func(t *testing.T) {
		var down atomic.Bool
		m := newClusterDialling(t, func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(testdb.Distance).Dial(ctx, network, address)
			return cutOff{conn, &down}, err
		}, func(c *calls.Config) { c.Database = database })
		for _, lost := range []bool{false, true, false} {
			down.Store(lost)
			time.Sleep(time.Minute)
			for _, n := range m.all() {
				require.Equal(t, lost, n.Database().Problem != "")
			}
		}
	})
}

// cutOff is a connection whose writes fail while down is set.
type cutOff struct {
	net.Conn
	down *atomic.Bool
}

func (c cutOff) Write(b []byte) (int, error) {
	if c.down.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// lateFormat is a connection to PostgreSQL that may deliver the database's format two seconds late.
type lateFormat struct {
	net.Conn
	left *atomic.Int32 // answers that are late, on all connections
	late atomic.Bool
}

func (c *lateFormat) Write(b []byte) (int, error) {
	c.late.Store(bytes.Contains(b, []byte("max(version_id) FROM calls_format")) && c.left.Add(-1) >= 0)
	return c.Conn.Write(b)
}

func (c *lateFormat) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.late.Swap(false) {
		time.Sleep(2 * time.Second)
	}
	return n, err
}

// Two nodes find PostgreSQL empty, and before they have read that, the third has created the tables and told them so.
func TestFirstStartMissesNoDatabase(t *testing.T) {
	database := testdb.Postgres(t)
	// This leaves the empty table of formats, so that no node waits for a lock.
	_, err := store.Open(t.Context(), sqldb.Config{Postgres: database})
	require.ErrorIs(t, err, sqldb.ErrMissing)
	testbubble.Run(t, func(t *testing.T) {
		var left atomic.Int32
		left.Store(2)
		m := startCluster(t, func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(testdb.Distance).Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &lateFormat{Conn: conn, left: &left}, nil
		}, func(c *calls.Config) { c.Database = database })
		for range 100 {
			time.Sleep(50 * time.Millisecond)
			for _, n := range m.all() {
				require.NotContains(t, n.Database().Problem, "missing")
			}
		}
		require.Negative(t, left.Load())
		for _, n := range m.all() {
			n.as("").ok("PUT", "/v1/users/first", "")
		}
	})
}

func TestKeeperReturnsWithAnEmptyDisk(t *testing.T) {
	for name, configure := range map[string]func(*calls.Config){
		"chosen by the mesh": func(*calls.Config) {},
		"configured":         func(c *calls.Config) { c.DatabaseNode = "a" },
	} {
		t.Run(name, func(t *testing.T) {
			inBothMeshes(t, func(t *testing.T) {
				m := newCluster(t, configure)
				require.ErrorContains(t, db.Create(t.Context(), m.databaseIn(m.a.dir)), "not missing")
				for _, n := range m.all() {
					n.kill()
				}
				m.a.dir = t.TempDir()
				m.restartAll()
				for _, n := range m.all() {
					eventually(t, "each node says it before any request", func() bool {
						return strings.Contains(n.Database().Problem, "the calls database is missing")
					})
				}

				m.b.as("bob").refused(503, "database_away", "PUT", "/v1/users/me", "")
				require.Contains(t, m.b.Database().Problem, "'meridian new-database' on node a")
				phone := m.c.as("bob").connect("phone")
				c := m.b.as("alice").call("bob")
				phone.next("ring")
				m.c.as("bob").act(c.ID, "decline")
				require.NoFileExists(t, filepath.Join(m.a.dir, "calls.db"))

				require.NoError(t, db.Create(t.Context(), m.databaseIn(m.a.dir)))
				eventually(t, "the waiting call is stored", func() bool { return m.b.Database().Waiting == 0 && m.b.Database().Problem == "" })
				m.b.as("").refused(404, "no_user", "GET", "/v1/users/first", "")
			})
		})
	}
}

func TestDatabaseAvoidsEphemeralNodes(t *testing.T) {
	for name, c := range map[string]struct {
		ephemeral []mesh.NodeID
		keeper    mesh.NodeID
	}{"one is fixed": {[]mesh.NodeID{"a", "b"}, "c"}, "none is": {[]mesh.NodeID{"a", "b", "c"}, "a"}} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := emptyCluster(t, nil)
				m.mesh.Ephemeral, m.replicated = c.ephemeral, true
				for _, id := range []mesh.NodeID{"a", "b", "c"} {
					m.start(id, t.TempDir())
				}
				for _, n := range m.all() {
					eventually(t, "the database answers", func() bool { return n.as("").do("PUT", "/v1/users/first", "").status == 200 })
					require.Equal(t, c.keeper, n.Database().Node)
				}
			})
		})
	}
}

func TestOtherWaysToLoseTheDatabase(t *testing.T) {
	first, second := testdb.Postgres(t), testdb.Postgres(t)
	for name, c := range map[string]struct {
		before string
		lose   func(*cluster)
	}{
		"the file is removed": {"", func(m *cluster) {
			require.NoError(m.t, os.Remove(filepath.Join(m.a.dir, "calls.db")))
		}},
		"the file is emptied": {"", func(m *cluster) {
			require.NoError(m.t, os.Truncate(filepath.Join(m.a.dir, "calls.db"), 0))
		}},
		"PostgreSQL is empty":        {first, func(m *cluster) { m.cfg.Database = second }},
		"calls.database is left out": {first, func(m *cluster) { m.cfg.Database = "" }},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				m := newCluster(t, func(cfg *calls.Config) { cfg.Database = c.before })
				for _, n := range m.all() {
					n.kill()
				}
				c.lose(m)
				m.restartAll()
				time.Sleep(5 * time.Second)
				m.c.as("bob").refused(503, "database_away", "PUT", "/v1/users/me", "")
				require.Contains(t, m.c.Database().Problem, "the calls database is missing")
			})
		})
	}
}
