package test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/testnet"
)

// virtualNetwork is the network of one test in virtual time. Its addresses are 127.N.N.0/24, so a packet that misses the emulation stays on this machine.
type virtualNetwork struct {
	*testnet.Switch
	prefix  netip.Prefix
	hosts   atomic.Uint32
	clients *testnet.Host // the test's HTTP and WebSocket requests come from here
	http    http.RoundTripper
}

// virtualLink joins all machines. No two packets of a sender arrive at the same instant, and none at the instant of a signalling message, because of Pion:
// if a connection is closed while its peer's ABORT is being handled, it holds a mutex for 200 ms (webrtc, SCTPTransport.Stop). A goroutine that waits for
// a mutex stops the bubble's clock, so that would be for good.
var virtualLink = testnet.Link{Delay: time.Millisecond + time.Nanosecond, Rate: 10e9}

var (
	virtualNetworks sync.Map // *virtualNetwork by its *testing.T, and by its netip.Prefix
	networksMade    atomic.Uint32
)

// inVirtualTime runs a test in a synctest bubble with a network in memory, beside the other tests. Its clock stands still while anything computes, so the
// machine's speed has no effect on nodes or clients.
func inVirtualTime(t *testing.T, test func(t *testing.T)) {
	t.Parallel()
	defer forgiveLibraryGoroutines(t)
	synctest.Test(t, func(t *testing.T) {
		number := 256 + networksMade.Add(1)
		n := &virtualNetwork{Switch: testnet.NewSwitch(1), prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{127, byte(number >> 8), byte(number), 0}), 24)}
		require.NoError(t, n.SetDefault(virtualLink))
		n.clients = n.newHost()
		n.http = &http.Transport{DialContext: n.clients.DialContext, DisableKeepAlives: true}
		virtualNetworks.Store(t, n)
		virtualNetworks.Store(n.prefix, n)
		t.Cleanup(func() {
			require.NoError(t, n.Close())
			time.Sleep(2 * time.Minute) // timeouts end the goroutines that still wait
			virtualNetworks.Delete(t)
			virtualNetworks.Delete(n.prefix)
			requireNoGoroutines(t)
		})
		test(t)
	})
}

// requireNoGoroutines fails if a goroutine that this module started is left in the caller's bubble.
func requireNoGoroutines(t *testing.T) {
	synctest.Wait()
	dump := make([]byte, 16<<20)
	stacks := strings.Split(string(dump[:runtime.Stack(dump, true)]), "\n\n")
	header, _, _ := strings.Cut(stacks[0], "\n") // the caller's: "goroutine 7 [running, synctest bubble 3]:"
	bubble := header[strings.Index(header, "synctest bubble"):]
	for _, stack := range stacks[1:] {
		if strings.Contains(stack, bubble) && strings.Contains(stack, "\ncreated by github.com/meridian-sfu/meridian/") {
			t.Errorf("a goroutine outlives the mesh:\n%s", stack)
		}
	}
}

// forgiveLibraryGoroutines recovers from the panic by which synctest reports goroutines that outlive their test: the clients' libraries leave some.
// requireNoGoroutines finds those of Meridian.
func forgiveLibraryGoroutines(t *testing.T) {
	t.Helper()
	if r := recover(); r != nil {
		if err, ok := r.(error); !ok || !strings.Contains(err.Error(), "main bubble goroutine has exited but blocked goroutines remain") {
			panic(r)
		}
	}
}

// step runs a named part of a test. A bubble allows no subtests.
func step(t *testing.T, name string, part func(t *testing.T)) {
	t.Helper()
	t.Log(name)
	part(t)
}

// networkOf returns the network of a test in virtual time, or nil for a test on the real clock.
func networkOf(t *testing.T) *virtualNetwork {
	found, _ := virtualNetworks.Load(t)
	n, _ := found.(*virtualNetwork)
	return n
}

// networkAt returns the virtual network that has an address (host:port), or nil.
func networkAt(address string) *virtualNetwork {
	to, _ := netip.ParseAddrPort(address)
	found, _ := virtualNetworks.Load(netip.PrefixFrom(to.Addr(), 24).Masked())
	n, _ := found.(*virtualNetwork)
	return n
}

// newHost adds a machine.
func (n *virtualNetwork) newHost() *testnet.Host {
	addr := n.prefix.Addr().As4()
	addr[3] = byte(n.hosts.Add(1))
	return n.Host(netip.AddrFrom4(addr))
}

// routeToVirtualNetworks makes the process's default HTTP client and the SDK's WebSocket dialer reach virtual networks. The SDK takes no others.
func routeToVirtualNetworks() {
	http.DefaultTransport.(*http.Transport).RegisterProtocol("http", virtualTransport{})
	websocket.DefaultDialer.NetDialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if n := networkAt(address); n != nil {
			return n.clients.DialContext(ctx, network, address)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
}

type virtualTransport struct{}

func (virtualTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if n := networkAt(r.URL.Host); n != nil {
		return n.http.RoundTrip(r)
	}
	return nil, http.ErrSkipAltProtocol
}

// serve runs an HTTP server in the test's virtual network until the test ends.
func serve(t *testing.T, handler http.Handler) *httptest.Server {
	l, err := networkOf(t).newHost().ListenTCP(80)
	require.NoError(t, err)
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(func() { _ = server.Config.Close() }) // Server.Close would touch the connections of other tests
	return server
}

// cut blocks all packets between a node and others, in both directions.
func (n *testNode) cut(t *testing.T, others ...*testNode) {
	for _, o := range others {
		networkOf(t).Block(n.cfg.Host.Addr(), o.cfg.Host.Addr())
		networkOf(t).Block(o.cfg.Host.Addr(), n.cfg.Host.Addr())
	}
}

// mend undoes cut.
func (n *testNode) mend(t *testing.T, others ...*testNode) {
	for _, o := range others {
		networkOf(t).Unblock(n.cfg.Host.Addr(), o.cfg.Host.Addr())
		networkOf(t).Unblock(o.cfg.Host.Addr(), n.cfg.Host.Addr())
	}
}

// kill stops nodes so that no other node hears of it, as after a loss of power.
func kill(t *testing.T, nodes ...*testNode) {
	var alone [][]netip.Addr
	for _, n := range nodes {
		alone = append(alone, []netip.Addr{n.cfg.Host.Addr()})
	}
	networkOf(t).Partition(alone...)
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(n.stop)
	}
	wg.Wait()
	time.Sleep(2 * virtualLink.Delay) // the last packets are lost too
	networkOf(t).Partition()
}
