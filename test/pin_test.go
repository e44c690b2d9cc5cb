package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	europe       = "eu-central,eu-west"
	noneInEurope = "the room is pinned to " + europe + ", and no node is available there"
)

// startPinMesh starts a mesh whose nodes serve metrics. change may be nil.
func startPinMesh(t *testing.T, change func(*node.Config), regions ...mesh.Region) []*testNode {
	t.Helper()
	return startMeshWith(t, func(c *node.Config) {
		c.HTTP.Metrics = true
		if change != nil {
			change(c)
		}
	}, regions...)
}

func pinTags(regions string) map[string]string { return map[string]string{mesh.PinTag: regions} }

// pinnedToken returns a token that pins its room, unless regions is empty.
func pinnedToken(t *testing.T, room string, who mesh.Identity, regions string) string {
	t.Helper()
	claims := token.Claims{Identity: who}
	if regions != "" {
		claims.RoomConfig = fmt.Appendf(nil, `{"tags":{%q:%q}}`, mesh.PinTag, regions)
	}
	return mintFor(t, room, claims)
}

func (n *testNode) roomService() *lksdk.RoomServiceClient {
	return lksdk.NewRoomServiceClient(n.http(), testKey, testSecret)
}

// askWith sends a request with a token, and returns the status and the body of the answer.
func (n *testNode) askWith(t *testing.T, method, path, jwt string) (int, string) {
	t.Helper()
	return n.ask(t, jwt, method, path, "")
}

// packetsFrom returns how many packets some nodes send to this one in ten seconds.
func (n *testNode) packetsFrom(t *testing.T, others ...*testNode) uint64 {
	count := func() (sum uint64) {
		for _, o := range others {
			sum += testbubble.Switch(t).LinkStats(o.cfg.Host.Addr(), n.cfg.Host.Addr()).Sent()
		}
		return sum
	}
	before := count()
	time.Sleep(10 * time.Second)
	return count() - before
}

// hasNothing checks that a node has not had anything of the rooms of its mesh but their entries, which lack the secret.
func (n *testNode) hasNothing(t *testing.T, secret string) {
	t.Helper()
	require.Empty(t, n.directory.Rooms())
	require.Empty(t, n.rooms.All())
	require.Zero(t, n.upstreams.Sources())
	require.Zero(t, flows(n))
	for _, e := range n.ownership.Entries() {
		require.NotEqual(t, n.cfg.ID, e.Owner)
		require.NotContains(t, e.Settings, secret)
	}
	for _, name := range []string{"meridian_cascade_bytes_total", "meridian_directory_updates_total", "meridian_directory_reports_total", "meridian_recording_open"} {
		require.Zero(t, n.metric(t, name), name)
	}
	for _, w := range n.meshViewOf(t).Webhooks {
		require.Zero(t, w.Waiting+w.Copies)
	}
}

func (n *testNode) meshViewOf(t *testing.T) *api.NodeView {
	t.Helper()
	var m api.Mesh
	n.get(t, "/v1/mesh", &m)
	for _, v := range m.Views {
		if v.Node == n.cfg.ID {
			return v.View
		}
	}
	require.Fail(t, "a node has no view of itself")
	return nil
}

// regionOf returns the region of the node that has a participant, as a node of the room knows it.
func (n *testNode) regionOf(t *testing.T, room mesh.RoomName, who mesh.Identity) mesh.Region {
	people, _ := n.directory.Participants(t.Context(), room)
	for _, p := range people {
		if p.Identity == who {
			return p.Region
		}
	}
	return ""
}

func TestPinnedRoomStaysInItsRegions(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		const secret = "merger with Acme"
		nodes := startPinMesh(t, func(c *node.Config) {
			c.Webhooks = []node.Webhook{{URL: "http://192.0.2.1/down"}} // The events wait, and so are copied.
		}, "us-east", "eu-west", "eu-central")
		us, west, central := nodes[0], nodes[1], nodes[2]
		ctx := t.Context()
		time.Sleep(5 * time.Second)
		us.userGets(t, 200, "first", "PUT", "/v1/users/me", "") // An idle mesh has the heartbeats of its database too.
		time.Sleep(time.Second)
		idle := us.packetsFrom(t, west, central)

		_, err := us.roomService().CreateRoom(ctx, &livekit.CreateRoomRequest{Name: "board", Metadata: secret, Tags: pinTags("eu-west, eu-central")})
		require.NoError(t, err)
		alice, bob := join(t, west, "board", "alice", personOptions{}), join(t, central, "board", "bob", personOptions{})
		require.Equal(t, []string{secret, secret}, []string{alice.Metadata(), bob.Metadata()}, "a join begins with the metadata")
		alice.gets(t, bob)
		bob.gets(t, alice)
		require.NoError(t, alice.LocalParticipant.PublishDataPacket(lksdk.UserData([]byte(secret)), lksdk.WithDataPublishReliable(true)))
		require.Eventually(t, func() bool { return len(bob.messages()) == 1 }, patience(t), 10*time.Millisecond)
		_, err = west.roomService().UpdateRoomMetadata(ctx, &livekit.UpdateRoomMetadataRequest{Room: "board", Metadata: secret + " signed"})
		require.NoError(t, err)
		require.Eventually(t, func() bool { return bob.Metadata() == secret+" signed" }, patience(t), 10*time.Millisecond)
		_, err = lksdk.NewEgressClient(us.http(), testKey, testSecret).StartTrackEgress(ctx, &livekit.TrackEgressRequest{
			RoomName: "board", TrackId: alice.LocalParticipant.GetTrackPublication(livekit.TrackSource_MICROPHONE).SID(),
			Output: &livekit.TrackEgressRequest_File{File: &livekit.DirectFileOutput{Filepath: "alice.ogg"}},
		})
		require.NoError(t, err)
		require.Eventually(t, bob.IsRecording, patience(t), 10*time.Millisecond)

		nothingInAmerica := func(t *testing.T) {
			t.Helper()
			packets := us.packetsFrom(t, west, central)
			t.Logf("%d packets, and %d in an idle mesh", packets, idle)
			require.Less(t, packets, idle+500, "one microphone alone sends 500; a failed link adds some probes")
			us.hasNothing(t, secret)
		}
		step(t, "the third region has nothing", func(t *testing.T) {
			nothingInAmerica(t)
			require.Positive(t, west.metric(t, "meridian_directory_updates_total"))
			require.Positive(t, west.meshViewOf(t).Webhooks[0].Copies+central.meshViewOf(t).Webhooks[0].Copies)
			require.EqualValues(t, europe, west.meshViewOf(t).Rooms[0].Regions)
			list, err := us.roomService().ListRooms(ctx, &livekit.ListRoomsRequest{})
			require.NoError(t, err)
			require.True(t, list.GetRooms()[0].GetActiveRecording())
		})

		step(t, "media pauses while the link between the two is down", func(t *testing.T) {
			west.cut(t, central)
			time.Sleep(time.Second)
			heard := bob.counter("alice", "audio").Load()
			nothingInAmerica(t)
			require.Equal(t, heard, bob.counter("alice", "audio").Load())
			west.mend(t, central)
			bob.gets(t, alice)
			alice.gets(t, bob)
			us.hasNothing(t, secret)
		})

		step(t, "the origin refuses a flow to the third region", func(t *testing.T) {
			info, err := west.roomService().GetParticipant(ctx, &livekit.RoomParticipantIdentity{Room: "board", Identity: "alice"})
			require.NoError(t, err)
			source := mesh.Source{ID: mesh.SourceID(info.GetTracks()[0].GetSid()), Kind: mesh.Audio, MIMEType: webrtc.MimeTypeOpus, ClockRate: 48000, Encodings: []mesh.Encoding{{}}}
			for _, from := range []*testNode{west, central} { // The second would relay it.
				remote := us.cascade.Remote("board", source, west.cfg.ID)
				remote.PullFrom(from.cfg.ID)
				subscription := remote.Media().Subscribe(new(line))
				subscription.SetDemand(rtpstream.Demand{Encodings: 1})
				require.Eventually(t, func() bool { return remote.Status().Refusals > 0 }, patience(t), 10*time.Millisecond)
				subscription.Close()
				remote.Close()
			}
			require.Zero(t, us.metric(t, "meridian_cascade_bytes_total"))
		})

		step(t, "a room without a pin takes the detour", func(t *testing.T) {
			carol, dave := join(t, west, "open", "carol", personOptions{}), join(t, central, "open", "dave", personOptions{})
			dave.gets(t, carol)
			time.Sleep(5 * time.Second)
			west.cut(t, central)
			time.Sleep(time.Second)
			dave.gets(t, carol)
			require.Positive(t, flows(us))
			for _, l := range us.cascade.Links() {
				for _, f := range l.Flows {
					require.EqualValues(t, "open", f.Room)
				}
			}
			packets := us.packetsFrom(t, west, central)
			t.Logf("%d packets", packets)
			require.Greater(t, packets, idle+500)
			require.Positive(t, us.metric(t, "meridian_cascade_bytes_total"))
			west.mend(t, central)
		})
	})
}

func TestClientsOfAPinnedRoomAreSentToItsRegions(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startPinMesh(t, nil, "us-east", "eu-west", "eu-central")
		us, west := nodes[0], nodes[1]
		pinned, plain := pinnedToken(t, "board", "alice", europe), pinnedToken(t, "board", "bob", "")
		onlyEurope := func(t *testing.T, jwt string) {
			t.Helper()
			for path, method := range map[string]string{"/v1/edges": http.MethodGet, "/v1/edge": http.MethodPost, "/settings/regions": http.MethodGet} {
				_, body := us.askWith(t, method, path, jwt)
				require.Contains(t, body, west.url, path)
				require.NotContains(t, body, us.url, path)
			}
			_, body := us.askWith(t, http.MethodGet, "/v1/edges?explain=1", jwt)
			var list api.Edges
			require.NoError(t, json.Unmarshal([]byte(body), &list))
			require.Equal(t, []mesh.Region{"eu-central", "eu-west"}, list.Why.Pinned)
			require.Contains(t, list.Why.Text, "pinned to "+europe)
		}

		onlyEurope(t, pinned)
		alice := joinWith(t, us, pinned, "alice", personOptions{})
		require.Eventually(t, func() bool { return us.directory.Knows("board") }, patience(t), 10*time.Millisecond)
		onlyEurope(t, plain)
		require.Len(t, us.explainEdges(t, "room=board").Edges, 2)
		bob := joinWith(t, us, plain, "bob", personOptions{single: true})
		bob.gets(t, alice)
		encoder := newHTTPPeer(t, "board", "encoder")
		encoder.send(t, webrtc.MimeTypeVP8, vp8Frame, time.Second)
		encoder.open(t, us, "/whip/v1")
		for _, who := range []mesh.Identity{"alice", "bob", "encoder"} {
			require.Contains(t, mesh.Pin(europe).Regions(), west.regionOf(t, "board", who))
		}

		step(t, "a pin that cannot be had is refused", func(t *testing.T) {
			join(t, west, "open", "carol", personOptions{silent: true})
			require.Eventually(t, func() bool { return us.directory.Knows("open") }, patience(t), 10*time.Millisecond)
			for _, c := range []struct{ room, regions, want string }{
				{"board", "eu-west", "has to be pinned to eu-west, but it is open in " + europe},
				{"open", europe, "but it is open in all regions"},
				{"new", "eu-west,eu-centarl", "cannot be pinned to eu-centarl: this mesh has no such region"},
				{"new", "eu-west,", "region must have 1 to 63 characters"},
				{"new", strings.Repeat("a,", 16) + "a", "at most 16 regions"},
			} {
				jwt := pinnedToken(t, c.room, "eve", c.regions)
				for _, n := range []*testNode{us, west} {
					require.Contains(t, n.mayJoin(t, jwt), c.want)
					require.Error(t, n.connect(t, jwt))
					_, body := n.askWith(t, http.MethodPost, "/v1/edge", jwt)
					require.Contains(t, body, c.want)
					_, err := n.roomService().CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: c.room, Tags: pinTags(c.regions)})
					require.ErrorContains(t, err, c.want)
				}
			}
			require.Contains(t, us.mayJoin(t, pinnedToken(t, "board", "eve", europe+",us-east")), "success", "the room's regions are among the token's")
		})

		step(t, "participants go only to rooms in the same regions", func(t *testing.T) {
			rooms := west.roomService()
			_, err := rooms.ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: "board", Identity: "alice", DestinationRoom: "open"})
			require.ErrorContains(t, err, "open in all regions")
			_, err = rooms.MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "board", Identity: "alice", DestinationRoom: "open"})
			require.ErrorContains(t, err, "open in all regions")
			_, err = rooms.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "central", Tags: pinTags("eu-central")})
			require.NoError(t, err)
			_, err = rooms.ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: "open", Identity: "carol", DestinationRoom: "central"})
			require.ErrorContains(t, err, "pinned to eu-central, and node eu-west is not there")
			_, err = rooms.ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: "board", Identity: "alice", DestinationRoom: "stage"})
			require.NoError(t, err)
			_, err = rooms.MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "board", Identity: "bob", DestinationRoom: "side"})
			require.NoError(t, err)
			require.Eventually(t, func() bool {
				stage, _ := us.directory.Pin("stage")
				side, _ := us.directory.Pin("side")
				return stage == europe && side == europe && west.regionOf(t, "side", "bob") != ""
			}, patience(t), 10*time.Millisecond)
		})

		step(t, "a room that has ended can be opened with another pin at once", func(t *testing.T) {
			_, err := us.roomService().DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: "open"})
			require.NoError(t, err)
			_, err = us.roomService().CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "open", Tags: pinTags("eu-central")})
			require.NoError(t, err)
		})
		us.hasNothing(t, "alice")
	})
}

func TestPinnedRoomOutlivesItsNodes(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		const secret = "merger with Acme"
		folder := t.TempDir()
		nodes := startPinMesh(t, func(c *node.Config) { c.Media.Recording.Storage.Folder = folder },
			"us-east", "us-west", "ap-south", "eu-west", "eu-central", "eu-central")
		outside, west, central, last := nodes[:3], nodes[3], nodes[4], nodes[5]
		us, ctx := outside[0], t.Context()
		time.Sleep(30 * time.Second) // The voters are chosen.
		for _, name := range []string{"board", "empty", "asked"} {
			_, err := west.roomService().CreateRoom(ctx, &livekit.CreateRoomRequest{Name: name, Metadata: secret, EmptyTimeout: 3600, Tags: pinTags(europe)})
			require.NoError(t, err)
		}
		alice, bob := join(t, west, "board", "alice", personOptions{}), join(t, central, "board", "bob", personOptions{single: true})
		bob.gets(t, alice)
		egress := lksdk.NewEgressClient(west.http(), testKey, testSecret)
		_, err := egress.StartTrackEgress(ctx, &livekit.TrackEgressRequest{
			RoomName: "board", TrackId: bob.LocalParticipant.GetTrackPublication(livekit.TrackSource_MICROPHONE).SID(),
			Output: &livekit.TrackEgressRequest_File{File: &livekit.DirectFileOutput{Filepath: "bob.ogg"}},
		})
		require.NoError(t, err)
		ownerOf := func(room mesh.RoomName) mesh.NodeID {
			e, _ := us.ownership.Lookup(room)
			return e.Owner
		}
		nothingOutside := func(t *testing.T) {
			t.Helper()
			for _, n := range outside {
				n.hasNothing(t, secret)
				require.Zero(t, n.metric(t, "meridian_recording_continued_total"))
			}
		}

		step(t, "the owner fails", func(t *testing.T) {
			require.Equal(t, west.cfg.ID, ownerOf("board"))
			alice.Disconnect()
			kill(t, west)
			require.Eventually(t, func() bool { return ownerOf("board") == central.cfg.ID }, patience(t), 10*time.Millisecond)
			_, err := us.roomService().ListParticipants(ctx, &livekit.ListParticipantsRequest{Room: "asked"})
			require.NoError(t, err)
			require.Contains(t, ownerOf("asked"), "eu-central", "a request from outside has a node inside take over")
			require.Eventually(t, func() bool { return strings.HasPrefix(string(ownerOf("empty")), "eu-central") }, 3*time.Minute, time.Second)
			carol := joinWith(t, us, pinnedToken(t, "board", "carol", europe), "carol", personOptions{silent: true})
			require.Equal(t, secret, carol.Metadata(), "the new owner has the metadata from its own record")
			carol.gets(t, bob)
			carol.Disconnect()
			nothingOutside(t)
		})

		step(t, "a drain moves the client, the owner and the recording within the regions", func(t *testing.T) {
			central.askDrain(t, http.MethodPost, "/v1/drain")
			require.Eventually(t, func() bool {
				return last.rooms.Find("board") != nil && central.rooms.Attached() == 0 && ownerOf("board") == last.cfg.ID && last.metric(t, "meridian_recording_open") == 1
			}, patience(t), 10*time.Millisecond)
			nothingOutside(t)
		})

		step(t, "the last node keeps its clients while it drains", func(t *testing.T) {
			last.askDrain(t, http.MethodPost, "/v1/drain")
			time.Sleep(10 * time.Second)
			require.Zero(t, last.drainStatus(t).Asked)
			require.Contains(t, last.mayJoin(t, pinnedToken(t, "board", "dave", "")), noneInEurope)
		})

		step(t, "clients are refused when all its regions are down", func(t *testing.T) {
			bob.Disconnect()
			central.stop()
			kill(t, last)
			require.Eventually(t, func() bool { return len(us.gossip.Members()) == len(outside) }, patience(t), time.Second)
			for _, jwt := range []string{pinnedToken(t, "empty", "dave", ""), pinnedToken(t, "new", "dave", europe)} {
				require.Contains(t, us.mayJoin(t, jwt), noneInEurope)
				status, body := us.askWith(t, http.MethodPost, "/v1/edge", jwt)
				require.Equal(t, http.StatusServiceUnavailable, status)
				require.Contains(t, body, noneInEurope)
			}
			status, body := newHTTPPeer(t, "empty", "encoder").offer(t, us, "/whip/v1")
			require.Equal(t, http.StatusServiceUnavailable, status)
			require.Contains(t, body, noneInEurope)
			_, err := us.roomService().CreateRoom(ctx, &livekit.CreateRoomRequest{Name: "new", Tags: pinTags(europe)})
			require.ErrorContains(t, err, noneInEurope)
			nothingOutside(t)
		})
	})
}

// A node that is cut off does not learn of the pin, and opens a room of the same name for its client.
func TestNodeThatLearnsOfAPinTooLateGetsNothing(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startPinMesh(t, nil, "eu-west", "eu-central", "us-east")
		west, central, us := nodes[0], nodes[1], nodes[2]
		time.Sleep(10 * time.Second)
		us.cut(t, west, central)
		time.Sleep(5 * time.Second)
		alice := joinWith(t, west, pinnedToken(t, "board", "alice", europe), "alice", personOptions{})
		bob := join(t, us, "board", "bob", personOptions{silent: true})
		require.NotNil(t, us.rooms.Find("board"))
		leaked := false
		us.mend(t, west, central)
		require.Eventually(t, func() bool {
			for _, r := range us.directory.Rooms() {
				leaked = leaked || r.Remote > 0 || flows(us) > 0
			}
			return mesh.Pin(europe).Allows(west.regionOf(t, "board", "bob"))
		}, patience(t), time.Millisecond)
		bob.gets(t, alice)
		require.False(t, leaked)
		require.Empty(t, us.directory.Rooms())
	})
}

// Without a quorum no room has an entry, and the nodes of a room find each other.
func TestPinHoldsWithoutAQuorum(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		fiveFixed := func(c *node.Config) { c.Ephemeral = c.Region == "us-east" } // Of six fixed nodes, any five may vote.
		nodes := startPinMesh(t, fiveFixed, "af-south", "ap-south", "ca-east", "eu-west", "eu-central", "us-east")
		time.Sleep(30 * time.Second)
		west, central, us := nodes[3], nodes[4], nodes[5]
		kill(t, nodes[:3]...)
		time.Sleep(10 * time.Second)
		require.False(t, west.ownership.Status().Ready, "the voters are %v", west.ownership.Status().Voters)
		alice := joinWith(t, west, pinnedToken(t, "board", "alice", europe), "alice", personOptions{})
		bob, carol := join(t, central, "board", "bob", personOptions{silent: true}), join(t, us, "board", "carol", personOptions{silent: true})
		bob.gets(t, alice)
		carol.gets(t, alice)
		require.Contains(t, mesh.Pin(europe).Regions(), west.regionOf(t, "board", "carol"))
		require.Eventually(t, func() bool { return len(us.directory.Rooms()) == 0 }, patience(t), 100*time.Millisecond)
		require.Zero(t, us.metric(t, "meridian_cascade_bytes_total"))
		pin, _ := central.directory.Pin("board")
		require.EqualValues(t, europe, pin, "a node of the regions takes the pin from the others")
	})
}

func TestTokenIsRefusedIfItsRecordingWouldLeaveItsRegions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		folder := t.TempDir()
		n := startPinMesh(t, func(c *node.Config) { c.Media.Recording.Compose, c.Media.Recording.Storage.Folder = "worker", folder }, "eu-west")[0]
		jwt := mintFor(t, "board", token.Claims{
			Identity: "alice", RoomConfig: []byte(`{"tags":{"meridian.regions":"eu-west"},"egress":{"room":{"fileOutputs":[{"filepath":"board.mp4"}]}}}`),
		})
		require.Contains(t, n.mayJoin(t, jwt), "workers may compose anywhere")
	})
}
