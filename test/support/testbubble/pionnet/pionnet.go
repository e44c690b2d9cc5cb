// Package pionnet puts the peer connections of Pion on a machine of a network in memory.
package pionnet

import (
	"errors"
	"net"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/transport/v5"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// Link is the link for networks with peer connections. On it no two packets of a sender arrive at the same instant, and none at a whole
// millisecond. If Pion closes a connection while it handles the peer's ABORT, it holds a mutex for 200 ms (webrtc, SCTPTransport.Stop). A
// goroutine that waits for a mutex stops the bubble's clock, so the test would hang.
var Link = testnet.Link{Delay: time.Millisecond + time.Nanosecond, Rate: 10e9}

// Attach makes peer connections with these settings gather one candidate: a UDP port of the host.
func Attach(settings *webrtc.SettingEngine, host *testnet.Host) {
	settings.SetNet(machine{host: host})
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	settings.DisableCloseByDTLS(true) // see Link
	settings.SetIncludeLoopbackCandidate(true)
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
}

// machine has the methods that Pion needs for host candidates over UDP.
type machine struct {
	transport.Net // nil: a call of any other method is a mistake
	host          *testnet.Host
}

func (m machine) Interfaces() ([]*transport.Interface, error) {
	i := transport.NewInterface(net.Interface{Index: 1, Name: "eth0", Flags: net.FlagUp})
	i.AddAddress(&net.IPNet{IP: m.host.Addr().AsSlice(), Mask: net.CIDRMask(24, 32)})
	return []*transport.Interface{i}, nil
}

func (m machine) ListenUDP(_ string, local *net.UDPAddr) (transport.UDPConn, error) {
	e, err := m.host.ListenUDP(uint16(local.Port))
	return socket{Endpoint: e}, err
}

func (machine) ResolveUDPAddr(string, string) (*net.UDPAddr, error) {
	return nil, errors.ErrUnsupported
}

// socket has the methods of a packet connection. The other methods of transport.UDPConn, which Pion does not call, come from a nil
// interface one level deeper.
type socket struct {
	*testnet.Endpoint
	otherMethods
}

type otherMethods struct{ transport.UDPConn }
