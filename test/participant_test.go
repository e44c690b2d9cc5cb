package test

import (
	"encoding/binary"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// line is a new kind of participant, like a telephone line. It plays a tone, and counts the packets of sound that it gets.
type line struct {
	participant.Passive
	participant.Seat
	heard, reason atomic.Int32
	muted, drains atomic.Bool
	sounds        map[mesh.SourceID]*rtpstream.Subscription // owned by the room's goroutine
}

func dial(t *testing.T, n *testNode, room mesh.RoomName, name mesh.Identity) (l *line, err error) {
	l = &line{sounds: map[mesh.SourceID]*rtpstream.Subscription{}}
	l.Seat, err = n.Parts().Entrance.Enter(t.Context(), participant.Request{
		Room: room, Identity: name, Kind: "sip", AutoSubscribe: true, Permission: mesh.Permission{CanPublish: true, CanSubscribe: true},
	}, l)
	return l, err
}

// play publishes a tone until its source ends.
func (l *line) play() (*rtpstream.Source, error) {
	tone, err := l.Publish(mesh.Source{Kind: mesh.Audio, Type: mesh.SourceMicrophone, MIMEType: "audio/opus", ClockRate: 48000}, l)
	if err != nil {
		return nil, err
	}
	go func() {
		var pool rtpstream.Pool
		for i := uint32(0); ; i++ {
			select {
			case <-tone.Done():
				return
			case <-time.After(20 * time.Millisecond):
			}
			p := pool.Get()
			b := binary.BigEndian.AppendUint16(append(p.Buffer()[:0], 0x80, 111), uint16(i)) // RFC 3550 §5.1
			b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, i*960), 1)
			if p.Parse(len(append(b, opusFrame(0)...))) == nil {
				p.Arrival = l.Now()
				tone.Stream(0).Write(p)
			}
			p.Release()
		}
	}()
	return tone, nil
}

func (l *line) Subscribed(_ mesh.ParticipantID, source mesh.Source, media *rtpstream.Source) {
	if l.Unsubscribed(source.ID); source.Kind == mesh.Audio {
		l.sounds[source.ID] = media.Subscribe(l)
		l.sounds[source.ID].SetDemand(rtpstream.Everything(rtpstream.AllEncodings))
	}
}

func (l *line) Unsubscribed(id mesh.SourceID) {
	if sub := l.sounds[id]; sub != nil {
		sub.Close()
		delete(l.sounds, id)
	}
}

func (l *line) Muted(_ mesh.SourceID, muted bool)               { l.muted.Store(muted) }
func (l *line) Recorded(mesh.ConsentPolicy) bool                { return true }
func (l *line) Draining(deadline time.Time)                     { l.drains.Store(deadline.After(time.Now())) }
func (l *line) Left(reason int32)                               { l.reason.Store(reason) }
func (l *line) WritePacket(*rtpstream.Packet)                   { l.heard.Add(1) }
func (l *line) RequestKeyframe(uint8, rtpstream.KeyframeReason) {}
func (l *line) DemandChanged()                                  {}

// grows reports whether a count of packets grows, once the mesh has had time to settle.
func grows[T int32 | int64](count func() T) bool {
	time.Sleep(3 * time.Second)
	before := count()
	time.Sleep(time.Second)
	return count() > before
}

// A kind that the rooms do not know is heard and hears on other nodes, takes a seat, and obeys the server API.
func TestNewKindOfParticipant(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		api := eu.admin(t, "r", "second")
		_, err := lksdk.NewRoomServiceClient(eu.http(), testKey, testSecret).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "r", MaxParticipants: 3})
		require.NoError(t, err)
		us.knows(t, "r")
		caller, err := dial(t, us, "r", "caller")
		require.NoError(t, err)
		tone, err := caller.play()
		require.NoError(t, err)
		listener, err := dial(t, eu, "r", "listener")
		require.NoError(t, err)
		require.True(t, grows(listener.heard.Load))

		alice := join(t, eu, "r", "alice", personOptions{})
		atAlice := alice.counter("caller", "audio").Load
		require.True(t, grows(atAlice))
		require.True(t, grows(caller.heard.Load))
		info, err := api.GetParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "r", Identity: "caller"})
		require.NoError(t, err)
		require.Equal(t, livekit.ParticipantInfo_SIP, info.Kind)

		_, err = dial(t, us, "r", "fourth")
		require.ErrorIs(t, err, signal.ErrRoomFull)
		require.Error(t, eu.connect(t, mintFor(t, "r", token.Claims{Identity: "fourth"})))

		bob := join(t, eu, "second", "bob", personOptions{silent: true})
		_, err = api.ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: "r", Identity: "caller", DestinationRoom: "second"})
		require.NoError(t, err)
		atBob := bob.counter("caller", "audio").Load
		require.True(t, grows(atBob))

		_, err = eu.admin(t, "second", "").MutePublishedTrack(t.Context(), &livekit.MuteRoomTrackRequest{Room: "second", Identity: "caller", TrackSid: tone.Info.ID, Muted: true})
		require.NoError(t, err)
		require.False(t, grows(atAlice), "it is muted in all rooms")
		require.True(t, caller.muted.Load())
		caller.Mute(mesh.SourceID(tone.Info.ID), false)
		require.True(t, grows(atAlice))
		_, err = api.MutePublishedTrack(t.Context(), &livekit.MuteRoomTrackRequest{Room: "r", Identity: "caller", TrackSid: tone.Info.ID, Muted: true})
		require.NoError(t, err)
		require.False(t, grows(atBob))

		_, err = api.RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "r", Identity: "caller"})
		require.NoError(t, err)
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			assert.EqualValues(c, livekit.DisconnectReason_PARTICIPANT_REMOVED, caller.reason.Load())
			assert.Nil(c, alice.GetParticipantByIdentity("caller"))
			assert.Nil(c, bob.GetParticipantByIdentity("caller"))
			assert.Zero(c, us.rooms.Attached())
		}, patience(t), 10*time.Millisecond)
		_, err = caller.play()
		require.ErrorContains(t, err, "has left")
		fourth, err := dial(t, us, "r", "fourth")
		require.NoError(t, err, "its seat is free")
		fourth.Leave()
		require.True(t, grows(listener.heard.Load))
		_, err = api.RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "r", Identity: "listener"})
		require.NoError(t, err)
		require.False(t, grows(listener.heard.Load), "it hears alice, who is on its node, after it has left")
		require.Eventually(t, func() bool { return us.rooms.Attached() == 0 }, patience(t), 10*time.Millisecond)
	})
}

// The rules of the node and the permissions hold for a new kind as for a client.
func TestNewKindFollowsTheRules(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		_, err := dial(t, us, "r", "")
		require.ErrorContains(t, err, "identity")
		first, err := dial(t, us, "r", "caller")
		require.NoError(t, err)
		caller, err := dial(t, us, "r", "caller")
		require.NoError(t, err)
		require.EqualValues(t, livekit.DisconnectReason_DUPLICATE_IDENTITY, first.reason.Load())
		listener, err := dial(t, eu, "r", "listener")
		require.NoError(t, err)

		tone, err := caller.play()
		require.NoError(t, err)
		id := mesh.SourceID(tone.Info.ID)
		for _, want := range []bool{false, true} {
			listener.Subscribe([]mesh.SourceID{id}, want)
			require.Equal(t, want, grows(listener.heard.Load))
		}
		rec, req := participant.NewRecorder("r", "recorder", mesh.ConsentTold)
		seat, err := eu.Parts().Entrance.Enter(t.Context(), req, rec)
		require.NoError(t, err)
		recorder := seat.(participant.Member)
		told := func(p *mesh.Participant, _ *mesh.Source) bool { return p.Attributes[mesh.RecordingAttribute] != "" }
		require.Eventually(t, func() bool { return recorder.Look(told).Media[id] != nil }, patience(t), 10*time.Millisecond)
		caller.Unpublish(id)
		<-tone.Done()

		tone, err = caller.play()
		require.NoError(t, err)
		allow(t, eu, "r", "caller", &livekit.ParticipantPermission{CanSubscribe: true})
		<-tone.Done()
		_, err = caller.play()
		require.ErrorContains(t, err, "may not publish")
		_, err = eu.admin(t, "r", "second").MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "r", Identity: "caller", DestinationRoom: "second"})
		require.ErrorContains(t, err, "no client")

		us.askDrain(t, "POST", "/v1/drain?within=1h")
		_, err = dial(t, us, "r", "late")
		require.ErrorContains(t, err, "draining")
		require.Eventually(t, caller.drains.Load, patience(t), 10*time.Millisecond)
		require.False(t, listener.drains.Load())
		_, err = lksdk.NewRoomServiceClient(eu.http(), testKey, testSecret).DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: "r"})
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			return caller.reason.Load() == int32(livekit.DisconnectReason_ROOM_DELETED) && listener.reason.Load() == caller.reason.Load()
		}, patience(t), 10*time.Millisecond)
		require.True(t, recorder.Look(told).Closed)
	})
}
