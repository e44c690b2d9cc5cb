package test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	protologger "github.com/livekit/protocol/logger"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/usage"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// viewer is a client on a host of its own that counts what it gets.
type viewer struct {
	room           *lksdk.Room
	host           *testnet.Host
	packets, byTCP atomic.Int64
}

// Dial connects to a TURN server.
func (v *viewer) Dial(_, address string) (net.Conn, error) {
	c, err := v.host.DialContext(context.Background(), "tcp", address)
	return countedConn{c, &v.byTCP}, err
}

type countedConn struct {
	net.Conn
	read *atomic.Int64
}

func (c countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read.Add(int64(n))
	return n, err
}

// dialingLogger is an attachingLogger that also gives the peer connections their way to TURN.
type dialingLogger struct {
	attachingLogger
	viewer *viewer
}

func (l dialingLogger) WithValues(keysAndValues ...any) protologger.Logger {
	if settings := l.settings(keysAndValues); settings != nil {
		settings.SetICEProxyDialer(l.viewer)
	}
	return l.attachingLogger.WithValues(keysAndValues...)
}

func joinEvent(t *testing.T, n *testNode, name string, policy webrtc.ICETransportPolicy) *viewer {
	v, callback := &viewer{host: testbubble.NewHost(t)}, lksdk.NewRoomCallback()
	callback.OnTrackSubscribed = func(track *webrtc.TrackRemote, _ *lksdk.RemoteTrackPublication, _ *lksdk.RemoteParticipant) {
		for _, _, err := track.ReadRTP(); err == nil; _, _, err = track.ReadRTP() {
			v.packets.Add(1)
		}
	}
	jwt, err := token.Mint(testKey, testSecret, token.Claims{Identity: mesh.Identity(name), Grant: token.Grant{RoomJoin: true, Room: "event"}}, time.Hour, time.Now())
	require.NoError(t, err)
	room := lksdk.NewRoom(callback)
	options := []lksdk.ConnectOption{lksdk.WithICETransportPolicy(policy), lksdk.WithLogger(dialingLogger{attachingLogger{sdkLogger, room, v.host}, v})}
	if policy == webrtc.ICETransportPolicyAll {
		options = append(options, lksdk.WithDisableTURN())
	}
	require.NoError(t, room.JoinWithToken(n.url, jwt, options...))
	t.Cleanup(room.Disconnect)
	v.room = room
	return v
}

// publishStage sends a camera of 1 Mbit/s and a voice of 32 kbit/s.
func publishStage(t *testing.T, n *testNode) {
	p := &person{Room: joinEvent(t, n, "speaker", webrtc.ICETransportPolicyAll).room}
	for _, s := range []struct {
		codec  webrtc.RTPCodecCapability
		source livekit.TrackSource
		every  time.Duration
		frame  func(int) []byte
	}{
		{webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}, livekit.TrackSource_CAMERA, 40 * time.Millisecond, func(i int) []byte { return append(vp8Frame(i), make([]byte, 3500)...) }},
		{webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}, livekit.TrackSource_MICROPHONE, 20 * time.Millisecond, func(i int) []byte { return append(opusFrame(i), make([]byte, 77)...) }},
	} {
		track, err := lksdk.NewLocalTrack(s.codec)
		require.NoError(t, err)
		_, err = p.LocalParticipant.PublishTrack(track, &lksdk.TrackPublicationOptions{Source: s.source, VideoWidth: 1280, VideoHeight: 720})
		require.NoError(t, err)
		p.send(t, track, s.every, nil, s.frame)
	}
}

// A speaker in us-east has a viewer on each of three nodes of eu-west, and a fourth there behind TURN. The network carries what the
// plan says, and the nodes' history has it.
func TestPlanHasTheBytesOfAnAudience(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.TURN.Enabled = new(true) }, "us-east", "eu-west", "eu-west", "eu-west")
		publishStage(t, nodes[0])
		var eu, direct []netip.Addr
		for i, n := range nodes[1:] {
			eu, direct = append(eu, n.cfg.Host.Addr()), append(direct, joinEvent(t, n, fmt.Sprint("viewer-", i), webrtc.ICETransportPolicyAll).host.Addr())
		}
		relayed := joinEvent(t, nodes[1], "relayed", webrtc.ICETransportPolicyRelay)
		time.Sleep(6 * time.Second)

		sent := func(from, to []netip.Addr) (bytes float64) {
			for _, a := range from {
				for _, b := range to {
					s := testbubble.Switch(t)
					bytes += float64(s.LinkBytes(a, b) + s.LinkStats(a, b).Sent()*(20+8))
				}
			}
			return bytes
		}
		read := func() []float64 {
			// The network in memory has no headers of TCP, and this TURN has no TLS.
			byTURN := float64(relayed.byTCP.Load() + relayed.packets.Load()*(20+32+22))
			return []float64{sent(eu, direct), byTURN, sent([]netip.Addr{nodes[0].cfg.Host.Addr()}, eu), sent(eu, eu)}
		}
		const seconds = 10
		before := read()
		time.Sleep(seconds * time.Second)
		after := read()

		in := plan.DefaultInput()
		in.Regions = map[string]plan.Region{"eu-west": {Cloud: "c", Place: "p", Machine: "m"}, "us-east": {Cloud: "c", Place: "p", Machine: "m"}}
		in.Redundancy, in.Utilisation, in.Relayed = "none", 1, 0.25
		in.Media.Encodings, in.Media.Speaking = []plan.Encoding{{Height: 720, Bitrate: 1e6, Frames: 25}}, 1
		in.Audiences = []plan.Audience{{From: "us-east", Microphones: 1, Cameras: 1, Viewers: map[string]float64{"eu-west": 4}, Minutes: 1, PerMonth: 1}}
		prices := plan.Prices{Clouds: map[string]plan.Cloud{"c": {Places: map[string]plan.Place{"p": {Machines: map[string]plan.Machine{"m": {Cores: 4, Memory: 8, Network: 0.0025}}}}}}}
		require.NoError(t, in.Validate(prices))
		p := plan.Make(in, plan.DefaultCalibration(), prices)
		require.Equal(t, 3, p.Regions[0].Peak)
		l, turn := p.Regions[0].Load, p.Uses[1].Need.Egress/8
		each := (l.BytesOut - turn) / 4
		// Links also carry probes, reports, gossip and copies of the sound. A copy too many or too few would be a third or more.
		for i, c := range []struct {
			name            string
			planned, within float64
		}{
			{"to viewers", 3 * each, 0.05}, {"through TURN", each + turn, 0.05}, {"between regions", p.Links[1].Bps / 8, 0.25}, {"within eu-west", l.TrunkBytesOut, 0.25},
		} {
			measured := (after[i] - before[i]) / seconds
			t.Logf("%s: the plan is off by %+.1f %%", c.name, 100*(c.planned/measured-1))
			assert.InEpsilon(t, measured, c.planned, c.within, c.name)
		}

		var r usage.Report
		nodes[0].get(t, "/v1/usage", &r)
		day := usage.DayOf(time.Now())
		sums := r.Regions["eu-west"].Days[day]
		require.InDelta(t, 0.25, sums.RelayedBytes/(sums.AudioBytes+sums.VideoBytes), 0.05)
		require.InEpsilon(t, 1e6/32e3, (sums.VideoBytes-16*sums.VideoPackets)/(sums.AudioBytes-16*sums.AudioPackets), 0.3)
		require.Positive(t, r.Regions["us-east"].Days[day].Cameras)
	})
}
