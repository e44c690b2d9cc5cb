//go:build long

package test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// awaitDatabase waits until all nodes vote for the database and no loss of one would cost anything.
// It returns the leader.
func (m *processes) awaitDatabase(t *testing.T) (leader *process) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		for _, n := range m.nodes {
			var s api.Status
			_, err := request(t.Context(), "GET", n.url+"/v1/status", "", "", &s)
			require.NoError(c, err, n.id)
			require.NotNil(c, s.Database, n.id)
			require.Len(c, s.Database.Voters, len(m.nodes), n.id)
			require.Empty(c, s.Redundancy.SinglePointsOfFailure, n.id)
			leader = m.nodes[slices.IndexFunc(m.nodes, func(o *process) bool { return o.id == s.Database.Leader })]
		}
	}, 10*patience(t), 200*time.Millisecond)
	return leader
}

// lose kills a node, and deletes its disk.
func (n *process) lose(t *testing.T) {
	n.inService.Store(false)
	n.child.Kill()
	require.NoError(t, os.RemoveAll(n.dataDir))
}

// writers sign users in, make links and block callers, each kind as fast as one client can.
type writers struct {
	mesh *processes
	stop func()

	mu      sync.Mutex
	checks  []func(url string) error // one for each acknowledged write
	longest time.Duration            // between two acknowledged writes of one kind, since awaitMore
	kinds   [len(writeKinds)]struct {
		acknowledged int
		lastError    error
	}
}

var writeKinds = [...]struct {
	name  string
	write func(t *testing.T, url, user string) (jwt, path, want string, err error)
}{{"sign-ins", signInUser}, {"links", makeLink}, {"blocks", blockCaller}}

func startWriters(t *testing.T, m *processes) *writers {
	w := &writers{mesh: m}
	var stops []func()
	var users atomic.Int64
	for i, kind := range writeKinds {
		last := time.Now()
		stops = append(stops, repeat(t, 50*time.Millisecond, func() {
			n := users.Add(1)
			jwt, path, want, err := kind.write(t, m.pick((int(n)+i)%len(m.nodes)).url, fmt.Sprint("user", n))
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.longest = max(w.longest, time.Since(last)); err != nil {
				w.kinds[i].lastError = err
				return
			}
			w.kinds[i].acknowledged++
			last, w.checks = time.Now(), append(w.checks, func(url string) error {
				var got json.RawMessage
				if _, err := request(t.Context(), "GET", url+path, jwt, "", &got); err != nil {
					return err
				} else if !strings.Contains(string(got), want) {
					return fmt.Errorf("%s of user%d lacks %s: %s", path, n, want, got)
				}
				return nil
			})
		}))
	}
	w.stop = func() {
		for _, stop := range stops {
			stop()
		}
	}
	return w
}

// awaitMore waits for 20 more acknowledged writes of each kind, and returns the longest time without one of some kind.
func (w *writers) awaitMore(t *testing.T) (longest time.Duration) {
	t.Helper()
	w.mu.Lock()
	before := w.kinds
	w.mu.Unlock()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for i, kind := range w.kinds {
			assert.GreaterOrEqual(c, kind.acknowledged-before[i].acknowledged, 20,
				"%s; the last error: %v", writeKinds[i].name, kind.lastError)
		}
	}, patience(t), 10*time.Millisecond)
	w.mu.Lock()
	defer w.mu.Unlock()
	longest, w.longest = w.longest, 0
	return longest.Round(10 * time.Millisecond)
}

func (w *writers) requireAll(t *testing.T) {
	w.stop()
	for i, check := range w.checks {
		require.NoError(t, check(w.mesh.pick(i%len(w.mesh.nodes)).url))
	}
	t.Logf("all %d acknowledged writes are there", len(w.checks))
}

func signInUser(t *testing.T, url, user string) (jwt, path, want string, err error) {
	post := func(path, jwt string, body map[string]any, into any) {
		if text, _ := json.Marshal(body); err == nil {
			_, err = request(t.Context(), "POST", url+path, jwt, string(text), into)
		}
	}
	var got struct {
		URL, Token string
		Options    json.RawMessage
	}
	post("/v1/invitations?project=default", testAdminToken, map[string]any{"name": user}, &got)
	origin, code, _ := strings.Cut(got.URL, "/#invite=")
	if post("/v1/sign-in/invitation", "", map[string]any{"code": code}, &got); err == nil {
		_, made := testpasskey.Create(origin, got.Options)
		post("/v1/sign-in/register", "", map[string]any{"code": code, "credential": made, "device": "phone"}, &got)
	}
	return got.Token, "/v1/account", `"current":true`, err
}

func makeLink(t *testing.T, url, user string) (jwt, path, want string, err error) {
	var link struct{ ID string }
	jwt = userToken(t, user)
	_, err = request(t.Context(), "POST", url+"/v1/links", jwt, "{}", &link)
	return jwt, "/v1/links", link.ID, err
}

func blockCaller(t *testing.T, url, user string) (jwt, path, want string, err error) {
	jwt = userToken(t, user)
	_, err = request(t.Context(), "PUT", url+"/v1/users/me", jwt, `{"blocked":["pest"]}`, nil)
	return jwt, "/v1/users/me", `"blocked":["pest"]`, err
}

func startProcessesWithPasskeys(t *testing.T, disk func() string) *processes {
	t.Setenv("MERIDIAN_AUTH_PASSKEYS_URL", "https://call.example.org")
	t.Setenv("MERIDIAN_LIMITS_REQUESTS_PER_ADDRESS", "100000")
	return startProcessesOn(t, disk, testneed.Meridian(t), "", "ap-south", "eu-west", "us-east")
}

// Run it with -v for the pauses.
func TestEachNodeInTurnIsLostWithItsDisk(t *testing.T) {
	m := startProcessesWithPasskeys(t, t.TempDir)
	w := startWriters(t, m)
	for left := slices.Clone(m.nodes); len(left) > 0; {
		leader := m.awaitDatabase(t)
		i := max(0, slices.Index(left, leader))
		n := left[i]
		left = slices.Delete(left, i, i+1)
		w.awaitMore(t)
		n.lose(t)
		pause := w.awaitMore(t)
		t.Logf("without %s (leader: %t), the longest pause was %s", n.id, n == leader, pause)
		require.Less(t, pause, 5*time.Second, "the longest pause without %s", n.id)
		n.start(t, n.program)
		m.awaitWhole(t)
	}
	w.requireAll(t)
}

// MERIDIAN_DATABASE_MB sets the size. Run it with -v for the times.
func TestNewVoterCatchesUpWithALargeDatabase(t *testing.T) {
	size, err := strconv.Atoi(cmp.Or(os.Getenv("MERIDIAN_DATABASE_MB"), "100"))
	require.NoError(t, err)
	first := t.TempDir()
	file := filepath.Join(first, "calls", "calls.db")
	require.NoError(t, sqldb.Offer(t.Context(), file))
	engine, err := sqldb.Open(t.Context(), sqldb.Config{File: file})
	require.NoError(t, err)
	for i := range size / 10 {
		require.NoError(t, engine.Do(context.Background(), sqldb.KindSweep, "", func(s *sqldb.Session) error {
			s.Exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100)
				INSERT INTO secrets (name, value) SELECT ? || '-' || i, hex(zeroblob(50000)) FROM n`, strconv.Itoa(i))
			return nil
		}))
	}
	require.NoError(t, engine.Close())
	m := startProcessesWithPasskeys(t, func() (dir string) {
		dir, first = cmp.Or(first, t.TempDir()), ""
		return dir
	})
	leader := m.awaitDatabase(t)
	w := startWriters(t, m)
	i := slices.Index(m.nodes, leader)
	alice := join(t, m.name(t, i), "standup", "alice", personOptions{})
	bob := join(t, m.name(t, (i+2)%3), "standup", "bob", personOptions{})
	n := m.nodes[(i+1)%3]
	n.lose(t)
	w.awaitMore(t)

	began := time.Now()
	n.start(t, n.program)
	m.awaitWhole(t)
	m.awaitDatabase(t)
	t.Logf("%d MB are copied in %s; the longest pause of writes was %s", size, time.Since(began).Round(time.Second),
		w.awaitMore(t))
	requireMedia(t, alice, bob)
	leader.lose(t) // The new voter is needed now.
	w.awaitMore(t)
	w.requireAll(t)
}
