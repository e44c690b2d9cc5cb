package testhosts

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Net holds the hosts of a test and the networks between them. Its methods, and those of hosts and nodes, must be called on the
// test's goroutine.
type Net struct {
	t        testing.TB
	dir      string // the nodes' files
	ca       *meshnet.CA
	switches *netns.Namespace
	bridges  map[string]string // device by network name
	ports    int
	nodes    []*Node
}

// New creates a Net without hosts, and removes what crashed runs have left behind.
func New(t testing.TB) *Net {
	t.Helper()
	testneed.Namespaces(t)
	n := &Net{t: t, dir: t.TempDir(), bridges: map[string]string{}}
	n.must(netns.Sweep())
	n.switches = n.namespace("switches")
	ca, err := meshnet.NewCA("test mesh", 24*time.Hour)
	n.must(err)
	n.must(os.WriteFile(filepath.Join(n.dir, "ca.crt"), ca.CertPEM(), 0o600))
	n.ca = ca
	return n
}

func (n *Net) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *Net) namespace(label string) *netns.Namespace {
	n.t.Helper()
	space, err := netns.New(label)
	n.must(err)
	n.t.Cleanup(func() {
		if err := space.Close(); err != nil {
			n.t.Error(err)
		}
	})
	return space
}

// Host is an emulated machine.
type Host struct {
	*netns.Namespace // Command starts a program on the host, Do opens sockets there for the test

	net  *Net
	name string
	addr netip.Addr // its first address
}

// Host creates a machine. Interfaces are written as "NAME@NETWORK ADDRESS/BITS …", optionally followed by "mtu BYTES".
func (n *Net) Host(name string, interfaces ...string) *Host {
	n.t.Helper()
	h := &Host{Namespace: n.namespace(name), net: n, name: name}
	for _, spec := range interfaces {
		n.plug(h, spec)
	}
	return h
}

func (n *Net) plug(h *Host, spec string) {
	n.t.Helper()
	words := strings.Fields(spec)
	device, network, ok := strings.Cut(append(words, "")[0], "@")
	if !ok {
		n.t.Fatalf("testhosts: interface %q: write it as eth0@lan 10.0.0.1/24", spec)
	}
	bridge := n.bridges[network]
	if bridge == "" {
		bridge = fmt.Sprintf("net%d", len(n.bridges))
		n.bridges[network] = bridge
		// Ports forward immediately and forward all multicast, so that neighbours find each other without delay.
		n.must(n.switches.IP(fmt.Sprintf("link add name %[1]s type bridge forward_delay 0 mcast_snooping 0\nlink set %[1]s up", bridge)))
	}
	n.ports++
	n.must(n.switches.IP(fmt.Sprintf("link add name port%[1]d type veth peer name %[2]s netns %[3]s\nlink set port%[1]d master %[4]s up",
		n.ports, device, h.Name(), bridge)))
	lines := []string{"link set " + device + " up"}
	for words = words[1:]; len(words) > 0; words = words[1:] {
		if words[0] == "mtu" && len(words) == 2 {
			lines = append(lines, "link set "+device+" mtu "+words[1])
			break
		}
		prefix, err := netip.ParsePrefix(words[0])
		n.must(err)
		if !h.addr.IsValid() {
			h.addr = prefix.Addr()
		}
		line := "addr add " + words[0] + " dev " + device
		if prefix.Addr().Is6() {
			line += " nodad"
		}
		lines = append(lines, line)
	}
	h.IP(lines...)
}

// Addr returns the host's first address.
func (h *Host) Addr() netip.Addr { return h.addr }

// Dial connects from the host to an IP address and port. It may be called on any goroutine.
func (h *Host) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = h.Do(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// IP runs ip(8) commands on the host, without the word ip: "addr add 10.0.0.9/24 dev eth0".
func (h *Host) IP(commands ...string) {
	h.net.t.Helper()
	h.net.must(h.Namespace.IP(strings.Join(commands, "\n")))
}

// NFT adds firewall rules to the host, in the syntax of nft(8) files.
func (h *Host) NFT(rules string) {
	h.net.t.Helper()
	testneed.Programs(h.net.t, "nft")
	file := filepath.Join(h.net.t.TempDir(), "rules")
	h.net.must(os.WriteFile(file, []byte(rules+"\n"), 0o600))
	h.Run("nft", "-f", file)
}

// Run runs a program on the host until it ends, and returns its output. It fails the test if the program fails.
func (h *Host) Run(name string, args ...string) string {
	h.net.t.Helper()
	out, err := h.Command(h.net.t.Context(), name, args...).CombinedOutput()
	if err != nil {
		h.net.t.Fatalf("testhosts: %s: %s %s: %v: %s", h.name, name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// Test runs one test of the current test program on the host, in a separate process with additional environment variables
// ("KEY=value"). This is for libraries that open sockets by themselves.
func (h *Host) Test(name string, env ...string) {
	h.net.t.Helper()
	cmd := h.Command(h.net.t.Context(), os.Args[0], "-test.run=^"+name+"$", "-test.v")
	cmd.Env = append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		h.net.t.Fatalf("testhosts: %s on %s: %v: %s", name, h.name, err, out)
	}
}

// Sysctl sets a network variable of the host. Setting "ipv4/ip_forward" to "1" makes it forward packets between its interfaces.
func (h *Host) Sysctl(name, value string) {
	h.net.t.Helper()
	h.net.must(h.Do(func() error {
		return os.WriteFile(filepath.Join("/proc/sys/net", name), []byte(value), 0o600)
	}))
}

// Meridian returns the meridian program with the given arguments as a command to start on the host.
func (h *Host) Meridian(ctx context.Context, args ...string) *exec.Cmd {
	h.net.t.Helper()
	return h.Command(ctx, testneed.Meridian(h.net.t), args...)
}
