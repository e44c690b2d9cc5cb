package api

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

const maxForwardedHops = 32

// ClientAddr returns the address of a request's client. X-Forwarded-For is read from the right: the first address that is not a trusted proxy is the
// client's. If an entry is invalid, the result is the last valid address read. The result is invalid if the connection's own address is unknown.
func ClientAddr(r *http.Request, trusted []netip.Prefix) netip.Addr {
	addr := parseHop(r.RemoteAddr)
	if !addr.IsValid() || !contains(trusted, addr) {
		return addr
	}
	rest := strings.Join(r.Header.Values("X-Forwarded-For"), ",")
	for range maxForwardedHops {
		if rest == "" {
			break
		}
		hop := rest
		if i := strings.LastIndexByte(rest, ','); i >= 0 {
			rest, hop = rest[:i], rest[i+1:]
		} else {
			rest = ""
		}
		next := parseHop(strings.TrimSpace(hop))
		if !next.IsValid() {
			break
		}
		addr = next
		if !contains(trusted, addr) {
			break
		}
	}
	return addr
}

// parseHop parses "192.0.2.1", "192.0.2.1:80", "2001:db8::1", "[2001:db8::1]" and "[2001:db8::1]:80".
func parseHop(s string) netip.Addr {
	if ap, err := netip.ParseAddrPort(s); err == nil {
		return ap.Addr().Unmap().WithZone("")
	}
	if len(s) > 1 && s[0] == '[' && s[len(s)-1] == ']' {
		s = s[1 : len(s)-1]
	}
	addr, err := netip.ParseAddr(s)
	if err != nil {
		return netip.Addr{}
	}
	return addr.Unmap().WithZone("")
}

func contains(prefixes []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(addr) })
}
