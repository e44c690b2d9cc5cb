package webhook

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// signedBy notes the body of each request with the project whose key has signed it.
type signedBy struct {
	keys token.Keys
	mu   sync.Mutex
	down bool
	got  []string
}

func (s *signedBy) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	claims, err := token.Verify(s.keys, r.Header.Get("Authorization"), time.Now())
	if err != nil || s.down {
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody}, nil
	}
	body, err := io.ReadAll(r.Body)
	s.got = append(s.got, claims.Project.String()+" "+r.URL.Path+" "+string(body))
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

func (s *signedBy) take(down bool) (got []string) {
	time.Sleep(time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	got, s.got, s.down = s.got, nil, down
	return got
}

// run starts the webhooks of a mesh of one node, and returns what stops them.
func (s *signedBy) run(t *testing.T, cfg Config, projects *project.Table) (w *Webhooks, stop func()) {
	t.Helper()
	peer := clustertest.New(t).Add("a")
	w, err := New(cfg, Deps{
		Cluster: peer.Cluster, Joined: func() bool { return true }, Transport: s, Projects: projects,
		Signer: func(key string) (string, string) { return key, s.keys[key] },
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	peer.Start()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = w.Run(ctx) })
	t.Cleanup(wg.Wait)
	return w, func() {
		cancel()
		wg.Wait()
	}
}

func TestEventsWaitWhileTheNodeDoesNotKnowTheirProject(t *testing.T) {
	for name, known := range map[string][]*project.Project{
		"another seal key":        {{ID: "shop", State: project.Active, Closed: true}},
		"no copy of the projects": nil,
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				key, keySecret := token.NewKey("shop")
				shop := &project.Project{ID: "shop", State: project.Active, Keys: []project.Key{{ID: key, Secret: keySecret}}}
				shop.Settings.Webhooks = []project.Webhook{{URL: hookURL}, {URL: "http://10.0.0.7/former"}}
				app := &signedBy{keys: token.Keys{key: keySecret}, down: true}
				cfg := DefaultConfig()
				cfg.Dir = t.TempDir()
				projects := project.NewTable(shop)
				w, stop := app.run(t, cfg, projects)
				w.Add(Event{ID: "1", Room: shop.ID.Room("standup"), Body: []byte(`"first"`)})
				projects.Store(project.NewSet(known...))
				require.Empty(t, app.take(false))
				stop()

				projects = project.NewTable(known...)
				w, _ = app.run(t, cfg, projects)
				require.Empty(t, app.take(false))
				require.Contains(t, w.Status()[0].Problem, "no API key of project shop")

				shop = shop.Clone()
				shop.Settings.Webhooks = shop.Settings.Webhooks[:1]
				projects.Store(project.NewSet(shop))
				require.Equal(t, []string{`shop /hooks "first"`}, app.take(false))
				require.Len(t, w.Status(), 1)
			})
		})
	}
}

func TestEachProjectHasItsOwnReceivers(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		key, keySecret := token.NewKey("shop")
		shop := &project.Project{ID: "shop", State: project.Active, Keys: []project.Key{{ID: key, Secret: keySecret}}}
		shop.Settings.Webhooks = []project.Webhook{{URL: hookURL}, {URL: "http://10.0.0.7/shop"}}
		projects := project.NewTable(shop, &project.Project{ID: "quiet", State: project.Active})
		app := &signedBy{keys: token.Keys{"app": secret, key: keySecret}}
		cfg := DefaultConfig()
		cfg.Dir, cfg.Receivers = t.TempDir(), []Receiver{{hookURL, "app"}}
		w, _ := app.run(t, cfg, projects)
		add := func(id string) {
			for _, p := range []mesh.Project{mesh.DefaultProject, "shop", "quiet", "unknown"} {
				w.Add(Event{ID: id, Room: p.Room("standup"), Body: []byte(`"ada of ` + p.String() + `"`)})
			}
		}

		add("1")
		require.ElementsMatch(t, []string{`default /hooks "ada of default"`, `shop /hooks "ada of shop"`, `shop /shop "ada of shop"`}, app.take(true))
		require.False(t, w.Wanted("quiet"))

		require.NoError(t, w.CheckRequestedBy("shop", Receiver{"http://10.0.0.7/other", key}))
		require.ErrorIs(t, w.CheckRequestedBy(mesh.DefaultProject, Receiver{"http://10.0.0.7/other", "app"}),
			errPrivate, "only shop has that server")
		require.ErrorContains(t, w.CheckRequestedBy(mesh.DefaultProject, Receiver{hookURL, key}), "there is no API key")
		require.ErrorContains(t, w.CheckRequestedBy("shop", Receiver{hookURL, "app"}), "there is no API key")

		add("2")
		app.take(true)
		waiting, err := w.EraseIn(t.Context(), "shop", "ada")
		require.NoError(t, err)
		require.Equal(t, 2, waiting)
		require.Equal(t, 2*3, testutil.CollectAndCount(queueCollector{w}), "a host that two projects have is a series of each")

		projects.Store(project.NewSet(&project.Project{ID: "shop", State: project.Deleting}))
		w.AddFor(Receiver{URL: hookURL}, 0, Event{ID: "3", Room: mesh.Project("shop").Room("EG_1"), Body: []byte(`"late for shop"`)})
		_, err = w.EraseIn(t.Context(), "shop", "")
		require.NoError(t, err)
		text, err := os.ReadFile(filepath.Join(cfg.Dir, journalName))
		require.NoError(t, err)
		require.NotContains(t, string(text), "shop")
		app.take(false)
		require.Equal(t, []string{`default /hooks "ada of default"`}, app.take(false))
	})
}
