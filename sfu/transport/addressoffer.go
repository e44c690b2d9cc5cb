package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxOffered bounds the addresses that are offered without configuration. A client checks each of them, and a host
	// may have hundreds.
	maxOffered = 16

	// offerLifetime is how long the list of addresses is used before it is refreshed. It is longer if a refresh takes
	// long: a hundred times the duration.
	offerLifetime = 500 * time.Millisecond

	// offerWatchInterval is how often the list is refreshed for the log while no client joins.
	offerWatchInterval = 10 * time.Second
)

// Offer lists the addresses to which clients are told to send media.
type Offer struct {
	Addresses []netip.Addr
	LeftOut   []LeftOut // the machine's other addresses, and configured ones that cannot be used
}

// LeftOut is an address that is not offered to clients.
type LeftOut struct {
	Addr      netip.Addr
	Interface string // empty if no interface has the address
	Reason    string
	Waiting   bool // it will be offered once the system allows its use
}

// String returns "172.17.0.1 (docker0): only containers and virtual machines of this host are there".
func (l LeftOut) String() string {
	if l.Interface == "" {
		return l.Addr.String() + ": " + l.Reason
	}
	return l.Addr.String() + " (" + l.Interface + "): " + l.Reason
}

// localAddress is an address of the machine.
type localAddress struct {
	addr      netip.Addr
	device    string // name of the interface
	down      bool   // the interface is down
	unready   bool   // the system does not allow its use
	hostOnly  bool   // only containers and virtual machines of this host reach it
	preferred bool   // source address of packets to the Internet
}

// Offer returns the addresses that clients would be offered now. It returns an error if there are none.
func (c Config) Offer() (Offer, error) {
	own, err := localAddresses()
	if err != nil {
		return Offer{}, err
	}
	o := c.choose(own)
	if len(o.Addresses) > 0 || slices.ContainsFunc(o.LeftOut, func(l LeftOut) bool { return l.Waiting }) {
		return o, nil
	}
	problem := "transport: there is no address to offer clients for media"
	for _, l := range o.LeftOut {
		problem += "; " + l.String()
	}
	return o, errors.New(problem)
}

// public returns the result of Config.Public.
func (c Config) public() []netip.Addr {
	if c.Public == nil {
		return nil
	}
	return c.Public()
}

// choose selects the offered addresses for Offer.
func (c Config) choose(own []localAddress) Offer {
	public := c.public()
	after := func(list []netip.Addr) []netip.Addr {
		return slices.Concat(public, slices.DeleteFunc(slices.Clone(list), func(a netip.Addr) bool { return slices.Contains(public, a) }))
	}
	if c.HideOwn {
		c.Advertised = after(c.Advertised)
		return c.chooseKnown(own)
	}
	o := c.chooseKnown(own)
	o.Addresses = after(o.Addresses)
	return o
}

// chooseKnown selects among the configured addresses, or else among those of the machine.
func (c Config) chooseKnown(own []localAddress) (o Offer) {
	if len(c.Listen) > 0 {
		o.Addresses = c.Listen
		if len(c.Advertised) > 0 {
			o.Addresses = c.Advertised
		}
		return o
	}
	if len(c.Advertised) > 0 {
		return c.chooseNamed(own)
	}
	var found []localAddress
	for _, a := range own {
		reason, waiting := c.reject(a)
		if reason == "" {
			found = append(found, a)
		} else {
			o.LeftOut = append(o.LeftOut, LeftOut{a.addr, a.device, reason, waiting})
		}
	}
	// If no other address of the family remains, those that only this host reaches are offered.
	for _, a := range own {
		sameFamily := func(b localAddress) bool { return b.addr.Is4() == a.addr.Is4() && !b.addr.IsLoopback() && !b.hostOnly }
		if i := slices.IndexFunc(o.LeftOut, func(l LeftOut) bool { return l.Addr == a.addr && l.Reason == hostOnlyReason }); i >= 0 && !slices.ContainsFunc(found, sameFamily) {
			found, o.LeftOut = append(found, a), slices.Delete(o.LeftOut, i, i+1)
		}
	}
	// If there are too many, the source addresses of outgoing packets have priority, then one address of each interface.
	kept := found
	if len(found) > maxOffered {
		seen := map[string]bool{}
		rank := map[netip.Addr]int{}
		for _, a := range found {
			network := fmt.Sprint(a.device, a.addr.Is4())
			switch {
			case a.preferred:
			case !seen[network]:
				rank[a.addr] = 1
			default:
				rank[a.addr] = 2
			}
			seen[network] = true
		}
		kept = slices.Clone(found)
		slices.SortStableFunc(kept, func(a, b localAddress) int { return rank[a.addr] - rank[b.addr] })
		kept = kept[:maxOffered]
	}
	for _, a := range found {
		if slices.Contains(kept, a) {
			o.Addresses = append(o.Addresses, a.addr)
		} else {
			o.LeftOut = append(o.LeftOut, LeftOut{a.addr, a.device, fmt.Sprintf("%d others are offered: name those that clients reach", maxOffered), false})
		}
	}
	return o
}

// chooseNamed selects the configured addresses, and loopback addresses if these are enabled.
func (c Config) chooseNamed(own []localAddress) (o Offer) {
	add := func(a netip.Addr) {
		if !slices.Contains(o.Addresses, a) {
			o.Addresses = append(o.Addresses, a)
		}
	}
	for _, a := range c.Advertised {
		a = a.Unmap()
		i := slices.IndexFunc(own, func(x localAddress) bool { return x.addr == a })
		family := func(x localAddress) bool {
			return x.addr.Is4() == a.Is4() && (x.addr.IsGlobalUnicast() || a.IsLoopback())
		}
		switch {
		case i >= 0 && own[i].unready:
			o.LeftOut = append(o.LeftOut, LeftOut{a, own[i].device, notReadyReason, true})
		case i < 0 && !slices.ContainsFunc(own, family):
			o.LeftOut = append(o.LeftOut, LeftOut{a, "", "this machine has no address of its family, so nothing can come from there", false})
		default:
			add(a)
		}
	}
	for _, a := range own {
		if c.IncludeLoopback && a.addr.IsLoopback() {
			add(a.addr)
		}
	}
	return o
}

const (
	notReadyReason = "the system does not let it be used yet: it is being checked, or another machine has it"
	hostOnlyReason = "only containers and virtual machines of this host are there"
)

// reject returns why a local address is not offered, or "" if it is.
func (c Config) reject(a localAddress) (reason string, waiting bool) {
	switch {
	case a.addr.IsLoopback():
		if c.IncludeLoopback {
			return "", false
		}
		return "only this machine reaches it", false
	case !a.addr.IsGlobalUnicast():
		return "it is valid on its own network only", false
	case slices.ContainsFunc(c.Exclude, func(x string) bool { return excludes(x, a) }):
		return "it is excluded", false
	case a.down:
		return "its interface is down", false
	case a.unready:
		return notReadyReason, true
	case a.hostOnly && !a.preferred:
		return hostOnlyReason, false
	}
	return "", false
}

// excludes reports whether an entry of Config.Exclude matches an address.
func excludes(entry string, a localAddress) bool {
	if network, err := parseNetwork(entry); err == nil {
		return network.Contains(a.addr)
	}
	match, _ := filepath.Match(entry, a.device)
	return match
}

func parseNetwork(s string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	return netip.ParsePrefix(s)
}

// CheckExclude returns an error if an entry of Config.Exclude is invalid.
func CheckExclude(entry string) error {
	_, err := parseNetwork(entry)
	if err == nil {
		return nil
	}
	if _, bad := filepath.Match(entry, ""); bad != nil || entry == "" || strings.ContainsAny(entry, "/: ") {
		return fmt.Errorf("%q is no interface and no network: write it as docker0, wg* or 10.8.0.0/16", entry)
	}
	return nil
}

// localAddresses lists the addresses of all interfaces.
func localAddresses() (out []localAddress, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("transport: list interfaces: %w", err)
	}
	outside := []netip.Addr{sourceAddress(documentation4), sourceAddress(documentation6)}
	for _, i := range interfaces {
		list, err := i.Addrs()
		if err != nil {
			continue // the interface is gone
		}
		inside := len(list) > 0 && isHostBridge(i.Name)
		for _, a := range list {
			prefix, ok := a.(*net.IPNet)
			if !ok {
				continue
			}
			addr, _ := netip.AddrFromSlice(prefix.IP)
			addr = addr.Unmap()
			out = append(out, localAddress{
				addr: addr, device: i.Name, down: i.Flags&net.FlagUp == 0, hostOnly: inside, preferred: slices.Contains(outside, addr),
				unready: addr.Is6() && addr.IsGlobalUnicast() && !usable(addr),
			})
		}
	}
	return out, nil
}

// Documentation addresses (RFC 5737, RFC 3849), which stand for any address on the Internet in route lookups.
var (
	documentation4 = netip.MustParseAddrPort("192.0.2.1:9")
	documentation6 = netip.MustParseAddrPort("[2001:db8::1]:9")
)

// sourceAddress returns the source address of packets to a destination, or the zero Addr if there is no route. It sends
// nothing.
func sourceAddress(to netip.AddrPort) netip.Addr {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}
	}
	defer func() { _ = c.Close() }()
	local, _ := c.LocalAddr().(*net.UDPAddr)
	return local.AddrPort().Addr().Unmap()
}

// usable reports whether the system allows the use of an address. A new IPv6 address is unusable until duplicate
// address detection has finished, and remains so if another machine has it (RFC 4862 §5.4).
func usable(a netip.Addr) bool {
	c, err := net.ListenUDP("udp6", net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, 0)))
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// isHostBridge reports whether an interface is a bridge that connects only containers and virtual machines, such as
// docker0: none of its ports has hardware or is stacked on another device (Linux,
// Documentation/ABI/testing/sysfs-class-net).
func isHostBridge(name string) bool {
	const devices = "/sys/class/net"
	ports, err := os.ReadDir(filepath.Join(devices, name, "brif"))
	if err != nil {
		return false // not a bridge
	}
	for _, port := range ports {
		entries, err := os.ReadDir(filepath.Join(devices, port.Name()))
		if err != nil {
			return false
		}
		for _, e := range entries {
			if e.Name() == "device" || strings.HasPrefix(e.Name(), "lower_") {
				return false
			}
		}
	}
	return true
}

// offeredAddresses caches the Offer of the machine's current addresses.
type offeredAddresses struct {
	cfg  Config
	log  *slog.Logger
	list func() ([]localAddress, error)

	mu         sync.Mutex
	validUntil time.Time               // guarded by mu; when to refresh; zero before the first time
	public     []netip.Addr            // guarded by mu; Config.Public at that time
	offer      Offer                   // guarded by mu
	local      map[netip.Addr]struct{} // guarded by mu; all local addresses
	hostOnly   map[netip.Addr]struct{} // guarded by mu; those that are not offered because only this host reaches them
}

// now returns the addresses clients are offered.
func (o *offeredAddresses) now() []netip.Addr {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.refreshLocked()
	return o.offer.Addresses
}

// has reports whether clients are offered an address.
func (o *offeredAddresses) has(a netip.Addr) bool { return slices.Contains(o.now(), a) }

// watch logs changes until ctx ends.
func (o *offeredAddresses) watch(ctx context.Context) {
	tick := time.NewTicker(offerWatchInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			o.now()
		}
	}
}

// refreshLocked reads the machine's addresses if the cached ones are outdated.
func (o *offeredAddresses) refreshLocked() {
	start, first := time.Now(), o.validUntil.IsZero()
	public := o.cfg.public()
	if start.Before(o.validUntil) && slices.Equal(public, o.public) {
		return
	}
	o.public = public
	own, err := o.list()
	end := time.Now()
	o.validUntil = end.Add(max(offerLifetime, 100*end.Sub(start)))
	if err != nil {
		o.log.Warn("the machine's addresses are not known", "err", err)
		return
	}
	offer := o.cfg.choose(own)
	o.local, o.hostOnly = map[netip.Addr]struct{}{}, map[netip.Addr]struct{}{}
	for _, a := range own {
		o.local[a.addr] = struct{}{}
	}
	for _, l := range offer.LeftOut {
		if l.Reason == hostOnlyReason {
			o.hostOnly[l.Addr] = struct{}{}
		}
	}
	if !first && slices.Equal(offer.Addresses, o.offer.Addresses) && slices.Equal(offer.LeftOut, o.offer.LeftOut) {
		return
	}
	o.log.Info("addresses clients are offered for media", "addresses", offer.Addresses)
	for _, l := range offer.LeftOut {
		if l.Waiting {
			o.log.Warn("an address is not offered to clients yet", "address", l.Addr, "interface", l.Interface, "reason", l.Reason)
		} else {
			o.log.Debug("an address is not offered to clients", "address", l.Addr, "interface", l.Interface, "reason", l.Reason)
		}
	}
	o.offer = offer
}

// isLocal reports whether the machine has an address.
func (o *offeredAddresses) isLocal(a netip.Addr) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.refreshLocked()
	_, own := o.local[a]
	return own
}

// hostOnlySource returns the source address of packets to a container or virtual machine of this host. ok is false for
// any other destination, and if that address is offered anyway.
func (o *offeredAddresses) hostOnlySource(to netip.AddrPort) (a netip.Addr, ok bool) {
	o.mu.Lock()
	some := len(o.hostOnly) > 0
	o.mu.Unlock()
	if !some {
		return a, false
	}
	a = sourceAddress(to)
	o.mu.Lock()
	defer o.mu.Unlock()
	_, ok = o.hostOnly[a]
	return a, ok
}
