package test

import (
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	protologger "github.com/livekit/protocol/logger"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
)

// inVirtualTime runs a test in a bubble with a network in memory, beside the other tests.
func inVirtualTime(t *testing.T, test func(t *testing.T)) {
	t.Parallel()
	testbubble.RunWithLibraries(t, func(t *testing.T) {
		require.NoError(t, testbubble.Switch(t).SetDefault(pionnet.Link))
		test(t)
	})
}

// step runs a named part of a test. A bubble allows no subtests.
func step(t *testing.T, name string, part func(t *testing.T)) {
	t.Helper()
	t.Log(name)
	part(t)
}

// cut blocks all packets between a node and others, in both directions.
func (n *testNode) cut(t *testing.T, others ...*testNode) {
	for _, o := range others {
		testbubble.Switch(t).Block(n.cfg.Host.Addr(), o.cfg.Host.Addr())
		testbubble.Switch(t).Block(o.cfg.Host.Addr(), n.cfg.Host.Addr())
	}
}

// mend undoes cut.
func (n *testNode) mend(t *testing.T, others ...*testNode) {
	for _, o := range others {
		testbubble.Switch(t).Unblock(n.cfg.Host.Addr(), o.cfg.Host.Addr())
		testbubble.Switch(t).Unblock(o.cfg.Host.Addr(), n.cfg.Host.Addr())
	}
}

// kill stops nodes so that no other node hears of it, as after a loss of power.
func kill(t *testing.T, nodes ...*testNode) {
	var alone [][]netip.Addr
	for _, n := range nodes {
		alone = append(alone, []netip.Addr{n.cfg.Host.Addr()})
	}
	testbubble.Switch(t).Partition(alone...)
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(n.stop)
	}
	wg.Wait()
	time.Sleep(2 * pionnet.Link.Delay) // the last packets are lost too
	testbubble.Switch(t).Partition()
}

// attach puts Pion's peer connections on a new machine of the test's network, if the test is in virtual time.
func attach(t *testing.T, settings *webrtc.SettingEngine) {
	if testbubble.Inside(t) {
		pionnet.Attach(settings, testbubble.NewHost(t))
	}
}

// sdkLogger is the logger of all SDK clients.
var sdkLogger protologger.Logger

// connectSDK joins a room with LiveKit's Go SDK, in the test's network.
func connectSDK(t *testing.T, url, jwt string, callback *lksdk.RoomCallback, options ...lksdk.ConnectOption) (*lksdk.Room, error) {
	room := lksdk.NewRoom(callback)
	if testbubble.Inside(t) {
		options = append(options, lksdk.WithLogger(attachingLogger{sdkLogger, room, testbubble.NewHost(t)}))
	} else {
		options = append(options, lksdk.WithConnectTimeout(patience(t)))
	}
	return room, room.JoinWithToken(url, jwt, options...)
}

// attachingLogger puts the peer connections of an SDK client into a virtual network. The SDK has no option for Pion's settings, but it derives a logger for
// each peer connection right after creating it (engine.go, createPublisherPCLocked), and Pion reads the settings later, when it gathers candidates.
type attachingLogger struct {
	protologger.Logger
	room *lksdk.Room
	host *testnet.Host
}

func (l attachingLogger) WithValues(keysAndValues ...any) protologger.Logger {
	if settings := l.settings(keysAndValues); settings != nil {
		pionnet.Attach(settings, l.host)
	}
	return l.Logger.WithValues(keysAndValues...)
}

// settings returns those of the peer connection that the arguments of WithValues name, or nil.
func (l attachingLogger) settings(keysAndValues []any) *webrtc.SettingEngine {
	if len(keysAndValues) != 2 || keysAndValues[0] != "transport" {
		return nil
	}
	name := strings.ToLower(keysAndValues[1].(livekit.SignalTarget).String()) // "publisher" or "subscriber"
	field := reflect.ValueOf(l.room)
	for _, name := range []string{"engine", name, "pc", "api", "settingEngine"} {
		field = field.Elem().FieldByName(name)
	}
	return (*webrtc.SettingEngine)(field.UnsafePointer())
}
