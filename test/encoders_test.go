package test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/services/recording/track"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// encoder publishes video by WHIP. Like OBS and ffmpeg, it ignores requests for keyframes.
type encoder struct {
	*httpPeer
	tracks  []*webrtc.TrackLocalStaticRTP
	sender  *webrtc.RTPSender
	numbers []uint16
}

func newEncoder(t *testing.T, n *testNode, mime string, rids ...string) *encoder {
	return openEncoder(t, n, newHTTPPeer(t, "stage", "encoder"), mime, rids...)
}

func openEncoder(t *testing.T, n *testNode, p *httpPeer, mime string, rids ...string) *encoder {
	e := &encoder{httpPeer: p, numbers: make([]uint16, len(rids))}
	for _, rid := range rids {
		layer, err := webrtc.NewTrackLocalStaticRTP(webrtc.RTPCodecCapability{MimeType: mime}, "video", "stream", webrtc.WithRTPStreamID(rid))
		require.NoError(t, err)
		if e.tracks = append(e.tracks, layer); e.sender != nil {
			require.NoError(t, e.sender.AddEncoding(layer))
			continue
		}
		transceiver, err := e.AddTransceiverFromTrack(layer, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
		require.NoError(t, err)
		e.sender = transceiver.Sender()
		others := func(c webrtc.RTPCodecParameters) bool { return c.MimeType != mime }
		require.NoError(t, transceiver.SetCodecPreferences(slices.DeleteFunc(e.sender.GetParameters().Codecs, others)))
	}
	e.open(t, n, "/whip/v1")
	return e
}

// sendPicture sends the payloads of a picture on one layer.
func (e *encoder) sendPicture(t *testing.T, layer int, timestamp uint32, payloads [][]byte) {
	for i, payload := range payloads {
		e.numbers[layer]++
		p := rtp.Packet{Header: rtp.Header{Version: 2, SequenceNumber: e.numbers[layer], Timestamp: timestamp, Marker: i == len(payloads)-1}, Payload: payload}
		for _, x := range e.sender.GetParameters().HeaderExtensions {
			if value := map[string]string{sdp.SDESMidURI: "0", sdp.SDESRTPStreamIDURI: e.tracks[layer].RID()}[x.URI]; value != "" {
				require.NoError(t, p.SetExtension(uint8(x.ID), []byte(value)))
			}
		}
		require.NoError(t, e.tracks[layer].WriteRTP(&p))
	}
}

// watchStage passes each packet with a picture that a viewer gets by WHEP to a function.
func watchStage(t *testing.T, n *testNode, take func(*rtp.Packet)) {
	viewer := newHTTPPeer(t, "stage", "viewer")
	viewer.OnTrack(func(video *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for p, _, err := video.ReadRTP(); err == nil; p, _, err = video.ReadRTP() {
			if len(p.Payload) > 0 {
				take(p)
			}
		}
	})
	_, err := viewer.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	require.NoError(t, err)
	viewer.open(t, n, "/whep/v1")
}

// stageTrack returns the encoder's video as the server API describes it.
func stageTrack(t *testing.T, n *testNode) (video *livekit.TrackInfo) {
	require.Eventually(t, func() bool {
		p, _ := lksdk.NewRoomServiceClient(n.http(), testKey, testSecret).GetParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "stage", Identity: "encoder"})
		if len(p.GetTracks()) > 0 {
			video = p.Tracks[0]
		}
		return video != nil
	}, patience(t), 50*time.Millisecond)
	return video
}

// recordStage starts a track egress of the encoder, and returns a function that stops it and reads its file.
func recordStage(t *testing.T, n *testNode) (stop func() []track.Frame) {
	egress := lksdk.NewEgressClient(n.http(), testKey, testSecret)
	info, err := egress.StartTrackEgress(t.Context(), &livekit.TrackEgressRequest{
		RoomName: "stage", TrackId: stageTrack(t, n).Sid, Output: &livekit.TrackEgressRequest_File{File: &livekit.DirectFileOutput{Filepath: "track.mkv"}},
	})
	require.NoError(t, err)
	await := func(status livekit.EgressStatus) {
		require.Eventually(t, func() bool {
			if list, _ := egress.ListEgress(t.Context(), &livekit.ListEgressRequest{EgressId: info.EgressId}); len(list.GetItems()) > 0 {
				info = list.Items[0]
			}
			return info.Status == status
		}, patience(t), 50*time.Millisecond)
	}
	await(livekit.EgressStatus_EGRESS_ACTIVE)
	return func() []track.Frame {
		_, err := egress.StopEgress(t.Context(), &livekit.StopEgressRequest{EgressId: info.EgressId})
		require.NoError(t, err)
		await(livekit.EgressStatus_EGRESS_COMPLETE)
		return readFrames(t, info.FileResults[0].Location)
	}
}

func readFrames(t *testing.T, name string) (frames []track.Frame) {
	data, err := os.ReadFile(name)
	require.NoError(t, err)
	r, err := track.NewReader(bytes.NewReader(data))
	require.NoError(t, err)
	for {
		f, err := r.Next()
		if err != nil {
			require.ErrorIs(t, err, io.EOF)
			return frames
		}
		frames = append(frames, f)
	}
}

// withStartCodes returns a frame of H.264 in the format of its annex B.
func withStartCodes(f track.Frame) (out []byte) {
	for b := f.Data; len(b) > 0; b = b[4+binary.BigEndian.Uint32(b):] {
		out = append(append(out, 0, 0, 0, 1), b[4:4+binary.BigEndian.Uint32(b)]...)
	}
	return out
}

func startRecordingMesh(t *testing.T) (us, eu *testNode) {
	folder := t.TempDir()
	nodes := startMeshWith(t, func(c *node.Config) { c.Media.Recording.Storage.Folder = folder }, "us-east", "eu-west")
	return nodes[0], nodes[1]
}

// ranks returns the place of each value among all.
func ranks[T cmp.Ordered](values []T) (out []int) {
	sorted := slices.Sorted(slices.Values(values))
	for _, v := range values {
		out = append(out, slices.Index(sorted, v))
	}
	return out
}

// The timestamps of B-frames go back (RFC 6184 §5.1). They keep their order in a recording, and for a viewer at another node who joins late.
func TestWHIPWithBFrames(t *testing.T) {
	testneed.SlowWithRace(t)
	clip := readFrames(t, "../services/recording/track/testdata/h264-bframes.mkv")
	inVirtualTime(t, func(t *testing.T) {
		us, eu := startRecordingMesh(t)
		e := newEncoder(t, us, webrtc.MimeTypeH264, "")
		stop := recordStage(t, us)
		var mu sync.Mutex
		var sent, seen []int32
		var first uint32
		for i := range 10 * len(clip) {
			if i == 10 {
				watchStage(t, eu, func(p *rtp.Packet) {
					mu.Lock()
					defer mu.Unlock()
					if seen == nil {
						first = p.Timestamp
					}
					if p.Marker {
						seen = append(seen, int32(p.Timestamp-first))
					}
				})
			}
			f := clip[i%len(clip)]
			sent = append(sent, int32(i/len(clip)*len(clip)*3000)+int32(f.At.Milliseconds())*90)
			e.sendPicture(t, 0, uint32(sent[i]), new(codecs.H264Payloader).Payload(1200, withStartCodes(f)))
			time.Sleep(time.Second / 30)
		}
		time.Sleep(time.Second)
		var recorded []time.Duration
		for _, f := range stop() {
			recorded = append(recorded, f.At)
		}
		require.Equal(t, ranks(sent), ranks(recorded))
		mu.Lock()
		defer mu.Unlock()
		require.Greater(t, len(seen), 8*len(clip))
		require.Equal(t, ranks(sent[len(sent)-len(seen):]), ranks(seen))
	})
}

func TestWHIPLayersAreRankedBySize(t *testing.T) {
	testneed.SlowWithRace(t)
	for _, c := range []struct {
		rids   []string
		widths []uint16
	}{
		{[]string{"0", "1", "2", "3"}, []uint16{320, 240, 160, 80}},
		{[]string{"0", "1", "2"}, []uint16{80, 160, 320}},
		{[]string{"q", "big", "f"}, []uint16{160, 320, 80}},
	} {
		t.Run(strings.Join(c.rids, ","), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				us, eu := startRecordingMesh(t)
				e := newEncoder(t, us, webrtc.MimeTypeVP8, c.rids...)
				stop := recordStage(t, us)
				var watched atomic.Uint32
				watchStage(t, eu, func(p *rtp.Packet) { watched.Store(uint32(binary.LittleEndian.Uint16(p.Payload[len(p.Payload)-4:]))) })
				const pictures = 150
				for i := range pictures {
					for layer, width := range c.widths {
						frame := binary.LittleEndian.AppendUint16([]byte{0x11, 0x02, 0x00, 0x9d, 0x01, 0x2a}, width)
						if frame = binary.LittleEndian.AppendUint16(frame, width/2); i%25 == 0 {
							frame[0] = 0x10
						}
						e.sendPicture(t, layer, uint32(i*3600), new(codecs.VP8Payloader).Payload(1200, frame))
					}
					time.Sleep(40 * time.Millisecond)
				}
				recorded := map[uint16]int{}
				for _, f := range stop() {
					recorded[binary.LittleEndian.Uint16(f.Data[6:])]++
				}
				require.Equal(t, map[uint16]int{320: pictures}, recorded)
				require.EqualValues(t, 320, watched.Load())

				var want, got []string
				for i, width := range slices.Sorted(slices.Values(c.widths)) {
					want = append(want, fmt.Sprint(c.rids[slices.Index(c.widths, width)], " ", width, " ", livekit.VideoQuality(min(i, 2))))
				}
				for _, l := range stageTrack(t, eu).Codecs[0].Layers {
					got = append(got, fmt.Sprint(l.Rid, " ", l.Width, " ", l.Quality))
				}
				require.Equal(t, want, got)
			})
		})
	}
}

// The answer takes the DTLS role that the offer leaves (RFC 8842 §5.3). ffmpeg 8 offers passive.
func TestWHIPAnswersEveryDTLSRole(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		guest := join(t, n, "stage", "guest", personOptions{silent: true})
		for offered, answered := range map[string]string{"passive": "active", "active": "passive", "actpass": "passive"} {
			p := newHTTPPeer(t, "stage", offered)
			p.rewrite = strings.NewReplacer("a=setup:actpass", "a=setup:"+offered)
			p.send(t, webrtc.MimeTypeOpus, opusFrame, 20*time.Millisecond)
			p.open(t, n, "/whip/v1")
			require.Contains(t, p.RemoteDescription().SDP, "a=setup:"+answered+"\r\n")
			require.Eventually(t, func() bool { return guest.counter(offered, "audio").Load() > 20 }, patience(t), 10*time.Millisecond)
		}
	})
}
