package livekitconfig

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// This file translates ports and addresses.

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// defaultSTUNServers are those that LiveKit's server asks for its public address if rtc.stun_servers is empty.
var defaultSTUNServers = []string{"global.stun.twilio.com:3478", "stun.l.google.com:19302", "stun1.l.google.com:19302"}

// network writes the sections mesh, http, media and turn. public says that the API key is the one that everybody knows.
func (t *translator) network(port int, dev, public bool) {
	bind := t.bindAddress(public)
	relayPort := t.relayPort(bind)
	mediaPort := t.mediaPort(dev, relayPort)

	// The number of the HTTP port is free for UDP, and differs between installations on one machine.
	meshPort := slices.DeleteFunc([]int{port, 7946, 7947, 7948}, func(p int) bool { return p == mediaPort || p == relayPort })[0]
	t.out.set("mesh.listen", netip.AddrPortFrom(loopback, uint16(meshPort)).String(), "before you add a node: an address that it reaches, such as 10.0.0.1:7946")
	t.out.set("mesh.bootstrap", true, "")
	t.out.set("mesh.create_ca", true, "before you add a node: set issuer instead, from 'meridian ca issuer'")

	offer := t.mediaOffer(bind, public)
	host := bind
	if bind.IsUnspecified() {
		host = slices.Concat(offer.addresses, t.ownAddresses(), []netip.Addr{loopback})[0]
	}
	t.out.set("http.listen", netip.AddrPortFrom(bind, uint16(port)).String(), "")
	t.out.set("http.url", "ws://"+netip.AddrPortFrom(host, uint16(port)).String(), "before you add a node: the URL of your clients, such as wss://call.example.org")
	t.out.set("http.tls.mode", "plain", "a proxy in front does TLS")
	t.out.set("http.metrics", false, "true serves /metrics at http.listen, without a token to private addresses")

	t.out.set("media.udp_port", mediaPort, "the one port for all clients")
	t.out.set("media.tcp_port", t.port("rtc.tcp_port", 7881), "")
	offer.write(&t.out)
	if !t.boolean("rtc.allow_tcp_fallback", true) {
		t.judge(Unhonoured, "a client whose UDP fails changes to TCP, unless rtc.tcp_port is 0", "rtc.allow_tcp_fallback")
	}

	if relayPort != 0 {
		t.out.set("turn.enabled", true, "")
		t.out.set("turn.udp_port", relayPort, "")
		if len(offer.addresses) > 0 && offer.addresses[0] != host { // the HTTP port is bound to another address than clients get
			t.out.set("turn.host", netip.AddrPortFrom(offer.addresses[0], uint16(port)).String(), "")
		}
	}
	t.iceServers()
}

// bindAddress returns the address of the HTTP port. The node has only one, and never a wider one than the installation had.
func (t *translator) bindAddress(public bool) netip.Addr {
	const path = "bind_addresses"
	addresses := t.addresses(path)
	switch {
	case len(addresses) == 0 && public:
		return loopback
	case len(addresses) == 0:
		return netip.IPv4Unspecified()
	}
	if i := slices.IndexFunc(addresses, netip.Addr.IsUnspecified); i >= 0 {
		return addresses[i]
	}
	bind := addresses[max(0, slices.IndexFunc(addresses, func(a netip.Addr) bool { return !a.IsLoopback() }))]
	if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a != bind }) {
		t.judge(Unhonoured, "the node listens on one address, and takes "+bind.String(), path)
	}
	return bind
}

// addresses returns a list of IP addresses. An empty entry stands for all addresses.
func (t *translator) addresses(path string) (out []netip.Addr) {
	for _, text := range t.list(path) {
		switch a, err := netip.ParseAddr(strings.Trim(text, "[]")); {
		case text == "":
			out = append(out, netip.IPv4Unspecified())
		case text == "localhost":
			out = append(out, loopback)
		case err != nil:
			t.bad(path, "%q is not an IP address", text)
		default:
			out = append(out, a.Unmap())
		}
	}
	return out
}

// mediaPort returns the node's UDP port: the first that the installation's firewall is open for and the relay does not have. As with LiveKit's
// server, a port range takes precedence over rtc.udp_port.
func (t *translator) mediaPort(dev bool, relayPort int) int {
	first, last := t.port("rtc.port_range_start", 0), t.port("rtc.port_range_end", 0)
	if first != 0 && last != 0 {
		if last < first {
			t.bad("rtc.port_range_end", "%d is below rtc.port_range_start, %d", last, first)
		}
		t.judge(Unneeded, "the port range takes its place", "rtc.udp_port")
	} else if text := t.text("rtc.udp_port"); text != "" && text != "0" {
		from, to, isRange := strings.Cut(text, "-")
		if !isRange {
			to = from
		}
		first, _ = strconv.Atoi(strings.TrimSpace(from)) // 0 if it is no number
		last, _ = strconv.Atoi(strings.TrimSpace(to))
		if first < 1 || last < first || last > 65535 {
			t.bad("rtc.udp_port", "%q is neither a port nor a range such as 7882-7892", text)
		}
		t.judge(Unneeded, "a range needs both its ends", "rtc.port_range_start", "rtc.port_range_end")
	}
	switch {
	case first == 0 && dev:
		return 7882
	case first == 0:
		first, last = 50000, 60000
	}
	if first == relayPort && first < last {
		return first + 1
	}
	return first
}

// relayPort returns the port for TURN over UDP, or 0 if the node does not relay.
func (t *translator) relayPort(bind netip.Addr) int {
	const on = "turn.enabled"
	port, at := t.port("turn.udp_port", 0), t.addresses("turn.bind_addresses")
	relay := []string{on, "turn.udp_port", "turn.bind_addresses"}
	switch {
	case !t.boolean(on, false):
		for _, k := range keys {
			if strings.HasPrefix(k.path, "turn.") && k.path != on {
				t.judge(Unneeded, "it is off", k.path)
			}
		}
	case port == 0:
		tls, _ := keyAt("turn.tls_port")
		t.judge(Unhonoured, tls.why, relay...)
	case bind.IsLoopback() || len(at) > 0 && !slices.Contains(at, bind) && !slices.ContainsFunc(at, netip.Addr.IsUnspecified):
		t.judge(Unhonoured, "the node can relay only at the address of its HTTP port, "+bind.String()+", so it does not relay", relay...)
	default:
		return port
	}
	return 0
}

// offer is the part of the section media that decides which addresses clients get.
type offer struct {
	addresses   []netip.Addr
	stunServers []string
	exclude     []string
	loopback    bool
}

func (t *translator) mediaOffer(bind netip.Addr, public bool) (o offer) {
	t.checkFilters()
	own := t.ownAddresses()
	if t.boolean("rtc.use_external_ip", false) {
		t.judge(Unneeded, "rtc.use_external_ip takes its place", "rtc.node_ip")
		if o.stunServers = t.stunServers(); len(o.stunServers) == 0 {
			o.stunServers = defaultSTUNServers
		}
	} else if t.text("rtc.node_ip") != "" {
		if o.addresses = t.addresses("rtc.node_ip"); slices.ContainsFunc(o.addresses, netip.Addr.IsUnspecified) {
			t.judge(Unhonoured, "clients cannot send to an address of zeros, so they get the addresses of this machine", "rtc.node_ip")
			o.addresses = nil
		}
	}
	mapped := len(o.addresses)+len(o.stunServers) > 0
	included := slices.DeleteFunc([]string{"rtc.interfaces.includes", "rtc.ips.includes"}, func(path string) bool { return len(t.list(path)) == 0 })
	o.loopback = t.boolean("rtc.enable_loopback_candidate", false)
	onlyLoopback := o.loopback && bind.IsLoopback() // there media.include_loopback would keep all media on this machine
	switch {
	case mapped && !t.boolean("rtc.advertise_internal_ip", false):
	case !mapped && len(included) > 0 && len(own) == 0:
		t.bad(included[0], "this machine has no such address")
	case mapped || len(included) > 0 || onlyLoopback:
		o.addresses = append(o.addresses, own...)
	case public && slices.Contains(own, bind): // LiveKit's server then keeps media in the network of that address
		o.addresses = []netip.Addr{bind}
	default:
		o.exclude = slices.Concat(t.list("rtc.interfaces.excludes"), t.list("rtc.ips.excludes"))
		o.loopback = o.loopback || len(own)+len(o.exclude) == 0 // a machine without a network
	}
	if onlyLoopback {
		o.addresses, o.loopback = append(o.addresses, loopback), false
	}
	return o
}

func (o offer) write(out *document) {
	if len(o.addresses) > 0 {
		out.set("media.addresses", o.addresses, "")
	}
	if len(o.stunServers) > 0 {
		out.set("media.stun_servers", o.stunServers, "asked for the public address while the node runs")
	}
	if len(o.exclude) > 0 {
		out.set("media.exclude", o.exclude, "")
	}
	if o.loopback {
		out.set("media.include_loopback", true, "")
	}
}

// ownAddresses returns the addresses of the machine that other machines may reach and that pass the filters, IPv4 first. A list of includes
// takes the place of its list of excludes.
func (t *translator) ownAddresses() (out []netip.Addr) {
	passes := func(filter string, matches func(entry string) bool) bool {
		if includes := t.list(filter + ".includes"); len(includes) > 0 {
			return slices.ContainsFunc(includes, matches)
		}
		return !slices.ContainsFunc(t.list(filter+".excludes"), matches)
	}
	for _, a := range t.in.Addresses {
		if a.Addr.IsGlobalUnicast() && passes("rtc.interfaces", func(name string) bool { return name == a.Interface }) &&
			passes("rtc.ips", func(cidr string) bool {
				network, err := netip.ParsePrefix(cidr)
				return err == nil && network.Contains(a.Addr)
			}) {
			out = append(out, a.Addr)
		}
	}
	slices.SortStableFunc(out, func(a, b netip.Addr) int { return cmp.Compare(a.BitLen(), b.BitLen()) })
	return out
}

// checkFilters refuses networks that ownAddresses cannot read.
func (t *translator) checkFilters() {
	for _, path := range []string{"rtc.ips.includes", "rtc.ips.excludes"} {
		for _, cidr := range t.list(path) {
			if _, err := netip.ParsePrefix(cidr); err != nil {
				t.bad(path, "%q is not a network: write it as 10.0.0.0/16", cidr)
			}
		}
	}
}

// stunServers returns rtc.stun_servers as host:port. With a second scheme in front, browsers would refuse the whole list of servers.
func (t *translator) stunServers() (out []string) {
	for _, server := range t.list("rtc.stun_servers") {
		if rest, ok := strings.CutPrefix(server, "stun:"); ok && strings.Trim(rest, "0123456789") != "" { // a host may be called stun
			server = rest
		}
		if server != "" {
			out = append(out, server)
		}
	}
	return out
}

// iceServer is an entry of turn.servers.
type iceServer struct {
	URLs       []string `yaml:"urls,flow"`
	Secret     string   `yaml:"secret,omitempty"`
	TTL        string   `yaml:"ttl,omitempty"`
	Username   string   `yaml:"username,omitempty"`
	Credential string   `yaml:"credential,omitempty"`
}

// iceServers passes on the STUN and TURN servers for clients.
func (t *translator) iceServers() {
	const path = "rtc.turn_servers"
	var servers []iceServer
	for _, address := range t.stunServers() {
		servers = append(servers, iceServer{URLs: []string{"stun:" + address}})
	}
	for _, r := range t.records(path, "host", "port", "protocol", "username", "credential", "secret", "secret_file", "ttl") {
		scheme, transport, port := "turn:", "tcp", "3478"
		switch r["protocol"] {
		case "tls":
			scheme, port = "turns:", "5349"
		case "udp":
			transport = "udp"
		}
		s := iceServer{URLs: []string{scheme + net.JoinHostPort(r["host"], cmp.Or(r["port"], port)) + "?transport=" + transport}}
		if s.Secret = strings.TrimSpace(r["secret"]); s.Secret == "" && r["secret_file"] != "" {
			secret, err := userinput.ReadSecretFile(r["secret_file"])
			if s.Secret = strings.TrimSpace(string(secret)); s.Secret == "" {
				t.bad(path, "the secret_file %s has no secret: %v", r["secret_file"], cmp.Or[any](err, "it is empty"))
			}
		}
		seconds, err := strconv.Atoi(cmp.Or(r["ttl"], "0"))
		switch {
		case err != nil || r["host"] == "":
			t.bad(path, "each entry needs a host, and its ttl is a number of seconds")
		case s.Secret == "":
			s.Username, s.Credential = r["username"], r["credential"]
		case seconds < 0:
			s.TTL = "5m"
		default:
			s.TTL = strconv.Itoa(min(cmp.Or(seconds, 4*3600), 24*3600)) + "s"
		}
		servers = append(servers, s)
	}
	if len(servers) > 0 {
		t.out.set("turn.servers", servers, "")
	}
}
