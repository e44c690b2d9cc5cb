package testnet

import "net/netip"

// NAT is a 1:1 NAT in front of one host. It keeps the ports.
type NAT struct {
	// Public is the address that other hosts see and reach.
	Public netip.Addr
	// Hairpin lets the host reach itself at that address.
	Hairpin bool
}

// SetNAT puts a host behind a NAT, or changes its NAT. From then on UDP packets of other hosts reach it only at the public address. TCP reaches it at
// both addresses. Links, blocks and statistics still name the host by its own address.
func (s *Switch) SetNAT(host netip.Addr, nat NAT) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.behind, s.nats[host].Public)
	s.nats[host], s.behind[nat.Public] = nat, host
}

// translateLocked returns the source address with which a packet arrives, the host that it is for, and whether the NATs let it pass.
func (s *Switch) translateLocked(from, to netip.Addr) (source, host netip.Addr, passes bool) {
	if len(s.nats) == 0 || from == to {
		return from, to, true
	}
	source = from
	nat, translated := s.nats[from]
	if translated {
		source = nat.Public
	}
	if host, public := s.behind[to]; public {
		return source, host, host != from || nat.Hairpin
	}
	_, hidden := s.nats[to]
	return source, to, !hidden
}
