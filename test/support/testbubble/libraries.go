package testbubble

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
)

// RunWithLibraries is Run for a test whose libraries leave goroutines behind. It fails only for those that this module has started.
func RunWithLibraries(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	defer func() {
		const leftBehind = "main bubble goroutine has exited but blocked goroutines remain" // the panic of synctest.Test
		if r := recover(); r != nil {
			if err, ok := r.(error); !ok || !strings.Contains(err.Error(), leftBehind) {
				panic(r)
			}
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { requireNoGoroutines(t) })
		addNetwork(t)
		test(t)
	})
}

// requireNoGoroutines fails if a goroutine that this module started is left in the caller's bubble.
func requireNoGoroutines(t *testing.T) {
	synctest.Wait()
	dump := make([]byte, 16<<20)
	stacks := strings.Split(string(dump[:runtime.Stack(dump, true)]), "\n\n")
	header, _, _ := strings.Cut(stacks[0], "\n") // the caller's: "goroutine 7 [running, synctest bubble 3]:"
	_, number, _ := strings.Cut(header, "synctest bubble")
	bubble := "synctest bubble" + number
	for _, stack := range stacks[1:] {
		if strings.Contains(stack, bubble) && strings.Contains(stack, "\ncreated by github.com/meridian-sfu/meridian/") {
			t.Errorf("a goroutine outlives the test:\n%s", stack)
		}
	}
}

// RouteDefaultTransport makes http.DefaultTransport reach the networks of all running tests, for libraries that take no other. Call it once, in TestMain.
func RouteDefaultTransport() {
	transport := http.DefaultTransport.(*http.Transport)
	transport.RegisterProtocol("http", router{})
	transport.DisableKeepAlives = true // httptest.Server.Close closes this transport's idle connections, also those of other tests
}

type router struct{}

// RoundTrip implements http.RoundTripper.
func (router) RoundTrip(r *http.Request) (*http.Response, error) {
	if n := networkAt(r.URL.Host); n != nil {
		return n.client.Transport.RoundTrip(r)
	}
	return nil, http.ErrSkipAltProtocol
}

// Dial connects to an address in the network of any running test, or else in the real one. It is for libraries that have one dialer for the whole process.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if n := networkAt(address); n != nil {
		return n.clients.DialContext(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// networkAt returns the network that has an address (host:port), or nil.
func networkAt(address string) *network {
	to, _ := netip.ParseAddrPort(address)
	found, _ := networks.Load(netip.PrefixFrom(to.Addr(), subnetBits).Masked())
	n, _ := found.(*network)
	return n
}
