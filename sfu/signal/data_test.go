//nolint:staticcheck // the deprecated fields have to be right as well
package signal

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

var dataSender = mesh.Participant{ID: "PA_1", Identity: "alice", Permission: mesh.Permission{CanPublishData: true}}

func resolveBob(id mesh.ParticipantID) (mesh.Identity, bool) { return "bob", id == "PA_bob" }

func stamp(t *testing.T, p *livekit.DataPacket, reliable bool, sender mesh.Participant) (mesh.DataMessage, *livekit.DataPacket) {
	t.Helper()
	raw, err := proto.Marshal(p)
	require.NoError(t, err)
	m, err := StampData(raw, reliable, sender, resolveBob)
	require.NoError(t, err)
	out := new(livekit.DataPacket)
	require.NoError(t, proto.Unmarshal(m.Payload, out))
	return m, out
}

func TestStampData(t *testing.T) {
	user := func(u *livekit.UserPacket) *livekit.DataPacket_User { return &livekit.DataPacket_User{User: u} }

	t.Run("overwrites the sender and keeps the rest", func(t *testing.T) {
		m, p := stamp(t, &livekit.DataPacket{
			ParticipantIdentity: "mallory", ParticipantSid: "PA_9", Kind: livekit.DataPacket_LOSSY, Sequence: 7,
			Value: user(&livekit.UserPacket{ParticipantIdentity: "mallory", ParticipantSid: "PA_9", Payload: []byte("hi"), Topic: new("t"), Nonce: []byte{1}}),
		}, true, dataSender)
		require.True(t, proto.Equal(&livekit.DataPacket{
			ParticipantIdentity: "alice", ParticipantSid: "PA_1", Kind: livekit.DataPacket_RELIABLE, Sequence: 7,
			Value: user(&livekit.UserPacket{ParticipantIdentity: "alice", ParticipantSid: "PA_1", Payload: []byte("hi"), Topic: new("t"), Nonce: []byte{1}}),
		}, p))
		require.Equal(t, mesh.ParticipantID("PA_1"), m.Sender)
		require.True(t, m.Reliable)
		require.Empty(t, m.Destinations)
	})
	t.Run("marks an encrypted message as such", func(t *testing.T) {
		for sent, want := range map[livekit.Encryption_Type]livekit.Encryption_Type{
			livekit.Encryption_NONE: livekit.Encryption_GCM, livekit.Encryption_CUSTOM: livekit.Encryption_CUSTOM,
		} {
			sealed := &livekit.EncryptedPacket{EncryptionType: sent, EncryptedValue: []byte("x")}
			_, p := stamp(t, &livekit.DataPacket{Value: &livekit.DataPacket_EncryptedPacket{EncryptedPacket: sealed}}, true, dataSender)
			require.Equal(t, want, p.GetEncryptedPacket().GetEncryptionType())
			require.Equal(t, []byte("x"), p.GetEncryptedPacket().GetEncryptedValue())
		}
	})
	t.Run("removes a hidden sender", func(t *testing.T) {
		hidden := dataSender
		hidden.Permission.Hidden = true
		m, p := stamp(t, &livekit.DataPacket{ParticipantIdentity: "x", ParticipantSid: "y", Value: user(&livekit.UserPacket{ParticipantIdentity: "x", ParticipantSid: "y"})}, false, hidden)
		require.Empty(t, p.GetParticipantIdentity()+p.GetParticipantSid()+p.GetUser().GetParticipantIdentity()+p.GetUser().GetParticipantSid())
		require.Equal(t, livekit.DataPacket_LOSSY, p.GetKind())
		require.Equal(t, mesh.ParticipantID("PA_1"), m.Sender, "the mesh needs the sender, to which it does not send the message back")
	})
	t.Run("copies the destinations to old and new fields", func(t *testing.T) {
		m, p := stamp(t, &livekit.DataPacket{Value: user(&livekit.UserPacket{DestinationIdentities: []string{"c", "b", "c"}})}, true, dataSender)
		require.Equal(t, []mesh.Identity{"b", "c"}, m.Destinations)
		require.Equal(t, []string{"c", "b", "c"}, p.GetDestinationIdentities())
		m, p = stamp(t, &livekit.DataPacket{DestinationIdentities: []string{"b"}, Value: user(&livekit.UserPacket{DestinationIdentities: []string{"z"}})}, true, dataSender)
		require.Equal(t, []mesh.Identity{"b"}, m.Destinations)
		require.Equal(t, []string{"b"}, p.GetUser().GetDestinationIdentities())
	})
	t.Run("finds the identities of destinations named by ID", func(t *testing.T) {
		m, p := stamp(t, &livekit.DataPacket{Value: user(&livekit.UserPacket{DestinationSids: []string{"PA_bob", "PA_2", "PA_bob"}})}, true, dataSender)
		require.Equal(t, []mesh.Identity{"bob"}, m.Destinations)
		require.Equal(t, []string{"bob"}, p.GetDestinationIdentities())
		require.Equal(t, []string{"bob"}, p.GetUser().GetDestinationIdentities())
		m, _ = stamp(t, &livekit.DataPacket{Value: user(&livekit.UserPacket{DestinationIdentities: []string{"c"}, DestinationSids: []string{"PA_bob"}})}, true, dataSender)
		require.Equal(t, []mesh.Identity{"bob", "c"}, m.Destinations)
	})
	t.Run("keeps the author that an agent names", func(t *testing.T) {
		chat := &livekit.DataPacket{ParticipantIdentity: "bob", Value: &livekit.DataPacket_ChatMessage{ChatMessage: &livekit.ChatMessage{Message: "hi"}}}
		_, p := stamp(t, chat, true, dataSender)
		require.Equal(t, "alice", p.GetParticipantIdentity())
		agent := dataSender
		agent.Kind = "agent"
		_, p = stamp(t, chat, true, agent)
		require.Equal(t, "bob", p.GetParticipantIdentity())
		chat.ParticipantIdentity = ""
		_, p = stamp(t, chat, true, agent)
		require.Equal(t, "alice", p.GetParticipantIdentity())
		_, p = stamp(t, &livekit.DataPacket{ParticipantIdentity: "bob", Value: user(&livekit.UserPacket{})}, true, agent)
		require.Equal(t, "alice", p.GetParticipantIdentity())
	})
	t.Run("marks metrics", func(t *testing.T) {
		m, _ := stamp(t, &livekit.DataPacket{Value: &livekit.DataPacket_Metrics{Metrics: &livekit.MetricsBatch{}}}, true, dataSender)
		require.True(t, m.Metrics)
		m, _ = stamp(t, &livekit.DataPacket{Value: user(&livekit.UserPacket{})}, true, dataSender)
		require.False(t, m.Metrics)
	})
	t.Run("keeps unknown fields", func(t *testing.T) {
		m, err := StampData([]byte{0xc2, 0x3e, 0x01, 'x'}, true, dataSender, resolveBob) // field 1000, one byte
		require.NoError(t, err)
		require.Contains(t, string(m.Payload), "\xc2\x3e\x01x")
	})
}

func TestStampDataRefuses(t *testing.T) {
	raw := func(p *livekit.DataPacket) []byte {
		b, err := proto.Marshal(p)
		require.NoError(t, err)
		return b
	}
	for name, tc := range map[string]struct {
		raw  []byte
		want error
	}{
		"garbage":             {[]byte{0xff, 0xff}, ErrDataMalformed},
		"empty":               {nil, ErrDataMalformed},
		"no value":            {raw(&livekit.DataPacket{Sequence: 1}), ErrDataMalformed},
		"too large":           {make([]byte, MaxDataBytes+1), ErrDataTooLarge},
		"speaker":             {raw(&livekit.DataPacket{Value: &livekit.DataPacket_Speaker{Speaker: &livekit.ActiveSpeakerUpdate{}}}), ErrDataDropped},
		"transcription":       {raw(&livekit.DataPacket{Value: &livekit.DataPacket_Transcription{Transcription: &livekit.Transcription{}}}), ErrDataDropped},
		"no destination here": {raw(&livekit.DataPacket{Value: &livekit.DataPacket_User{User: &livekit.UserPacket{DestinationSids: []string{"PA_2"}}}}), ErrDataDropped},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := StampData(tc.raw, true, dataSender, resolveBob)
			require.ErrorIs(t, err, tc.want)
		})
	}
	_, err := StampData(raw(&livekit.DataPacket{Value: &livekit.DataPacket_User{User: &livekit.UserPacket{}}}), true, mesh.Participant{}, resolveBob)
	require.ErrorIs(t, err, ErrDataNotAllowed)
}

func TestDataSequence(t *testing.T) {
	raw, err := proto.Marshal(&livekit.DataPacket{Sequence: 70000, ParticipantIdentity: "x", Value: &livekit.DataPacket_User{User: &livekit.UserPacket{Payload: []byte("hi"), Nonce: []byte("n")}}})
	require.NoError(t, err)
	require.EqualValues(t, 70000, DataSequence(raw))
	require.Equal(t, "n", DataNonce(raw))
	for _, malformed := range [][]byte{nil, {0x80}, {0xff, 0xff}, {0x80, 0x01, 0x80}, append(raw, 0x0a, 0x70)} {
		require.Zero(t, DataSequence(malformed))
	}
	require.EqualValues(t, dataSequenceField, (&livekit.DataPacket{}).ProtoReflect().Descriptor().Fields().ByName("sequence").Number())
}

func TestDataTrackInfoRoundTrip(t *testing.T) {
	p := publishData(&livekit.PublishDataTrackRequest{
		PubHandle: 5, Name: "pose", Encryption: livekit.Encryption_GCM, Schema: &livekit.DataTrackSchemaId{Name: "s"},
		FrameEncoding: &livekit.DataTrackFrameEncoding{Value: &livekit.DataTrackFrameEncoding_Custom{Custom: "c"}},
	})
	info := dataTrackInfo(&mesh.DataTrack{ID: "DTR_1", Handle: uint16(p.Handle), Name: p.Name, Encryption: p.Encryption, Format: p.Format})
	require.True(t, proto.Equal(&livekit.DataTrackInfo{
		Sid: "DTR_1", PubHandle: 5, Name: "pose", Encryption: livekit.Encryption_GCM, Schema: &livekit.DataTrackSchemaId{Name: "s"},
		FrameEncoding: &livekit.DataTrackFrameEncoding{Value: &livekit.DataTrackFrameEncoding_Custom{Custom: "c"}},
	}, info), info)
	require.Equal(t, "DTR_1", dataTrackInfo(&mesh.DataTrack{ID: "DTR_1", Format: []byte{0xff}}).GetSid(), "an invalid format is ignored")
	updates, err := dataSubscriptions(&livekit.UpdateDataSubscription{Updates: []*livekit.UpdateDataSubscription_Update{
		{TrackSid: "DTR_1", Subscribe: true, Options: &livekit.DataTrackSubscriptionOptions{TargetFps: proto.Uint32(5)}}, {TrackSid: "DTR_2"},
	}})
	require.NoError(t, err)
	require.Equal(t, []DataSubscription{{"DTR_1", true, 5}, {"DTR_2", false, 0}}, updates)
	_, err = dataSubscriptions(&livekit.UpdateDataSubscription{Updates: make([]*livekit.UpdateDataSubscription_Update, maxListed+1)})
	require.Error(t, err)
}
