package config

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/meridian-sfu/meridian/node"
)

// ParseAddrPort parses an address and port. Either may be omitted if it has a default: ":8080", "203.0.113.10".
func ParseAddrPort(to *netip.AddrPort, s string, missing netip.AddrPort) error {
	if s = strings.TrimSpace(s); s == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(s)
	if _, notPort := strconv.ParseUint(s, 10, 16); err != nil && notPort == nil {
		host, port = "", s
	} else if err != nil {
		host, port = strings.Trim(s, "[]"), ""
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	addr, number := missing.Addr(), uint64(missing.Port())
	if host != "" {
		addr, err = netip.ParseAddr(host)
	} else {
		err = nil
	}
	if port != "" && err == nil {
		number, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil || !addr.IsValid() || port == "" && number == 0 {
		return fmt.Errorf("%q is not an address and port: write it as 0.0.0.0:%d or [::]:%[2]d", s, missing.Port())
	}
	*to = netip.AddrPortFrom(addr, uint16(number))
	return nil
}

// parseAdvertise parses mesh.advertise: an address and port, "public" or "public:PORT". The port defaults to that of mesh.listen.
func parseAdvertise(m *node.MeshConfig, s string) error {
	host, port, hasPort := strings.Cut(strings.TrimSpace(s), ":")
	if !strings.EqualFold(host, "public") {
		if err := ParseAddrPort(&m.Advertise, s, netip.AddrPortFrom(netip.Addr{}, m.Listen.Port())); err != nil {
			return fmt.Errorf("%q is not an address and port: write it as 203.0.113.10:7946 or [2001:db8::10]:7946, or as public to have the node find it", s)
		}
		return nil
	}
	if !hasPort {
		port = strconv.Itoa(int(m.Listen.Port()))
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return fmt.Errorf("%q has no port from 1 to 65535: write it as public:7946", s)
	}
	m.PublicPort = uint16(number)
	return nil
}

// WithMeshPort adds the default mesh port to a host without a port.
func WithMeshPort(host string) string {
	host = strings.TrimSpace(host)
	if _, _, err := net.SplitHostPort(host); err == nil || host == "" {
		return host
	}
	return net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(int(node.DefaultConfig().Mesh.Listen.Port())))
}

func parsePrefix(s string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	p, err := netip.ParsePrefix(s)
	if err != nil {
		return p, fmt.Errorf("%q is not an address or network: write it as 10.0.0.0/8", s)
	}
	return p, nil
}
