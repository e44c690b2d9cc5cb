package test

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/sfu"
)

func dataPacket(handle, frame uint16, payload string) []byte {
	b := make([]byte, 12, 64)
	b[0] = 3 << 3 // a frame in one packet
	binary.BigEndian.PutUint16(b[2:], handle)
	binary.BigEndian.PutUint16(b[4:], frame)
	binary.BigEndian.PutUint16(b[6:], frame)
	return append(b, payload...)
}

// A data track is published, listed, subscribed to in both regions and forwarded with a handle for each client, until it ends.
func TestDataTracksCrossRegions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		alice := joinForData(t, nodes[0], "telemetry", "alice")
		bob := joinForData(t, nodes[0], "telemetry", "bob")
		chandra := joinForData(t, nodes[1], "telemetry", "chandra")

		publish := func(handle uint32, name string) {
			alice.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_PublishDataTrackRequest{PublishDataTrackRequest: &livekit.PublishDataTrackRequest{
				PubHandle: handle, Name: name, Schema: &livekit.DataTrackSchemaId{Name: "pose"},
			}}})
		}
		publish(7, "lidar")
		info := answered(alice, "published", func(m *livekit.SignalResponse) *livekit.DataTrackInfo {
			return m.GetPublishDataTrackResponse().GetInfo()
		})
		require.Regexp(t, "^DTR_", info.GetSid())
		require.EqualValues(t, 7, info.GetPubHandle())
		require.Equal(t, "pose", info.GetSchema().GetName())
		for _, tc := range []struct {
			handle uint32
			name   string
			reason livekit.RequestResponse_Reason
		}{
			{7, "other", livekit.RequestResponse_DUPLICATE_HANDLE},
			{8, "lidar", livekit.RequestResponse_DUPLICATE_NAME},
			{0, "other", livekit.RequestResponse_INVALID_HANDLE},
			{1 << 16, "other", livekit.RequestResponse_INVALID_HANDLE},
			{8, "", livekit.RequestResponse_INVALID_NAME},
		} {
			publish(tc.handle, tc.name)
			answered(alice, tc.reason.String(), func(m *livekit.SignalResponse) *livekit.RequestResponse {
				if r := m.GetRequestResponse(); r.GetReason() == tc.reason && r.GetPublishDataTrack().GetPubHandle() == tc.handle {
					return r
				}
				return nil
			})
		}

		subscribe := func(c *dataClient, want bool) {
			c.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_UpdateDataSubscription{UpdateDataSubscription: &livekit.UpdateDataSubscription{
				Updates: []*livekit.UpdateDataSubscription_Update{{TrackSid: info.GetSid(), Subscribe: want}},
			}}})
		}
		handle := map[*dataClient]uint16{}
		for _, c := range []*dataClient{bob, chandra} {
			c.eventually("knows the track", func() bool {
				p := c.people["alice"]
				return len(p.GetDataTracks()) == 1 && p.GetDataTracks()[0].GetSchema().GetName() == "pose"
			})
			subscribe(c, true)
			answered(c, "handle", func(m *livekit.SignalResponse) *livekit.DataTrackSubscriberHandles {
				for h, of := range m.GetDataTrackSubscriberHandles().GetSubHandles() {
					if of.GetTrackSid() == info.GetSid() && of.GetPublisherIdentity() == "alice" {
						handle[c] = uint16(h)
						return m.GetDataTrackSubscriberHandles()
					}
				}
				return nil
			})
		}
		frame := uint16(0)
		send := func() {
			frame++
			require.NoError(t, alice.up[sfu.LabelDataTracks].Send(dataPacket(7, frame, "point")))
			require.NoError(t, alice.up[sfu.LabelDataTracks].Send(dataPacket(9, frame, "of no track")))
		}
		count := func(c *dataClient) int { c.mu.Lock(); defer c.mu.Unlock(); return len(c.got[sfu.LabelDataTracks]) }
		require.Eventually(t, func() bool { send(); return count(bob) > 5 && count(chandra) > 5 }, patience(t), 10*time.Millisecond)
		for c, h := range handle {
			c.note(func() {
				for _, b := range c.got[sfu.LabelDataTracks] {
					require.Equal(t, "point", string(b[12:]))
					require.Equal(t, h, binary.BigEndian.Uint16(b[2:]))
				}
			})
		}
		require.Zero(t, count(alice))

		for _, may := range []bool{false, true} { // the subscription resumes when the permission is granted again
			bob.note(func() { bob.answers = nil })
			allow(t, nodes[0], "telemetry", "bob", &livekit.ParticipantPermission{CanSubscribe: may, CanPublishData: true})
			bob.eventually("is told of its data tracks", func() bool {
				return slices.ContainsFunc(bob.answers, func(m *livekit.SignalResponse) bool {
					h := m.GetDataTrackSubscriberHandles()
					return h != nil && (len(h.GetSubHandles()) == 1) == may
				})
			})
		}

		alice.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_UnpublishDataTrackRequest{UnpublishDataTrackRequest: &livekit.UnpublishDataTrackRequest{PubHandle: 7}}})
		answered(alice, "unpublished", func(m *livekit.SignalResponse) *livekit.DataTrackInfo {
			return m.GetUnpublishDataTrackResponse().GetInfo()
		})
		for _, c := range []*dataClient{bob, chandra} {
			c.eventually("the track is gone", func() bool { return len(c.people["alice"].GetDataTracks()) == 0 })
		}
	})
}

// A client that resumed repeats messages that may have been lost. The other clients receive each message once, in order.
func TestRepeatedDataIsDropped(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		alice, bob, chandra := joinForData(t, nodes[0], "chat", "alice"), joinForData(t, nodes[0], "chat", "bob"), joinForData(t, nodes[1], "chat", "chandra")
		alice.eventually("both are here", func() bool { return alice.people["bob"] != nil && alice.people["chandra"] != nil })
		chandra.eventually("alice is here", func() bool { return chandra.people["alice"] != nil })
		send := func(sequence uint32, text string) {
			b, err := proto.Marshal(&livekit.DataPacket{Sequence: sequence, Value: &livekit.DataPacket_User{User: &livekit.UserPacket{Payload: []byte(text)}}})
			require.NoError(t, err)
			require.NoError(t, alice.up["_reliable"].Send(b))
		}
		for i, text := range []string{"a", "b", "c"} {
			send(uint32(i+1), text)
		}
		send(2, "b")
		send(3, "c")
		send(4, "d")
		send(0, "without a number")
		send(0, "without a number")
		for _, c := range []*dataClient{bob, chandra} {
			texts := func() (out []string) {
				for _, b := range c.got["_reliable"] {
					p := new(livekit.DataPacket)
					require.NoError(t, proto.Unmarshal(b, p))
					require.Equal(t, "alice", p.GetParticipantIdentity())
					out = append(out, string(p.GetUser().GetPayload()))
				}
				return out
			}
			c.eventually("six messages", func() bool { return len(c.got["_reliable"]) >= 6 })
			c.note(func() {
				require.Equal(t, []string{"a", "b", "c", "d", "without a number", "without a number"}, texts())
			})
		}
		require.Equal(t, webrtc.DataChannelStateOpen, alice.up["_reliable"].ReadyState())
	})
}

// Older clients address messages by participant ID, in the deprecated fields.
func TestDataAddressedByParticipantID(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		alice, bob, chandra := joinForData(t, nodes[0], "psst", "alice"), joinForData(t, nodes[0], "psst", "bob"), joinForData(t, nodes[1], "psst", "chandra")
		alice.eventually("both are here", func() bool { return alice.people["bob"] != nil && alice.people["chandra"] != nil })
		send := func(text string, to ...string) {
			b, err := proto.Marshal(&livekit.DataPacket{Value: &livekit.DataPacket_User{User: &livekit.UserPacket{Payload: []byte(text), DestinationSids: to}}}) //nolint:staticcheck // sent by older clients
			require.NoError(t, err)
			require.NoError(t, alice.up["_reliable"].Send(b))
		}
		var chandraID string
		alice.note(func() { chandraID = alice.people["chandra"].Sid })
		send("for chandra", chandraID)
		send("for nobody", "PA_gone")
		send("for all")
		for c, want := range map[*dataClient][]string{bob: {"for all"}, chandra: {"for chandra", "for all"}} {
			var texts []string
			c.eventually("the last message", func() bool {
				texts = nil
				for _, b := range c.got["_reliable"] {
					p := new(livekit.DataPacket)
					require.NoError(t, proto.Unmarshal(b, p))
					texts = append(texts, string(p.GetUser().GetPayload()))
				}
				return slices.Contains(texts, "for all")
			})
			require.Equal(t, want, texts)
		}
	})
}
