package transport

import (
	"net"

	"github.com/pion/transport/v4"
	"github.com/pion/transport/v4/stdnet"
)

// Net returns the network of [Sockets.PionNet] for programs that use version 4 of pion/transport.
//
// Deprecated: use [Sockets.PionNet].
func (s *Sockets) Net() transport.Net { return &formerNet{offered: s.offered} }

type formerNet struct {
	stdnet.Net
	offered *offeredAddresses
}

// Interfaces implements transport.Net.
func (n *formerNet) Interfaces() ([]*transport.Interface, error) {
	i := transport.NewInterface(offeredInterface)
	for _, a := range n.offered.now() {
		i.AddAddress(&net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())})
	}
	return []*transport.Interface{i}, nil
}
