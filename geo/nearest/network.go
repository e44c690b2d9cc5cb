package nearest

import (
	"encoding/binary"
	"net/netip"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// key names a network, or a provider in a part of the world. Its two highest bits are its kind. It is stored and sent to other nodes. 0 is no key.
type key uint64

const (
	kindIPv4       key = iota << 62 // a 1 bit, then 24 bits of the address
	kindIPv6                        // 48 bits of the address, or a 1 bit and 40 of them
	kindAS                          // number of an AS, and then 12 bits of a cell
	kindAllocation                  // 32 bits of an IPv6 address, and then 12 bits of a cell
	kindMask       = kindAllocation
)

const (
	bitsIPv4    = 24
	bitsIPv6    = 48
	cellDegrees = 5 // A cell is some 500 km high, in which round trips differ by less than 10 ms.
)

// plain returns a prefix with an IPv4 address as such, also if it was embedded in IPv6.
func plain(p netip.Prefix) netip.Prefix {
	if a := mesh.PlainAddr(p.Addr()); p.Bits() >= 96 && a.Is4() {
		return netip.PrefixFrom(a, p.Bits()-96)
	}
	return p
}

// Host returns the prefix that has just one address. It is invalid if the address is.
func Host(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// Network returns the network of an address: all that is kept of it.
func Network(a netip.Addr) netip.Prefix {
	a = plain(Host(a)).Addr()
	if a.Is4() {
		return netip.PrefixFrom(a, bitsIPv4).Masked()
	}
	return netip.PrefixFrom(a, bitsIPv6).Masked()
}

// networkKey returns 0 for a prefix that has several networks, because one of them must not decide for the others.
func networkKey(p netip.Prefix) key {
	b := p.Addr().As16()
	switch {
	case p.Addr().Is4() && p.Bits() >= bitsIPv4:
		return kindIPv4 | 1<<bitsIPv4 | key(binary.BigEndian.Uint32(b[12:])>>(32-bitsIPv4))
	case p.Addr().Is6() && p.Bits() >= bitsIPv6:
		return kindIPv6 | key(binary.BigEndian.Uint64(b[:])>>(64-bitsIPv6))
	}
	return 0
}

// providerKey returns 0 if the provider is unknown.
func providerKey(p netip.Prefix, as uint32, place geo.Place) key {
	cell := key((place.Latitude+90)/cellDegrees)*(360/cellDegrees+1) + key((place.Longitude+180)/cellDegrees)
	switch {
	case as != 0:
		return kindAS | key(as)<<12 | cell
	case p.Addr().Is6() && p.Bits() >= 32:
		b := p.Addr().As16()
		return kindAllocation | key(binary.BigEndian.Uint32(b[:]))<<12 | cell
	}
	return 0
}

// block returns the key under which the /40 of an IPv6 network is counted, or 0 for other keys. One client can have many networks of IPv6.
func (k key) block() key {
	if k&kindMask != kindIPv6 {
		return 0
	}
	return k&^0xff | 1<<bitsIPv6
}

// allocation returns the /32 of an IPv6 network.
func (k key) allocation() (_ uint32, ok bool) {
	return uint32(k >> (bitsIPv6 - 32)), k&kindMask == kindIPv6
}
