package publicaddr

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/stun/v4"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testlog"
)

const first, second, foreign = "203.0.113.1", "203.0.113.2", "198.51.100.99"

func ip(s string) netip.Addr { return netip.MustParseAddr(s) }

// world has the witnesses of a node. Its fields are changed by set.
type world struct {
	t   *testing.T
	log testlog.Log

	mu      sync.Mutex
	truth   string
	hairpin bool
	nodes   map[mesh.NodeID]string // what each reports; "" is the truth. A liar also fakes the tests that it is asked for.
	tests   map[netip.Addr]int
	history []netip.Addr // the first address after each change
}

func newWorld(t *testing.T) *world { return &world{t: t, truth: first, tests: map[netip.Addr]int{}} }

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) tested() (tests map[netip.Addr]int) {
	w.set(func() { tests = maps.Clone(w.tests) })
	return tests
}

func (w *world) requireHistory(want ...string) {
	w.t.Helper()
	var got []string
	w.set(func() {
		for _, a := range w.history {
			got = append(got, a.String())
		}
	})
	require.Equal(w.t, want, got)
}

// server runs a STUN server that answers its request number i with some packets.
func (w *world) server(addr string, answer func(i int, id transaction) [][]byte) string {
	c, err := testbubble.Switch(w.t).Host(ip(addr)).ListenUDP(3478)
	require.NoError(w.t, err)
	go func() {
		packet := make([]byte, 1500)
		for i := 0; ; i++ {
			n, from, err := c.ReadFrom(packet)
			request := stun.Message{Raw: packet[:n]}
			if err != nil || request.Decode() != nil {
				return
			}
			for _, b := range answer(i, request.TransactionID) {
				_, _ = c.WriteTo(b, from)
			}
		}
	}()
	return net.JoinHostPort(addr, "3478")
}

func (w *world) honest(addr string) string {
	return w.server(addr, func(_ int, id transaction) (packets [][]byte) {
		w.set(func() { packets = [][]byte{response(id, w.truth)} })
		return packets
	})
}

// says answers with some addresses in turn.
func says(addrs ...string) func(int, transaction) [][]byte {
	return func(i int, id transaction) [][]byte { return [][]byte{response(id, addrs[i%len(addrs)])} }
}

func (w *world) askNodes(context.Context) (reports []Report, only bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(w.nodes)) {
		seen := w.nodes[id]
		if seen == "" {
			seen = w.truth
		}
		reports = append(reports, Report{Node: id, Addr: ip(seen)})
	}
	return reports, len(w.nodes) == 1
}

func (w *world) test(ctx context.Context, addr netip.Addr, by Senders) (arrived bool) {
	w.set(func() {
		w.tests[addr]++
		arrived = w.hairpin && addr == ip(w.truth)
		for id, lie := range w.nodes {
			arrived = arrived || by.Others && !slices.Contains(by.Except, id) && (addr == ip(w.truth) || lie == addr.String())
		}
	})
	if !arrived {
		wait.For(ctx, 2*time.Second)
	}
	return arrived
}

func (w *world) finder(cfg Config) (f *Finder) {
	f, err := New(cfg, Deps{
		Dial: testbubble.NewHost(w.t).DialContext, Nodes: w.askNodes, Test: w.test,
		Changed: func() { w.set(func() { w.history = append(w.history, f.IPs()[0]) }) },
	}, w.log.Logger(), prometheus.NewRegistry())
	require.NoError(w.t, err)
	return f
}

// run runs a Finder until the test ends.
func (w *world) run(cfg Config) *Finder {
	f := w.finder(cfg)
	_ = f.First(w.t.Context())
	go func() { _ = f.Run(w.t.Context()) }()
	return f
}

func TestFollowsAChange(t *testing.T) {
	for name, arrange := range map[string]func(*world) Config{
		"one server and a hairpin": func(w *world) Config {
			w.hairpin = true
			return Config{Servers: []string{w.honest("192.0.2.1")}}
		},
		"two servers": func(w *world) Config { return Config{Servers: []string{w.honest("192.0.2.1"), w.honest("192.0.2.2")}} },
		"one server and a node of the same network": func(w *world) Config {
			w.nodes = map[mesh.NodeID]string{"a": "10.0.0.5"}
			return Config{Servers: []string{w.honest("192.0.2.1")}, OnlySTUN: true}
		},
		"two nodes":           func(w *world) Config { w.nodes = map[mesh.NodeID]string{"a": "", "b": ""}; return Config{} },
		"the only other node": func(w *world) Config { w.nodes = map[mesh.NodeID]string{"a": ""}; return Config{} },
		"a node, and one that insists on the former address": func(w *world) Config {
			w.nodes, w.hairpin = map[mesh.NodeID]string{"a": "", "b": first}, true
			return Config{}
		},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				w := newWorld(t)
				f := w.run(arrange(w))
				w.requireHistory(first)
				require.Empty(t, f.Problem())
				time.Sleep(time.Minute)
				w.set(func() { w.truth = second })
				time.Sleep(20 * time.Second)
				w.requireHistory(first, second)
				require.Equal(t, 1, w.log.Count("the public address has changed", "addr="+second, "former="+first))
			})
		})
	}
}

// A server that lies gives a node no address, and does not take that of one that has it. The problem names the server and the way out.
func TestLyingServerChangesNothing(t *testing.T) {
	lies := map[string]func(int, transaction) [][]byte{
		"private": says("192.168.1.7"), "provider's NAT": says("100.64.0.7"), "loopback": says("127.0.0.1"), "multicast": says("224.0.0.1"),
		"zeros": says("0.0.0.0"), "broadcast": says("255.255.255.255"), "other family": says("2001:db8::7"),
		"foreign": says(foreign), "flapping": says(foreign, "198.51.100.98"),
		"ever new":          func(i int, id transaction) [][]byte { return [][]byte{response(id, fmt.Sprint("198.51.100.", i%250))} },
		"wrong transaction": func(int, transaction) [][]byte { return [][]byte{response(transaction{}, foreign)} },
		"garbage":           func(int, transaction) [][]byte { return [][]byte{[]byte("HTTP/1.1 400 Bad Request"), {}} },
	}
	for name, lie := range lies {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				w := newWorld(t)
				w.hairpin = true
				liar, honest := w.server("192.0.2.66", lie), w.honest("192.0.2.1")
				for _, servers := range [][]string{{liar}, {liar, liar}, {liar, honest}} {
					f := w.finder(Config{Servers: servers})
					ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
					_ = f.First(ctx)
					require.NoError(t, f.Run(ctx))
					stop()
					require.Contains(t, f.Problem(), "STUN server "+liar)
					require.Contains(t, f.Problem(), "remove that server from media.stun_servers")
				}
				w.requireHistory(first)
				require.Equal(t, 3, w.log.Count("is refused", liar), "once for each run")
			})
		})
	}
}

// With OnlySTUN the first address is not tested, but it must be possible, repeated and not contradicted. A later one is tested.
func TestOnlySTUN(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		liar := w.server("192.0.2.66", says(foreign))
		for _, servers := range [][]string{
			{w.server("192.0.2.2", says("10.9.0.2"))}, {w.server("192.0.2.3", says(foreign, second))}, {liar, w.honest("192.0.2.1")},
		} {
			require.ErrorContains(t, w.finder(Config{Servers: servers, OnlySTUN: true}).First(t.Context()), "STUN server "+servers[0])
		}
		w.set(func() { w.nodes = map[mesh.NodeID]string{"a": "", "b": ""} })
		require.ErrorContains(t, w.finder(Config{Servers: []string{liar}, OnlySTUN: true}).First(t.Context()), "STUN server "+liar)
		w.set(func() { w.nodes = nil })
		w.requireHistory()

		f := w.run(Config{OnlySTUN: true, Servers: []string{w.server("10.0.0.100", func(i int, id transaction) [][]byte {
			return [][]byte{response(id, []string{"10.9.0.2", "10.9.0.2", foreign}[min(i, 2)])}
		})}})
		time.Sleep(time.Minute)
		w.requireHistory("10.9.0.2")
		require.Contains(t, f.Problem(), "STUN server 10.0.0.100:3478 reports the address "+foreign+", which is not used")
	})
}

func TestLyingNodeMovesNobody(t *testing.T) {
	for name, other := range map[string]string{"beside an honest node": "", "beside a node that sees a private address": "10.0.0.5"} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				w := newWorld(t)
				w.nodes = map[mesh.NodeID]string{"a": "", "b": ""}
				f := w.run(Config{})
				w.set(func() { w.nodes = map[mesh.NodeID]string{"a": foreign, "b": other} })
				time.Sleep(10 * time.Minute)
				w.requireHistory(first)
				require.Contains(t, f.Problem(), "node a reports the address "+foreign)
				require.LessOrEqual(t, w.tested()[ip(foreign)], 14, "tests of a third party's address, which become rare")

				w.set(func() { w.nodes = map[mesh.NodeID]string{"a": "", "b": ""} })
				time.Sleep(refusalLifetime + 2*interval)
				require.Empty(t, f.Problem())
			})
		})
	}
}

// Packets may leave by another address than the one at which they arrive.
func TestAddressThatWorksIsKept(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		w.nodes, w.hairpin = map[mesh.NodeID]string{"a": "", "b": ""}, true
		liars := []string{w.server("192.0.2.66", says(foreign)), w.server("192.0.2.67", says(foreign))}
		w.run(Config{Servers: liars})
		w.set(func() { w.nodes = nil })
		time.Sleep(time.Minute)
		w.requireHistory(first)
	})
}

func TestFamiliesAreJudgedApart(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		w.nodes = map[mesh.NodeID]string{"a": "", "b": ""}
		var gone bool
		six := func(i int, id transaction) (packets [][]byte) {
			w.set(func() {
				if !gone {
					packets = says("2001:db8::7")(i, id)
				}
			})
			return packets
		}
		f := w.run(Config{Servers: []string{w.server("2001:db8::1", six), w.server("2001:db8::2", six)}})
		require.Equal(t, []netip.Addr{ip(first), ip("2001:db8::7")}, f.IPs())
		require.Empty(t, f.Problem())
		w.set(func() { gone = true })
		time.Sleep(ipv6Lifetime + time.Minute)
		require.Equal(t, []netip.Addr{ip(first)}, f.IPs())
	})
}

func TestAddressIsKeptForTheNextStart(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		cfg := Config{File: filepath.Join(t.TempDir(), "public-address")}
		require.NoError(t, os.WriteFile(cfg.File, []byte("10.0.0.1\n\x00garbage"), 0o600))
		require.ErrorContains(t, w.finder(cfg).First(t.Context()), "no other node sees this one at a public address. Name STUN servers")
		w.nodes = map[mesh.NodeID]string{"a": "", "b": ""}
		require.NoError(t, w.finder(cfg).First(t.Context()))

		w.nodes = nil
		f := w.run(cfg)
		require.Equal(t, []netip.Addr{ip(first)}, f.IPs())
		require.Contains(t, f.Addresses()[0].Source, "not confirmed")
		time.Sleep(unconfirmedFor + 2*interval)
		require.Contains(t, f.Problem(), "may be outdated")
		w.set(func() { w.nodes = map[mesh.NodeID]string{"a": ""} })
		time.Sleep(2 * interval)
		require.Contains(t, f.Addresses()[0].Source, "node a")
		require.Empty(t, f.Problem())
	})
}
