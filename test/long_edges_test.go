//go:build long

package test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// The clients of these tests are in London. Each node has the name of its region.
const (
	nearOnTheMap  = "eu-west"
	secondOnMap   = "eu-central"
	thirdOnMap    = "us-east"
	clientsSubnet = "10.9.0.0/24"
)

var wanNodes = []string{nearOnTheMap, secondOnMap, thirdOnMap}

// wanMesh is a mesh of processes in an emulated network, with the hosts "client" and "resolver" in two other subnets.
type wanMesh struct {
	*stage.Stage
	t        *testing.T
	dir      string
	programs []*stage.Program
}

// startWANMesh runs a mesh whose node nearest to the client on the map is 150 ms away, and the second 30 ms.
func startWANMesh(t *testing.T) *wanMesh {
	testneed.Namespaces(t)
	testneed.Privilege(t, wan.Available())
	s, err := stage.Up(context.Background(), wan.Topology{
		Hosts:     append(slices.Clone(wanNodes), "client", "resolver"),
		Addresses: map[string]netip.Addr{"client": netip.MustParseAddr("10.9.0.5"), "resolver": netip.MustParseAddr("10.53.0.53")},
		Default:   testnet.Link{Delay: 10 * time.Millisecond},
	}, 0)
	require.NoError(t, err)
	m := &wanMesh{Stage: s, t: t, dir: t.TempDir()}
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		for i, p := range m.programs {
			if t.Failed() {
				t.Logf("the end of %s's log:\n%s", wanNodes[i], p.Said())
			}
		}
	})
	m.setPaths(secondOnMap, nearOnTheMap)
	require.NoError(t, s.Net.SetPair("client", thirdOnMap, testnet.Link{Delay: 45 * time.Millisecond}))
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(t, err)
	m.write("ca.crt", ca.CertPEM())
	for _, id := range wanNodes {
		cert, key, err := ca.Issue(mesh.NodeID(id), time.Hour)
		require.NoError(t, err)
		m.write(id+".crt", cert)
		m.write(id+".key", key)
		m.write(id+".yaml", fmt.Appendf(nil, `
node: {id: %[1]s, region: %[1]s, drain_deadline: 1s}
data_dir: %[2]s/%[1]s
keys: {%[3]s: %[4]s}
mesh: {listen: "%[5]s:7946", profile: dev, bootstrap: %[6]t, seeds: ["%[7]s:7946"], ca: %[2]s/ca.crt, cert: %[2]s/%[1]s.crt, key: %[2]s/%[1]s.key}
http: {url: "ws://%[5]s:7880", tls: {mode: plain}}
dns: {listen: "%[5]s:53", zone: %[8]s}
geo: {networks: [{addresses: [%[9]s], latitude: 51.5, longitude: -0.1}]}
`, id, m.dir, testKey, testSecret, m.addr(id), id == wanNodes[0], m.addr(wanNodes[0]), testZone, clientsSubnet))
	}
	m.start()
	return m
}

func (m *wanMesh) addr(host string) string { return m.Net.Host(host).Addr().String() }

func (m *wanMesh) write(name string, data []byte) {
	require.NoError(m.t, os.WriteFile(filepath.Join(m.dir, name), data, 0o600))
}

func (m *wanMesh) setPaths(fast, slow string) {
	require.NoError(m.t, m.Net.SetPair("client", fast, testnet.Link{Delay: 15 * time.Millisecond}))
	require.NoError(m.t, m.Net.SetPair("client", slow, testnet.Link{Delay: 75 * time.Millisecond}))
}

func (m *wanMesh) start() {
	m.programs = nil
	for _, id := range wanNodes {
		p, err := m.Start(id, id, []string{testneed.Meridian(m.t), "serve", "--config", filepath.Join(m.dir, id+".yaml")}, func([]byte) {})
		require.NoError(m.t, err)
		m.programs = append(m.programs, p)
	}
	for i, id := range wanNodes {
		require.NoError(m.t, m.Until(m.programs[i], m.Answers(id, 7880, "/readyz")))
	}
}

func (m *wanMesh) stop() {
	for _, p := range m.programs {
		require.NoError(m.t, p.Signal(syscall.SIGTERM))
	}
	for _, p := range m.programs {
		<-p.Done()
	}
}

// run runs a program on a host, and returns its output.
func (m *wanMesh) run(t *testing.T, host string, env []string, name string, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), testneed.Patience)
	defer cancel()
	cmd := m.Net.Host(host).Command(ctx, name, args...)
	var problems strings.Builder
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), &problems
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &problems)
	return string(out)
}

// These variables make the test program a client, which resolves names at the first address and joins at the URL.
const (
	clientDNS = "MERIDIAN_TEST_CLIENT_DNS"
	clientURL = "MERIDIAN_TEST_CLIENT_URL"
)

// call makes a short call with the Go SDK from the client's host, and returns the region that it was in.
func (m *wanMesh) call(nameServer, host string) string {
	out := m.run(m.t, "client", []string{clientDNS + "=" + m.addr(nameServer), clientURL + "=ws://" + host + ":7880"},
		os.Args[0], "-test.run=^TestUnmodifiedClientsFindTheFastEdge$")
	region, _, _ := strings.Cut(out, "\n")
	return region
}

func callAsClient(t *testing.T) {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, os.Getenv(clientDNS)+":53")
	}}
	room, err := connectSDK(t, os.Getenv(clientURL), mintFor(t, mesh.NewID("room-"), token.Claims{Identity: "alice"}), lksdk.NewRoomCallback())
	require.NoError(t, err)
	time.Sleep(300 * time.Millisecond) // This is the call.
	fmt.Println(room.ServerInfo().GetRegion())
	room.Disconnect()
}

// digNames reports whether all name servers give a resolver the address of a node first, when it asks for the clients' subnet.
func (m *wanMesh) digNames(node string) bool {
	return !slices.ContainsFunc(wanNodes, func(server string) bool {
		return !strings.HasPrefix(m.run(m.t, "resolver", nil, "dig", "+short", "+subnet="+clientsSubnet, "@"+m.addr(server), testZone), m.addr(node)+"\n")
	})
}

// callUntilAt makes calls by the mesh's name until five in a row are at a node, and dig names that.
func (m *wanMesh) callUntilAt(node string) {
	const inARow, most = 5, 50
	var regions []string
	for streak := 0; streak < inARow || !m.digNames(node); streak++ {
		require.Less(m.t, len(regions), most, "the calls were at %v", regions)
		if regions = append(regions, m.call(wanNodes[len(regions)%len(wanNodes)], testZone)); regions[len(regions)-1] != node {
			streak = -1
		}
	}
	m.t.Logf("%d calls were at %v", len(regions), regions)
}

// Clients with the Go SDK know only the mesh's name, and measure nothing.
func TestUnmodifiedClientsFindTheFastEdge(t *testing.T) {
	if os.Getenv(clientURL) != "" {
		callAsClient(t)
		return
	}
	testneed.Programs(t, "dig")
	m := startWANMesh(t)
	digNames := func(node, when string) {
		for end := time.Now().Add(testneed.Patience); !m.digNames(node); time.Sleep(100 * time.Millisecond) { // The nodes have to meet first.
			require.True(t, time.Now().Before(end), "dig does not name %s %s", node, when)
		}
	}
	digNames(nearOnTheMap, "before any call")
	m.callUntilAt(secondOnMap)

	m.stop()
	m.start()
	digNames(secondOnMap, "after a restart")

	m.setPaths(nearOnTheMap, secondOnMap)
	m.callUntilAt(nearOnTheMap)
}

// Chromium calls at the slow node, with the SDK alone and with the client helper. web/e2e/moved.mjs describes the calls.
func TestBrowsersMoveToTheFastEdge(t *testing.T) {
	testneed.Programs(t, "node", "chromium", "dig")
	if _, err := os.Stat("../web/node_modules"); err != nil {
		t.Skip("needs the page's packages: npm --prefix web ci")
	}
	m := startWANMesh(t)
	for calls := 0; calls < 3 || !m.digNames(secondOnMap); calls++ {
		require.Less(t, calls, 50, "the mesh does not learn")
		m.call(nearOnTheMap, m.addr(secondOnMap))
		m.call(nearOnTheMap, m.addr(nearOnTheMap))
	}
	calls := func(t *testing.T, room, want string) {
		args := []string{"../web/e2e/moved.mjs", "ws://" + m.addr(nearOnTheMap) + ":7880"}
		for _, name := range []mesh.Identity{"stays", "plain", "helper"} {
			args = append(args, mintFor(t, room, token.Claims{Identity: name}))
		}
		var people []struct {
			Name, Region string
			Resumes      int
			Rejoined     bool
			GapMs        float64
		}
		require.NoError(t, json.Unmarshal([]byte(m.run(t, "client", []string{"WANTED=" + want}, "node", args...)), &people))
		t.Logf("%+v", people)
		require.Len(t, people, 3)
		require.Zero(t, people[0].Resumes, "a client that has chosen its region is not asked")
		for _, p := range people[1:] {
			require.Equal(t, want, p.Region, p.Name)
			require.Positive(t, p.Resumes, p.Name)
			require.False(t, p.Rejoined, p.Name)
		}
	}
	t.Run("reachable", func(t *testing.T) { calls(t, "first", secondOnMap) })
	require.NoError(t, m.Net.Block("client", secondOnMap))
	t.Run("unreachable", func(t *testing.T) { calls(t, "second", nearOnTheMap) })
}
