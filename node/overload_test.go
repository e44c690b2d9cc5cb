package node

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// emulatedConfig returns the configuration of a mesh of one node, in a bubble.
func emulatedConfig(t *testing.T) Config {
	c := DefaultConfig()
	c.ID, c.Region, c.DataDir, c.DrainDeadline, c.Host = "slow", "us-east", t.TempDir(), 0, testbubble.NewHost(t)
	c.Keys, c.HTTP.OpenStatus, c.Mesh.Bootstrap, c.Checks.Health = token.Keys{"key": strings.Repeat("secret", 6)}, true, true, time.Hour
	c.Mesh.Listen, c.HTTP.Listen = netip.AddrPortFrom(c.Host.Addr(), 7000), netip.AddrPortFrom(c.Host.Addr(), 7001)
	c.Mesh.CAFile, c.Mesh.CertFile, c.Mesh.KeyFile = filepath.Join(c.DataDir, "ca.crt"), filepath.Join(c.DataDir, "node.crt"), filepath.Join(c.DataDir, "node.key")
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(t, err)
	require.NoError(t, ca.Save(c.DataDir))
	cert, key, err := ca.Issue(c.ID, time.Hour)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(c.Mesh.CertFile, cert, 0o600))
	require.NoError(t, os.WriteFile(c.Mesh.KeyFile, key, 0o600))
	return c
}

// runSlowNode runs a node that has time for 50 requests a second.
func runSlowNode(t *testing.T) *assembly {
	a, err := assemble(emulatedConfig(t), slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	n := a.node()
	probe := slices.IndexFunc(n.components, func(c component) bool { return c.name == "overload" })
	n.components[probe].run = func(ctx context.Context) error {
		a.entry.gate.Run(ctx, func() { time.Sleep(20 * time.Millisecond) })
		return nil
	}
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, n.Run(t.Context())) })
	t.Cleanup(running.Wait)
	require.Eventually(t, func() bool { return len(n.NotReady()) == 0 }, time.Minute, 100*time.Millisecond)
	return a
}

func TestOverloadedNodeShedsOnlyNewWork(t *testing.T) {
	const call, rooms = "/v1/calls/0190b7a0-0000-7000-8000-000000000000", "POST /twirp/livekit.RoomService/"
	user := token.Claims{Identity: "alice"}
	guest := token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: "r"}}
	answered := token.Claims{Identity: "alice", User: "alice", Grant: guest.Grant}
	backend := token.Claims{Grant: token.Grant{RoomCreate: true, RoomAdmin: true, Room: "r"}}
	testbubble.RunWithLibraries(t, func(t *testing.T) {
		n, client := runSlowNode(t), testbubble.Client(t)
		var wg sync.WaitGroup
		for range 200 {
			wg.Go(func() { assert.NoError(t, n.entry.gate.Continue(t.Context(), mesh.DefaultProject)) })
		}
		time.Sleep(time.Millisecond)
		for _, c := range []struct {
			request string
			claims  token.Claims
			status  int
			body    string // of a request that is shed
		}{
			{"WS /rtc?protocol=16", guest, 503, `^this node is overloaded`},
			{"GET /rtc/validate", guest, 503, `^this node is overloaded`},
			{"POST /whip/v1", guest, 503, `"error":"this node is overloaded`},
			{"POST /v1/edge", guest, 503, `"error":"this node is overloaded`},
			{rooms + "CreateRoom", backend, 503, `"code":"unavailable","msg":"this node is overloaded`},
			{"POST /v1/calls", user, 429, `"code":"too_many","error":"this node is overloaded`},
			{"POST " + call + "/invite", user, 429, `overloaded`},
			{"WS /v1/inbox?device=d", user, 429, `overloaded`},
			{"GET /v1/app", user, 429, `overloaded`},

			{"GET /rtc/validate?reconnect=1&sid=PA_1", guest, 200, ""},
			{"GET /rtc/validate", answered, 200, ""},
			{"POST " + call + "/accept", user, 404, ""},
			{"POST " + call + "/leave", user, 404, ""},
			{"PUT /v1/users/me", user, 200, ""},
			{rooms + "RemoveParticipant", backend, 404, ""},
			{"GET /v1/edges", guest, 200, ""},
			{"GET /v1/status", user, 200, ""},
			{"GET /readyz", user, 200, ""},
		} {
			method, path, _ := strings.Cut(c.request, " ")
			body := ""
			if strings.HasPrefix(c.request, rooms) {
				body = `{"room":"r","identity":"bob"}`
			}
			r, err := http.NewRequest(method, "http://"+n.cfg.HTTP.Listen.String()+path, strings.NewReader(body))
			require.NoError(t, err)
			raw, err := token.Mint("key", n.cfg.Keys["key"], c.claims, time.Hour, time.Now())
			require.NoError(t, err)
			if r.Header = (http.Header{"Authorization": {"Bearer " + raw}, "Content-Type": {"application/json"}}); method == "WS" {
				r.Method, r.Header["Upgrade"] = http.MethodGet, []string{"websocket"}
			}
			wg.Go(func() {
				began := time.Now()
				res, err := client.Do(r)
				if !assert.NoError(t, err, c.request) {
					return
				}
				defer res.Body.Close()
				text, _ := io.ReadAll(res.Body)
				if assert.Equal(t, c.status, res.StatusCode, "%s: %s", c.request, text) && c.body != "" {
					assert.Regexp(t, c.body, string(text), c.request)
					assert.NotEmpty(t, res.Header.Get("Retry-After"), c.request)
					assert.Less(t, time.Since(began), time.Second, c.request)
				}
			})
		}
		wg.Wait()
	})
}
