package test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// greeter publishes a microphone as a voice agent does. subscribed is closed when its SDK learns of the first subscriber.
func greeter(t *testing.T, n *testNode, room string) (voice *lksdk.LocalTrack, subscribed chan struct{}) {
	subscribed = make(chan struct{})
	cb := lksdk.NewRoomCallback()
	cb.OnLocalTrackSubscribed = func(*lksdk.LocalTrackPublication, *lksdk.LocalParticipant) { close(subscribed) }
	agent, err := connectSDK(t, n.url, mintFor(t, room, token.Claims{Identity: "agent", Grant: token.Grant{RoomJoin: true, Room: room}}), cb)
	require.NoError(t, err)
	t.Cleanup(agent.Disconnect)
	voice, err = lksdk.NewLocalTrack(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2})
	require.NoError(t, err)
	_, err = agent.LocalParticipant.PublishTrack(voice, &lksdk.TrackPublicationOptions{Name: "voice", Source: livekit.TrackSource_MICROPHONE})
	require.NoError(t, err)
	time.Sleep(time.Second)
	return voice, subscribed
}

// A caller 100 ms from its node hears every frame of a greeting that begins when the agent learns of its first subscriber.
func TestCallerHearsTheWholeGreeting(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		for _, c := range []struct {
			room   string
			edge   *testNode
			single bool
		}{{"same", nodes[0], false}, {"same-single", nodes[0], true}, {"other", nodes[1], false}, {"other-single", nodes[1], true}} {
			voice, subscribed := greeter(t, nodes[0], c.room)
			var greeting []byte
			for i := range byte(150) {
				greeting = append(greeting, i)
			}
			go func() {
				select {
				case <-subscribed:
				case <-t.Context().Done():
					return
				}
				for _, i := range greeting {
					_ = voice.WriteSample(media.Sample{Data: []byte{0xf8, 0xff, 0xfe, i}, Duration: 20 * time.Millisecond}, nil)
					time.Sleep(20 * time.Millisecond)
				}
			}()

			var mu sync.Mutex
			var heard []byte
			cb := lksdk.NewRoomCallback()
			cb.OnTrackSubscribed = func(track *webrtc.TrackRemote, _ *lksdk.RemoteTrackPublication, _ *lksdk.RemoteParticipant) {
				for packet, _, err := track.ReadRTP(); err == nil; packet, _, err = track.ReadRTP() {
					if p := packet.Payload; len(p) >= 4 {
						mu.Lock()
						heard = append(heard, p[len(p)-1])
						mu.Unlock()
					}
				}
			}
			caller, phone, far := lksdk.NewRoom(cb), testbubble.NewHost(t), pionnet.Link
			far.Delay = 100 * time.Millisecond
			require.NoError(t, testbubble.Switch(t).SetPair(phone.Addr(), c.edge.cfg.Host.Addr(), far))
			options := []lksdk.ConnectOption{lksdk.WithLogger(attachingLogger{sdkLogger, caller, phone})}
			if c.single {
				options = append(options, lksdk.WithSinglePeerConnection())
			}
			require.NoError(t, caller.JoinWithToken(c.edge.url, mintFor(t, c.room, token.Claims{Identity: "caller", Grant: token.Grant{RoomJoin: true, Room: c.room}}), options...))
			t.Cleanup(caller.Disconnect)
			time.Sleep(6 * time.Second)
			mu.Lock()
			got := slices.Clone(heard)
			mu.Unlock()
			if !slices.Equal(greeting, got) {
				t.Errorf("%s: heard %d of %d frames, beginning with %v", c.room, len(got), len(greeting), got[:min(len(got), 3)])
			}
		}
	})
}

// Neither a hidden listener nor a client that has not answered its offer is a first subscriber.
func TestFirstSubscriberIsVisibleAndCanReceive(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		for room, edge := range map[string]*testNode{"same": nodes[0], "other": nodes[1]} {
			_, subscribed := greeter(t, nodes[0], room)
			told := func() bool {
				select {
				case <-subscribed:
					return true
				case <-time.After(2 * time.Second):
					return false
				}
			}
			enterForData(t, edge, "supervisor", token.Grant{RoomJoin: true, Room: room, Hidden: true}, false)
			require.False(t, told(), "%s: a hidden listener", room)
			caller := enterForData(t, edge, "caller", token.Grant{RoomJoin: true, Room: room}, true)
			require.False(t, told(), "%s: a caller without a peer connection", room)
			caller.listen()
			require.True(t, told(), room)
		}
	})
}

// A token that names an agent gets exactly one job of it, however the room came to exist.
func TestTokenSummonsItsAgent(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		ws, _, err := websocket.Dial(t.Context(), nodes[0].url+"/agent?access_token="+backendClock(0).mint(t, "worker", token.Grant{Agent: true}), nil)
		require.NoError(t, err)
		t.Cleanup(func() { _ = ws.CloseNow() })
		say := func(m *livekit.WorkerMessage) {
			b, _ := proto.Marshal(m)
			_ = ws.Write(t.Context(), websocket.MessageBinary, b) // A job is then missing.
		}
		say(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Register{Register: &livekit.RegisterWorkerRequest{AgentName: "desk"}}})
		assigned := make(chan *livekit.JobAssignment, 16)
		go func() {
			for _, b, err := ws.Read(t.Context()); err == nil; _, b, err = ws.Read(t.Context()) {
				var m livekit.ServerMessage
				_ = proto.Unmarshal(b, &m)
				if offer := m.GetAvailability(); offer != nil {
					say(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Availability{Availability: &livekit.AvailabilityResponse{
						JobId: offer.Job.Id, Available: true, ParticipantIdentity: "agent",
					}}})
				} else if job := m.GetAssignment(); job != nil {
					assigned <- job
				}
			}
		}()
		call := func(n *testNode, name string, jobs int) *person {
			claims := token.Claims{Grant: token.Grant{RoomJoin: true, Room: "desk"}, RoomConfig: []byte(`{"agents":[{"agentName":"desk","metadata":"` + name + `"}]}`)}
			claims.Identity = mesh.Identity(name)
			p := joinWith(t, n, mintFor(t, "desk", claims), name, personOptions{silent: true})
			time.Sleep(5 * time.Second)
			require.Len(t, assigned, jobs, "jobs for %s", name)
			return p
		}

		join(t, nodes[0], "desk", "early", personOptions{silent: true})
		alice := call(nodes[1], "alice", 1)
		first := <-assigned
		agent := joinWith(t, nodes[0], first.Token, "agent", personOptions{silent: true})
		call(nodes[0], "bob", 0)

		alice.Disconnect()
		agent.Disconnect()
		say(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_UpdateJob{UpdateJob: &livekit.UpdateJobStatus{JobId: first.Job.Id, Status: livekit.JobStatus_JS_SUCCESS}}})
		time.Sleep(2 * time.Second)
		call(nodes[1], "carol", 1)
		second := <-assigned
		require.NotEqual(t, first.Job.Id, second.Job.Id)
		require.Equal(t, "carol", second.Job.Metadata)
	})
}
