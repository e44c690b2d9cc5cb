package test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A participant whose node drains keeps its ID and those of its sources on the next node, and nobody sees it leave.
func TestMovedParticipantKeepsItsIDs(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		alice := join(t, nodes[0], "move", "alice", personOptions{})
		bob := join(t, nodes[1], "move", "bob", personOptions{})
		bob.gets(t, alice)
		alice.gets(t, bob)
		sid := alice.LocalParticipant.SID()
		missed := nodes[1].missing(t, "move", "alice")
		nodes[0].askDrain(t, "POST", "/v1/drain?within=40s")
		require.Eventually(t, func() bool { return nodes[0].rooms.Attached() == 0 }, patience(t), 20*time.Millisecond)
		bob.gets(t, alice)
		alice.gets(t, bob)
		require.Equal(t, sid, alice.LocalParticipant.SID())
		require.Zero(t, missed.Load(), "bob saw alice leave")
	})
}

// A participant's record names its new node before its media is there, if its former node has given it up. Who subscribes meanwhile gets the media
// when it comes.
func TestSubscriberOfMovedParticipantWithoutMediaYet(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		before := join(t, nodes[0], "early", "alice", personOptions{})
		bob := join(t, nodes[1], "early", "bob", personOptions{silent: true})
		bob.gets(t, before)
		sid := mesh.ParticipantID(before.LocalParticipant.SID())
		claims := token.Claims{Identity: "alice", Participant: sid, Grant: token.Grant{RoomJoin: true, Room: "early"}}
		jwt, err := token.Mint(testKey, testSecret, claims, time.Hour, time.Now())
		require.NoError(t, err)

		alice := joinWith(t, nodes[1], jwt, "alice", personOptions{silent: true})
		before.Disconnect()
		require.Eventually(t, func() bool {
			var p mesh.Participant
			nodes[1].rooms.Find("early").View(func(r *room.Room) { p, _ = r.Participant(sid) })
			return p.Node == nodes[1].cfg.ID
		}, patience(t), 10*time.Millisecond)
		carol := join(t, nodes[1], "early", "carol", personOptions{silent: true})
		alice.publish(t)
		carol.gets(t, alice)
		bob.gets(t, alice)
	})
}

// A client that repeats its handshake at another node closes its media at the former one first. Nobody sees it leave, unless it stays away.
func TestClientClosesItsMediaBeforeItArrives(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		join(t, nodes[1], "r", "bob", personOptions{})
		time.Sleep(time.Second)
		alice, _, _ := newMover(t, nodes[0], mintFor(t, "r", token.Claims{Identity: "alice"}))
		missed := nodes[1].missing(t, "r", "alice")
		breakOff := func(n *testNode) {
			sessions := n.rooms.Find("r").Connected()
			_ = alice.ws.CloseNow()
			time.Sleep(200 * time.Millisecond)
			for _, s := range sessions {
				if string(s.Participant()) == alice.joined.GetParticipant().GetSid() {
					s.StateChanged(sfu.Failed)
				}
			}
			time.Sleep(time.Second)
		}
		breakOff(nodes[0])
		require.Zero(t, missed.Load(), "bob saw alice leave")

		alice.dial(t, nodes[1], alice.next, &livekit.JoinRequest{Reconnect: true, ParticipantSid: alice.joined.GetParticipant().GetSid()})
		alice.until(t, func(r *livekit.SignalResponse) bool { return r.GetReconnect() != nil })
		alice.say(t, &livekit.SignalRequest{Message: &livekit.SignalRequest_SyncState{SyncState: &livekit.SyncState{
			Answer: &livekit.SessionDescription{Type: "answer", Sdp: alice.pc.RemoteDescription().SDP},
		}}})
		alice.negotiate(t, true)
		time.Sleep(6 * time.Second)
		require.Zero(t, missed.Load(), "bob saw alice leave")

		breakOff(nodes[1])
		time.Sleep(5 * time.Second)
		require.Positive(t, missed.Load(), "alice has not resumed, and is still in the room")
	})
}

// A client that names somebody else's participant, or brings a token of an earlier session, does not resume, on any node. Nobody else notices.
func TestRefusedResumes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		alice := join(t, nodes[0], "refuse", "alice", personOptions{})
		bob := join(t, nodes[1], "refuse", "bob", personOptions{})
		bob.gets(t, alice)
		missed := nodes[1].missing(t, "refuse", "alice")
		resume := func(n *testNode, c token.Claims, sid string) (*websocket.Conn, *http.Response) {
			c.Grant = token.Grant{RoomJoin: true, Room: "refuse"}
			jwt, err := token.Mint(testKey, testSecret, c, time.Hour, time.Now())
			require.NoError(t, err)
			ws, res, _ := websocket.Dial(t.Context(), n.url+"/rtc?protocol=16&reconnect=1&sid="+sid+"&access_token="+jwt, nil)
			return ws, res
		}
		for _, n := range nodes {
			_, res := resume(n, token.Claims{Identity: "eve"}, alice.LocalParticipant.SID())
			require.Equal(t, http.StatusForbidden, res.StatusCode)
			text, err := io.ReadAll(res.Body)
			require.NoError(t, err)
			require.Contains(t, string(text), "belongs to another identity")

			ws, _ := resume(n, token.Claims{Identity: "alice", Participant: "PA_earlier"}, alice.LocalParticipant.SID())
			require.NotNil(t, ws)
			_, raw, err := ws.Read(t.Context())
			require.NoError(t, err)
			var m livekit.SignalResponse
			require.NoError(t, proto.Unmarshal(raw, &m))
			require.Equal(t, livekit.LeaveRequest_RECONNECT, m.GetLeave().GetAction())
			_ = ws.CloseNow()
		}
		bob.gets(t, alice)
		require.Zero(t, missed.Load())
	})
}

// The next offer to a client that resumes with two peer connections has the m-lines that the client knows, in their order (RFC 8829 §5.2.2).
// test/sdk/rust.test.mjs does this with libwebrtc.
func TestSubscriberConnectionGoesOnAtAnotherNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		bob := join(t, nodes[0], "r", "bob", personOptions{})
		join(t, nodes[1], "r", "carol", personOptions{silent: true}).gets(t, bob)
		camera := bob.LocalParticipant.GetTrackPublication(livekit.TrackSource_CAMERA).SID()
		former := "v=0\r\no=- 1 1 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0 1 2\r\n" +
			"a=ice-ufrag:test\r\na=ice-pwd:" + strings.Repeat("p", 22) + "\r\na=fingerprint:sha-256 AB" + strings.Repeat(":AB", 31) + "\r\n" +
			"m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\na=mid:0\r\n" +
			"m=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=mid:1\r\na=rtpmap:111 opus/48000/2\r\na=sendonly\r\na=msid:gone TR_gone\r\n" +
			"m=video 9 UDP/TLS/RTP/SAVPF 96\r\na=mid:2\r\na=rtpmap:96 VP8/90000\r\na=sendonly\r\na=msid:bob " + camera + "\r\n"

		for sdk, resumes := range map[string]bool{"android": true, "flutter": true, "node": true, "swift": false, "go": false} {
			first := nodes[0].signalAs(t, mintFor(t, "r", token.Claims{Identity: mesh.Identity(sdk)})+"&sdk="+sdk)
			time.Sleep(time.Second) // its record reaches the other node
			_ = first.ws.CloseNow()
			ws, _, err := websocket.Dial(t.Context(), nodes[1].url+"/rtc?protocol=16&reconnect=1&sdk="+sdk+"&sid="+first.joined.Participant.Sid+"&access_token="+first.next, nil)
			require.NoError(t, err)
			t.Cleanup(func() { _ = ws.CloseNow() })
			client := signalling{ws: ws}
			answer := client.await(t, func(*livekit.SignalResponse) bool { return true })
			if require.Equal(t, resumes, answer.GetReconnect() != nil, "%s: %v", sdk, answer); !resumes {
				continue
			}
			stated := former
			if sdk == "node" {
				stated = "no offer"
			}
			state, err := proto.Marshal(&livekit.SignalRequest{Message: &livekit.SignalRequest_SyncState{
				SyncState: &livekit.SyncState{Offer: &livekit.SessionDescription{Type: "offer", Sdp: stated}},
			}})
			require.NoError(t, err)
			require.NoError(t, ws.Write(t.Context(), websocket.MessageBinary, state))
			if stated != former {
				require.Equal(t, livekit.DisconnectReason_MEDIA_FAILURE, client.awaitLeave(t), "it has to connect anew")
				continue
			}
			offer, err := description.Parse(client.await(t, func(m *livekit.SignalResponse) bool { return m.GetOffer() != nil }).GetOffer().GetSdp())
			require.NoError(t, err)
			var lines []string
			for _, s := range offer.Sections {
				if lines = append(lines, s.MID+" "+s.Media); s.Kind() != 0 && s.Sends() {
					lines = append(lines, s.Track)
				}
			}
			require.Equal(t, []string{"0 application", "1 audio", "2 video", camera}, lines, "the microphone follows in the next offer")
			require.Contains(t, offer.Text, "a=group:BUNDLE 0 1 2\r\n")
			require.Contains(t, client.await(t, func(m *livekit.SignalResponse) bool { return m.GetTrickle() != nil }).GetTrickle().GetCandidateInit(), `"sdpMid":"0"`)
		}
	})
}
