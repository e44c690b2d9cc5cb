package wan

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// up creates a network. Without namespaces it skips the test.
func up(t testing.TB, topology Topology) *Net {
	t.Helper()
	testneed.Namespaces(t)
	testneed.Privilege(t, Available())
	n, err := Up(topology)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	return n
}

func sockets(t testing.TB, n *Net, names ...string) (conns []*net.UDPConn) {
	t.Helper()
	for _, name := range names {
		c, err := n.Host(name).ListenUDP(7000)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		_ = c.SetReadBuffer(4 << 20)
		conns = append(conns, c)
	}
	return conns
}

func TestTopologyValidate(t *testing.T) {
	bad := Topology{
		Hosts: []string{"a", "a", "no spaces", strings.Repeat("x", 33)},
		Links: []Pair{{A: "a", B: "b"}, Both("a", "a", testnet.Link{Loss: 2}), {A: "no spaces", B: "a"}, {A: "a", B: "no spaces"}},
		Tick:  time.Second, MTU: 9000, Default: testnet.Link{Delay: -1},
	}
	err := bad.Validate()
	for _, part := range []string{
		`host "a": named twice`, `host "no spaces"`, "xxx", `link "a"–"b"`, `link "a"–"a"`, "loss 2",
		`link "a"–"no spaces": named twice`, "tick 1s", "MTU 9000", "delay -1ns",
	} {
		require.ErrorContains(t, err, part)
	}
	require.ErrorContains(t, Topology{}.Validate(), "0 hosts")
	_, err = Up(bad)
	require.Error(t, err)
	require.NoError(t, Topology{Hosts: []string{"a", "b"}, Links: []Pair{Both("a", "b", testnet.Link{})}}.Validate())
}

func TestDestination(t *testing.T) {
	b := make([]byte, 28)
	b[0] = 0x45
	a := defaultAddr(249)
	copy(b[16:], a[:])
	addr, ok := destination(b)
	require.True(t, ok)
	require.Equal(t, a, addr)
	for name, bad := range map[string][]byte{"empty": nil, "short": b[:19], "IPv6": append([]byte{0x60}, b[1:]...), "foreign": make([]byte, 20)} {
		_, ok := destination(bad)
		require.False(t, ok, name)
	}
}

// Hosts may have any public address, and answer from it.
func TestAddresses(t *testing.T) {
	at := netip.MustParseAddr
	err := Topology{Hosts: []string{"a", "b", "c"}, Addresses: map[string]netip.Addr{"a": at("::1"), "b": at("10.77.0.3"), "d": at("1.2.3.4")}}.Validate()
	for _, want := range []string{`"a": ::1`, `hosts "b" and "c"`, `address of "d"`} {
		require.ErrorContains(t, err, want)
	}
	n := up(t, Topology{Hosts: []string{"eu", "us", "client"}, Addresses: map[string]netip.Addr{"eu": at("198.51.100.2"), "us": at("203.0.113.9")}})
	conns := sockets(t, n, "eu", "us", "client")
	b := make([]byte, 16)
	for i, to := range []string{"us", "client", "eu"} {
		_, err := conns[i].WriteToUDPAddrPort([]byte("hello"), netip.AddrPortFrom(n.Host(to).Addr(), 7000))
		require.NoError(t, err)
		next := conns[(i+1)%3]
		require.NoError(t, next.SetReadDeadline(time.Now().Add(testneed.Patience)))
		_, from, err := next.ReadFromUDPAddrPort(b)
		require.NoError(t, err)
		require.Equal(t, n.Hosts()[i].Addr(), from.Addr())
	}
}

func TestReaddress(t *testing.T) {
	n := up(t, Topology{Hosts: []string{"phone", "server"}})
	server, moved := sockets(t, n, "server")[0], netip.MustParseAddr("198.51.100.2")
	require.ErrorContains(t, n.Readdress("phone", n.Host("server").Addr()), "already")
	require.NoError(t, n.Readdress("phone", moved))
	phone := sockets(t, n, "phone")[0]
	_, err := server.WriteToUDPAddrPort([]byte("hello"), netip.AddrPortFrom(moved, 7000))
	require.NoError(t, err)
	require.NoError(t, phone.SetReadDeadline(time.Now().Add(testneed.Patience)))
	_, _, err = phone.ReadFromUDPAddrPort(make([]byte, 16))
	require.NoError(t, err)
}

func TestCommand(t *testing.T) {
	n := up(t, Topology{Hosts: []string{"eu", "us"}})
	require.Nil(t, n.Host("mars"))
	require.Len(t, n.Hosts(), 2)
	require.Equal(t, "us", n.Host("us").Name())
	out, err := n.Host("us").Command(t.Context(), "ip", "-o", "addr", "show", "dev", Device).Output()
	require.NoError(t, err)
	require.Contains(t, string(out), n.Host("us").Addr().String()+"/32")
	require.NotContains(t, string(out), "inet6")

	ctx, cancel := context.WithCancel(t.Context())
	canceled := n.Host("us").Command(ctx, "sh", "-c", "sleep 1000 & wait")
	require.NoError(t, canceled.Start())
	cancel()
	require.Error(t, canceled.Wait())

	left := n.Host("eu").Command(t.Context(), "sleep", "1000")
	require.NoError(t, left.Start())
	ended := make(chan error, 1)
	go func() { ended <- left.Wait() }()
	require.NoError(t, n.Close())
	require.Error(t, <-ended)
	_, err = os.Stat(n.Host("eu").space.Path())
	require.ErrorIs(t, err, os.ErrNotExist)
	require.Error(t, n.Host("eu").Do(func() error { return nil }))
	require.NoError(t, n.Close())
}

// TestDialContext dials TCP between two hosts, as http.Transport does.
func TestDialContext(t *testing.T) {
	link := testnet.Link{Delay: 20 * time.Millisecond}
	n := up(t, Topology{Hosts: []string{"eu", "us"}, Links: []Pair{Both("eu", "us", link)}})
	ln, err := n.Host("us").ListenTCP(0)
	require.NoError(t, err)
	defer func() { _ = ln.Close() }()
	go func() {
		c, err := ln.Accept()
		if err == nil {
			_, _ = io.WriteString(c, "hello\n")
			_ = c.Close()
		}
	}()
	start := time.Now()
	c, err := n.Host("eu").DialContext(t.Context(), "tcp", ln.Addr().String())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	require.GreaterOrEqual(t, time.Since(start), 2*link.Delay)
	line, err := bufio.NewReader(c).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "hello\n", line)
	_, err = n.Host("eu").DialContext(t.Context(), "tcp", "localhost:80")
	require.Error(t, err)
}

func TestBlockPartitionHeal(t *testing.T) {
	const delay = 100 * time.Millisecond
	n := up(t, Topology{Hosts: []string{"a", "b", "c"}, Default: testnet.Link{Delay: delay}})
	c := sockets(t, n, "a", "b", "c")
	send := func(from, to int, word string) {
		_, err := c[from].WriteTo([]byte(word), c[to].LocalAddr())
		require.NoError(t, err)
	}
	read := func(at int) string {
		b := make([]byte, 100)
		require.NoError(t, c[at].SetReadDeadline(time.Now().Add(testneed.Patience)))
		k, err := c[at].Read(b)
		require.NoError(t, err)
		return string(b[:k])
	}
	blocked := func(from, to string, want uint64) {
		require.Eventually(t, func() bool { return n.Stats(from, to).Blocked == want }, testneed.Patience, 5*time.Millisecond)
	}
	require.NoError(t, n.Block("a", "b"))
	send(0, 1, "lost")
	blocked("a", "b", 1)
	send(1, 0, "the other direction")
	require.Equal(t, "the other direction", read(0))
	require.NoError(t, n.Unblock("a", "b"))
	send(0, 1, "one")
	require.Equal(t, "one", read(1))

	require.NoError(t, n.Set("a", "b", testnet.Link{Delay: 2 * time.Second}))
	send(0, 1, "in flight")
	send(0, 2, "behind it")
	require.Equal(t, "behind it", read(2)) // so the router has read the first packet, too
	require.NoError(t, n.Partition([]string{"a"}, []string{"b", "c"}))
	send(0, 2, "lost")
	blocked("a", "c", 1)
	blocked("a", "b", 2) // counted at its time of arrival
	send(1, 2, "same side")
	require.Equal(t, "same side", read(2))
	n.Heal()
	require.NoError(t, n.SetPair("a", "c", testnet.Link{}))
	send(0, 2, "healed")
	require.Equal(t, "healed", read(2))
	require.Equal(t, testnet.Stats{Passed: 2, Blocked: 1}, n.Stats("a", "c"))

	require.Error(t, n.Partition([]string{"mars"}))
	require.Error(t, n.Block("mars", "a"))
	require.Error(t, n.Unblock("a", "mars"))
	require.Error(t, n.Set("a", "b", testnet.Link{Loss: 2}))
	_, err := c[0].WriteTo([]byte("x"), &net.UDPAddr{IP: net.IPv4(10, 77, 5, 5), Port: 1})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return n.Unrouted() > 0 }, testneed.Patience, 5*time.Millisecond)
}
