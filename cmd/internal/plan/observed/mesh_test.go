package observed

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/usage"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const key, secret = "key", "a secret of more than thirty-two characters"

func TestMain(m *testing.M) {
	testbubble.RouteDefaultTransport()
	os.Exit(m.Run())
}

// configure returns the nodes of a mesh in virtual time. Each takes 100 participants.
func configure(t *testing.T, regions ...mesh.Region) (all []node.Config) {
	const valid = 100 * 24 * time.Hour
	ca, err := meshnet.NewCA("test", valid)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, ca.Save(dir))
	for i, region := range regions {
		c := node.DefaultConfig()
		c.ID, c.Region, c.Keys, c.Host = mesh.NodeID(fmt.Sprint(region, "-", i)), region, token.Keys{key: secret}, testbubble.NewHost(t)
		c.DataDir, c.Limits.Participants, c.HTTP.OpenStatus, c.Mesh.Profile = t.TempDir(), 100, true, "dev"
		c.Mesh.Listen, c.HTTP.Listen = netip.AddrPortFrom(c.Host.Addr(), 7000), netip.AddrPortFrom(c.Host.Addr(), 7001)
		c.Media.UDPPort, c.Media.TCPPort, c.Media.IncludeLoopback, c.Checks.Identity, c.Checks.Health = 0, 0, true, time.Hour, time.Hour
		if c.Mesh.Bootstrap = i == 0; i > 0 {
			c.Mesh.Seeds = []string{all[0].Mesh.Listen.String()}
		}
		cert, private, err := ca.Issue(c.ID, valid)
		require.NoError(t, err)
		c.Mesh.CAFile, c.Mesh.CertFile, c.Mesh.KeyFile = filepath.Join(dir, "ca.crt"), filepath.Join(c.DataDir, "crt"), filepath.Join(c.DataDir, "key")
		require.NoError(t, os.WriteFile(c.Mesh.CertFile, cert, 0o600))
		require.NoError(t, os.WriteFile(c.Mesh.KeyFile, private, 0o600))
		all = append(all, c)
	}
	return all
}

// runDay starts the nodes, and has calls on them for some samples. A call has the index of each person's node. then runs at the end.
func runDay(t *testing.T, nodes []node.Config, calls [][]int, samples int, then func()) {
	var running, clients sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	end := time.Now().Add(time.Duration(samples)*usage.Interval + time.Second)
	for _, c := range nodes {
		n, err := node.New(c, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		require.NoError(t, err)
		running.Go(func() { assert.NoError(t, n.Run(ctx)) })
	}
	time.Sleep(6 * time.Second)
	defer clients.Wait()
	stay, leave := context.WithCancel(ctx)
	defer leave()
	for i, call := range calls {
		for j, at := range call {
			l, err := load.Listen(stay, load.ListenerConfig{
				URL: nodes[at].ClientURL(), Key: key, Secret: secret, Room: fmt.Sprint("private-", end.Unix(), "-", i), Identity: fmt.Sprint("private-", j),
			})
			require.NoError(t, err)
			clients.Go(func() { assert.NoError(t, l.Stay(stay)) })
		}
	}
	time.Sleep(time.Until(end))
	then()
}

func ask(t *testing.T, n node.Config) (r usage.Report) {
	res, err := http.Get("http://" + n.HTTP.Listen.String() + "/v1/usage")
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.NotContains(t, string(text), "private")
	require.NoError(t, json.Unmarshal(text, &r))
	return r
}

func TestScenarioOfAMesh(t *testing.T) {
	testbubble.RunWithLibraries(t, func(t *testing.T) {
		nodes := configure(t, "eu-west", "eu-west", "us-east")
		calls := [][]int{{0, 0}, {0, 1}, {1, 1}, {0, 1, 2, 2}}
		runDay(t, nodes, calls, 2, func() {
			in, notes, err := Scenario(ask(t, nodes[2]), prices(t))
			require.NoError(t, err)
			require.Contains(t, notes[0], "30 seconds")
			require.Equal(t, map[int]float64{2: 0.75, 4: 0.25}, in.Sizes)
			require.InDelta(t, 0.5, in.Minutes, 0)
			require.Equal(t, map[string]float64{"eu-west": 288, "eu-west/us-east": 192}, in.Calls)
			p := plan.Make(in, plan.DefaultCalibration(), prices(t))
			require.InDeltaSlice(t, []float64{8, 2}, []float64{p.Regions[0].Load.Clients, p.Regions[1].Load.Clients}, 1e-6)

			testbubble.Switch(t).Block(nodes[1].Host.Addr(), nodes[2].Host.Addr())
			defer testbubble.Switch(t).Unblock(nodes[1].Host.Addr(), nodes[2].Host.Addr())
			time.Sleep(time.Second)
			r := ask(t, nodes[2])
			in, notes, err = Scenario(r, prices(t))
			require.NoError(t, err)
			require.Regexp(t, `history of eu-west-1 .* is missing: no answer in time`, notes[1])
			require.InDelta(t, 8, Foresee(r, in, plan.DefaultCalibration(), prices(t), 0).Regions[0].Participants, 0, "the other node knows the region's load")
		})
	})
}
