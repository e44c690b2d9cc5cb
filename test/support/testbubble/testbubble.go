// Package testbubble runs a test in virtual time on a network in memory, so that the machine's speed has no effect on it.
//
//	testbubble.Run(t, func(t *testing.T) {
//		server := testbubble.Serve(t, handler)
//		res, err := testbubble.Client(t).Get(server.URL)
//	})
//
// The test runs in a bubble of testing/synctest, whose clock stands still while anything computes. A bubble allows neither subtests
// nor t.Parallel: call Run inside them.
package testbubble

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// subnetBits is the length of a network's prefix. Each running test has its own part of 127.0.0.0/8, never the first.
const subnetBits = 20

// network is the network of one test.
type network struct {
	*testnet.Switch
	subnet  netip.Prefix
	hosts   atomic.Uint32
	clients *testnet.Host
	client  *http.Client
}

var (
	networks sync.Map // *network by testing.TB, and by its subnet
	subnets  atomic.Uint32
)

// Run runs a test in a bubble with a network of its own. It fails if a goroutine outlives the test.
func Run(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		addNetwork(t)
		test(t)
	})
}

// addNetwork gives a test its network.
func addNetwork(t *testing.T) {
	n := &network{Switch: testnet.NewSwitch(1)}
	for taken := true; taken; {
		number := 1 + subnets.Add(1)%4095
		n.subnet = netip.PrefixFrom(netip.AddrFrom4([4]byte{127, byte(number >> 4), byte(number << 4), 0}), subnetBits)
		_, taken = networks.LoadOrStore(n.subnet, n)
	}
	networks.Store(t, n)
	n.clients = NewHost(t)
	n.client = &http.Client{Transport: &http.Transport{DialContext: n.clients.DialContext, DisableKeepAlives: true}}
	t.Cleanup(func() {
		_ = n.Close()
		time.Sleep(2 * time.Minute) // timeouts end the goroutines that still wait
		networks.Delete(t)
		networks.Delete(n.subnet)
	})
}

// CopyDir returns a temporary copy of a directory, made when the bubble's other goroutines are idle.
func CopyDir(t testing.TB, dir string) string {
	t.Helper()
	synctest.Wait()
	to := t.TempDir()
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

// Inside reports whether t is that of a function that Run has called.
func Inside(t testing.TB) bool {
	_, ok := networks.Load(t)
	return ok
}

func networkOf(t testing.TB) *network {
	t.Helper()
	n, ok := networks.Load(t)
	if !ok {
		t.Fatal("testbubble: this test was not started by Run")
	}
	return n.(*network)
}

// Switch returns the test's network, on which links can be shaped and cut.
func Switch(t testing.TB) *testnet.Switch {
	t.Helper()
	return networkOf(t).Switch
}

// NewHost adds a machine to the test's network. Its address is one of loopback, so a packet that misses the emulation stays on this machine.
func NewHost(t testing.TB) *testnet.Host {
	t.Helper()
	n := networkOf(t)
	number, first := n.hosts.Add(1), n.subnet.Addr().As4()
	return n.Host(netip.AddrFrom4([4]byte{127, first[1], first[2] + byte(number>>8), byte(number)}))
}

// Client returns an HTTP client on the test's network.
func Client(t testing.TB) *http.Client {
	t.Helper()
	return networkOf(t).client
}

// Serve runs an HTTP server on a new machine of the test's network, until it is closed or the test ends.
func Serve(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	server := UnstartedServer(t, handler)
	server.Start()
	return server
}

// UnstartedServer is Serve without the start, for a server that needs settings or TLS.
func UnstartedServer(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	l, err := NewHost(t).ListenTCP(8080)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}} // #nosec G112 -- only the test connects
	t.Cleanup(server.Close)
	return server
}
