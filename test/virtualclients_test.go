package test

import (
	"errors"
	"net"
	"reflect"
	"strings"
	"testing"

	"github.com/livekit/protocol/livekit"
	protologger "github.com/livekit/protocol/logger"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/ice/v4"
	"github.com/pion/transport/v4"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/testnet"
)

// attach puts Pion's peer connections on a new machine of the network. A nil network leaves them on the real one.
func (n *virtualNetwork) attach(settings *webrtc.SettingEngine) {
	if n == nil {
		return
	}
	settings.SetNet(pionNet{host: n.newHost()})
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	settings.SetIncludeLoopbackCandidate(true)
	settings.DisableCloseByDTLS(true) // see virtualLink
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
}

// pionNet is a machine of a virtual network, with what Pion needs for host candidates over UDP.
type pionNet struct {
	transport.Net // nil: a call of any other method is a mistake
	host          *testnet.Host
}

func (p pionNet) Interfaces() ([]*transport.Interface, error) {
	i := transport.NewInterface(net.Interface{Index: 1, Name: "eth0", Flags: net.FlagUp})
	i.AddAddress(&net.IPNet{IP: p.host.Addr().AsSlice(), Mask: net.CIDRMask(24, 32)})
	return []*transport.Interface{i}, nil
}

func (p pionNet) ListenUDP(_ string, local *net.UDPAddr) (transport.UDPConn, error) {
	e, err := p.host.ListenUDP(uint16(local.Port))
	return pionSocket{Endpoint: e}, err
}

func (pionNet) ResolveUDPAddr(string, string) (*net.UDPAddr, error) {
	return nil, errors.ErrUnsupported
}

// pionSocket has the methods of a packet connection. The others of transport.UDPConn, which Pion does not call, come from a nil interface one level deeper.
type pionSocket struct {
	*testnet.Endpoint
	otherMethods
}

type otherMethods struct{ transport.UDPConn }

// sdkLogger is the logger of all SDK clients.
var sdkLogger protologger.Logger

// connectSDK joins a room with LiveKit's Go SDK, in the test's network.
func connectSDK(t *testing.T, url, jwt string, callback *lksdk.RoomCallback, options ...lksdk.ConnectOption) (*lksdk.Room, error) {
	room := lksdk.NewRoom(callback)
	if n := networkOf(t); n != nil {
		options = append(options, lksdk.WithLogger(attachingLogger{sdkLogger, room, n}))
	} else {
		options = append(options, lksdk.WithConnectTimeout(patience(t)))
	}
	return room, room.JoinWithToken(url, jwt, options...)
}

// attachingLogger puts the peer connections of an SDK client into a virtual network. The SDK has no option for Pion's settings, but it derives a logger for
// each peer connection right after creating it (engine.go, createPublisherPCLocked), and Pion reads the settings later, when it gathers candidates.
type attachingLogger struct {
	protologger.Logger
	room    *lksdk.Room
	network *virtualNetwork
}

func (l attachingLogger) WithValues(keysAndValues ...any) protologger.Logger {
	if len(keysAndValues) == 2 && keysAndValues[0] == "transport" {
		name := strings.ToLower(keysAndValues[1].(livekit.SignalTarget).String()) // "publisher" or "subscriber"
		field := reflect.ValueOf(l.room)
		for _, name := range []string{"engine", name, "pc", "api", "settingEngine"} {
			field = field.Elem().FieldByName(name)
		}
		l.network.attach((*webrtc.SettingEngine)(field.UnsafePointer()))
	}
	return l.Logger.WithValues(keysAndValues...)
}
