package transport

import (
	"net"

	"github.com/pion/transport/v5"
	"github.com/pion/transport/v5/stdnet"
)

var offeredInterface = net.Interface{Index: 1, Name: "offer", Flags: net.FlagUp}

// offeredNet shows Pion a single interface that has the offered addresses.
type offeredNet struct {
	stdnet.Net
	offered *offeredAddresses
}

// Interfaces implements transport.Net.
func (n *offeredNet) Interfaces() ([]*transport.Interface, error) {
	i := transport.NewInterface(offeredInterface)
	for _, a := range n.offered.now() {
		i.AddAddress(&net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())})
	}
	return []*transport.Interface{i}, nil
}

// PionNet returns the network that Pion gathers candidates on.
func (s *Sockets) PionNet() transport.Net { return &offeredNet{offered: s.offered} }
