package test

import (
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// ingress is a participant without WebRTC that keeps what its room tells it.
type ingress struct {
	participant.Passive
	participant.Member
	keyframes atomic.Int32 // received

	mu     sync.Mutex
	roster map[mesh.Identity]mesh.Participant // guarded by mu
	data   []string                           // guarded by mu
}

var ingressPermission = mesh.Permission{CanPublish: true, CanSubscribe: true, CanPublishData: true, CanUpdateMetadata: true}

func enterIngress(t *testing.T, n *testNode, name mesh.Identity, p mesh.Permission) *ingress {
	t.Helper()
	in := &ingress{roster: map[mesh.Identity]mesh.Participant{}}
	seat, err := n.Parts().Entrance.Enter(t.Context(), participant.Request{
		Room: "r", Identity: name, Kind: "ingress", Protocol: "rtmp", AutoSubscribe: true, Permission: p,
	}, in)
	require.NoError(t, err)
	in.Member = seat.(participant.Member)
	t.Cleanup(in.Leave)
	return in
}

func (in *ingress) RosterChanged(changed []mesh.Participant) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, p := range changed {
		if in.roster[p.Identity] = p; p.State == mesh.StateDisconnected {
			delete(in.roster, p.Identity)
		}
	}
}

func (in *ingress) DataReceived(m mesh.DataMessage) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if p := new(livekit.DataPacket); proto.Unmarshal(m.Payload, p) == nil {
		in.data = append(in.data, p.GetParticipantIdentity()+": "+string(p.GetUser().GetPayload()))
	}
}

func (in *ingress) Subscribed(_ mesh.ParticipantID, _ mesh.Source, media *rtpstream.Source) {
	media.Subscribe(in).SetDemand(rtpstream.Everything(rtpstream.AllEncodings))
}

func (in *ingress) WritePacket(p *rtpstream.Packet) {
	if in.Meter(0, uint64(len(p.Raw()))); p.Keyframe {
		in.keyframes.Add(1)
	}
}

func (*ingress) RequestKeyframe(uint8, rtpstream.KeyframeReason) {}
func (*ingress) DemandChanged()                                  {}

// settled returns the roster and the messages, once the mesh has had time to deliver them.
func (in *ingress) settled() (map[mesh.Identity]mesh.Participant, []string) {
	time.Sleep(3 * time.Second)
	in.mu.Lock()
	defer in.mu.Unlock()
	return maps.Clone(in.roster), slices.Clone(in.data)
}

func (in *ingress) camera(t *testing.T) *participant.Track {
	t.Helper()
	track, err := participant.PublishTrack(in, mesh.Source{Kind: mesh.Video, Type: mesh.SourceCamera, MIMEType: "video/H264", ClockRate: 90000}, in)
	require.NoError(t, err)
	return track
}

// h264Packet returns a frame in one packet: a STAP-A of SPS, PPS and IDR slice, or a non-IDR slice (RFC 6184 §5.6, §5.7.1).
func h264Packet(t *testing.T, i uint16, keyframe bool) []byte {
	p := rtp.Packet{Header: rtp.Header{Version: 2, Marker: true, SSRC: 1, SequenceNumber: i, Timestamp: uint32(i) * 3000}, Payload: []byte{0x41, 0x9a}}
	if keyframe {
		p.Payload = []byte{0x78, 0, 2, 0x67, 0x42, 0, 2, 0x68, 0xce, 0, 2, 0x65, 0x88}
	}
	raw, err := p.Marshal()
	require.NoError(t, err)
	return raw
}

func TestMemberKeyframesAreDetectedAndBytesMetered(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		obs, viewer := enterIngress(t, nodes[0], "obs", ingressPermission), enterIngress(t, nodes[1], "viewer", ingressPermission)
		camera := obs.camera(t)
		viewer.settled()
		var sent uint64
		for i := range uint16(30) {
			raw := h264Packet(t, i, i%10 == 0)
			require.NoError(t, camera.WriteRTP(0, raw))
			sent += uint64(len(raw))
			time.Sleep(33 * time.Millisecond)
		}
		require.ErrorIs(t, camera.WriteRTP(1, h264Packet(t, 30, false)), participant.ErrNoEncoding)
		require.ErrorIs(t, camera.WriteRTP(0, []byte{0x80}), rtpstream.ErrPacketTooShort)
		require.ErrorIs(t, camera.WriteRTP(0, make([]byte, 2000)), rtpstream.ErrPacketTooLong)
		viewer.settled()
		require.EqualValues(t, 3, viewer.keyframes.Load())
		for _, when := range []string{"in the room", "after leaving"} {
			us, eu := nodes[0].rooms.Tally()[mesh.DefaultProject], nodes[1].rooms.Tally()[mesh.DefaultProject]
			require.Equal(t, []uint64{sent, 0, 0, sent}, []uint64{us.BytesIn, us.BytesOut, eu.BytesIn, eu.BytesOut}, when)
			obs.Leave()
			viewer.Leave()
		}
		require.ErrorIs(t, camera.WriteRTP(0, h264Packet(t, 30, false)), io.ErrClosedPipe)
	})
}

// RFC 6464.
func TestMemberBecomesActiveSpeaker(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		obs, alice := enterIngress(t, nodes[0], "obs", ingressPermission), join(t, nodes[1], "r", "alice", personOptions{silent: true})
		microphone, err := participant.PublishTrack(obs, mesh.Source{
			Kind: mesh.Audio, Type: mesh.SourceMicrophone, MIMEType: "audio/opus", ClockRate: 48000,
			Extensions: []mesh.HeaderExtension{{ID: 1, URI: rtpstream.AudioLevelURI}},
		}, obs)
		require.NoError(t, err)
		p := rtp.Packet{Header: rtp.Header{Version: 2, PayloadType: 111, SSRC: 1}, Payload: opusFrame(0)}
		speakersAt := func(level byte) []lksdk.Participant {
			require.NoError(t, p.SetExtension(1, []byte{level}))
			for range 200 {
				p.SequenceNumber, p.Timestamp = p.SequenceNumber+1, p.Timestamp+960
				raw, err := p.Marshal()
				require.NoError(t, err)
				require.NoError(t, microphone.WriteRTP(0, raw))
				time.Sleep(20 * time.Millisecond)
			}
			return alice.ActiveSpeakers()
		}
		require.Empty(t, speakersAt(127))
		speakers := speakersAt(20)
		require.Len(t, speakers, 1)
		require.Equal(t, "obs", speakers[0].Identity())
	})
}

func TestMemberExchangesData(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		obs, other := enterIngress(t, nodes[0], "obs", ingressPermission), enterIngress(t, nodes[0], "other", mesh.Permission{})
		alice := join(t, nodes[1], "r", "alice", personOptions{silent: true})
		obs.settled()
		hello, err := proto.Marshal(lksdk.UserData([]byte("hello")).ToProto())
		require.NoError(t, err)
		require.NoError(t, obs.SendData(true, hello))
		require.ErrorIs(t, other.SendData(true, hello), signal.ErrDataNotAllowed)
		require.ErrorIs(t, obs.SendData(false, []byte{0xff}), signal.ErrDataMalformed)
		require.NoError(t, alice.LocalParticipant.PublishDataPacket(lksdk.UserData([]byte("psst")),
			lksdk.WithDataPublishReliable(true), lksdk.WithDataPublishDestination([]string{"obs"})))
		_, got := obs.settled()
		require.Equal(t, []string{"alice: psst"}, got)
		_, got = other.settled()
		require.Equal(t, []string{"obs: hello"}, got)
		require.Equal(t, []string{"obs: hello"}, alice.messages())
		obs.Leave()
		require.ErrorContains(t, obs.SendData(true, hello), "has left")
	})
}

func TestMemberSetsAttributesAndFollowsTheRoster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		enterIngress(t, nodes[0], "earlier", mesh.Permission{})
		watcher := enterIngress(t, nodes[0], "watcher", mesh.Permission{})
		enterIngress(t, nodes[0], "hidden", mesh.Permission{Hidden: true})
		obs := enterIngress(t, nodes[1], "obs", ingressPermission)
		require.NoError(t, obs.SetAttributes(map[string]string{"state": "live", "scene": "intro"}))
		require.NoError(t, obs.SetAttributes(map[string]string{"scene": ""}))
		require.ErrorContains(t, obs.SetAttributes(map[string]string{"state": strings.Repeat("x", mesh.MaxAttributesBytes)}), "bytes")
		require.ErrorContains(t, watcher.SetAttributes(map[string]string{"state": "live"}), "does not allow")
		roster, _ := watcher.settled()
		require.Equal(t, []mesh.Identity{"earlier", "obs"}, slices.Sorted(maps.Keys(roster)))
		require.Equal(t, map[string]string{"state": "live", "meridian.region": "eu-west"}, roster["obs"].Attributes)
		require.Zero(t, watcher.Look(func(*mesh.Participant, *mesh.Source) bool { return true }), "it is no recorder")
		obs.Leave()
		roster, _ = watcher.settled()
		require.Equal(t, []mesh.Identity{"earlier"}, slices.Sorted(maps.Keys(roster)))
	})
}

func TestMemberHasATimelineUnlessItRecords(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		us := startMesh(t, "us-east", "eu-west")[0]
		obs := enterIngress(t, us, "obs", ingressPermission)
		id := mesh.SourceID(obs.camera(t).Media.Info.ID)
		rec, req := participant.NewRecorder("r", "recorder", mesh.ConsentTold)
		recorder, err := us.Parts().Entrance.Enter(t.Context(), req, rec)
		require.NoError(t, err)
		require.Contains(t, recorder.(participant.Member).Look(func(*mesh.Participant, *mesh.Source) bool { return true }).Media, id)
		require.Equal(t, 1, us.rooms.Tally()[mesh.DefaultProject].Participants)
		obs.Mute(id, true)
		obs.Unpublish(id)
		obs.settled()
		obs.Leave()
		recorder.Leave()
		time.Sleep(15 * time.Second)
		all := us.storedTimelines(t, "r")
		require.Len(t, all, 1)
		timeline := us.storedTimeline(t, string(all["obs"].Session), time.Now())
		require.Equal(t, "rtmp", timeline.Client.SDK)
		require.Equal(t, []string{"joined ", "published camera", "muted camera", "unpublished camera", "ended left"}, eventTexts(timeline))
	})
}

// Browsers synchronize only the tracks of one stream (RFC 8830 §1.3). Other publishers' are grouped only if the room asks for it.
func TestIngressTracksShareAStream(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		obs := enterIngress(t, nodes[0], "obs", ingressPermission)
		join(t, nodes[0], "r", "bob", personOptions{})
		alice := join(t, nodes[1], "r", "alice", personOptions{silent: true})
		camera, err := participant.PublishTrack(obs, mesh.Source{
			Kind: mesh.Video, Type: mesh.SourceCamera, MIMEType: "video/H264", FMTP: "packetization-mode=1", ClockRate: 90000, StreamName: "camera",
		}, obs)
		require.NoError(t, err)
		microphone, err := participant.PublishTrack(obs, mesh.Source{
			Kind: mesh.Audio, Type: mesh.SourceMicrophone, MIMEType: "audio/opus", ClockRate: 48000, StreamName: "camera",
		}, obs)
		require.NoError(t, err)
		for i := range uint16(150) {
			raw, err := rtp.Packet{Header: rtp.Header{Version: 2, SSRC: 2, SequenceNumber: i, Timestamp: 960 * uint32(i)}, Payload: opusFrame(0)}.Marshal()
			require.NoError(t, err)
			require.NoError(t, microphone.WriteRTP(0, raw))
			require.NoError(t, camera.WriteRTP(0, h264Packet(t, i, i%10 == 0)))
			time.Sleep(20 * time.Millisecond)
		}
		alice.mu.Lock()
		defer alice.mu.Unlock()
		require.Len(t, alice.streams, 4)
		require.Equal(t, alice.streams["obs/audio"], alice.streams["obs/video"])
		require.NotEqual(t, alice.streams["bob/audio"], alice.streams["bob/video"])
	})
}
