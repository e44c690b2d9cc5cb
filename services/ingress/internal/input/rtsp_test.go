package input

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/bluenviron/gortsplib/v5/pkg/liberrors"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// relay is an RTSP server that passes one publisher on to viewers who know the password.
type relay struct {
	server    *gortsplib.Server
	address   string
	recording chan struct{}

	mu     sync.Mutex
	stream *gortsplib.ServerStream
}

var rtspOK = base.Response{StatusCode: base.StatusOK}

func newRelay(t *testing.T, config *tls.Config) *relay {
	r := &relay{recording: make(chan struct{})}
	r.server = &gortsplib.Server{Handler: r, RTSPAddress: "127.0.0.1:0", TLSConfig: config}
	require.NoError(t, r.server.Start())
	r.address = r.server.NetListener().Addr().String()
	t.Cleanup(r.server.Close)
	return r
}

func (r *relay) current() *gortsplib.ServerStream {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stream
}

func (r *relay) OnAnnounce(ctx *gortsplib.ServerHandlerOnAnnounceCtx) (*base.Response, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stream = &gortsplib.ServerStream{Server: r.server, Desc: ctx.Description}
	return new(rtspOK), r.stream.Initialize()
}

func (r *relay) OnDescribe(ctx *gortsplib.ServerHandlerOnDescribeCtx) (*base.Response, *gortsplib.ServerStream, error) {
	if !ctx.Conn.VerifyCredentials(ctx.Request, "admin", "s3cret@#") {
		return &base.Response{StatusCode: base.StatusUnauthorized}, nil, liberrors.ErrServerAuth{}
	}
	return new(rtspOK), r.current(), nil
}

func (r *relay) OnSetup(ctx *gortsplib.ServerHandlerOnSetupCtx) (*base.Response, *gortsplib.ServerStream, error) {
	if ctx.Session.State() == gortsplib.ServerSessionStatePreRecord {
		return new(rtspOK), nil, nil
	}
	return new(rtspOK), r.current(), nil
}

func (r *relay) OnPlay(*gortsplib.ServerHandlerOnPlayCtx) (*base.Response, error) {
	return new(rtspOK), nil
}

func (r *relay) OnRecord(ctx *gortsplib.ServerHandlerOnRecordCtx) (*base.Response, error) {
	heard := sync.OnceFunc(func() { close(r.recording) })
	ctx.Session.OnPacketRTPAny(func(m *description.Media, _ format.Format, p *rtp.Packet) {
		if at, ok := ctx.Session.PacketNTP(m, p); ok {
			r.current().WritePacketRTPWithNTP(m, p, at)
			if m.Type == description.MediaTypeAudio {
				heard()
			}
		}
	})
	return new(rtspOK), nil
}

// skewAgainst returns a function that tells how much later the latest audio is against the latest video than in the file that is sent.
func skewAgainst(t *testing.T, source string) func(played) time.Duration {
	file, times := readContainer(contentOf(t, source)), map[string]time.Duration{}
	name := func(f frame.Frame) string { return string(f.Units[len(f.Units)-1]) }
	for _, f := range slices.Concat(file.video, file.audio) {
		times[name(f)] = f.PTS
	}
	offset := func(frames []frame.Frame) time.Duration {
		f := frames[len(frames)-1]
		at, known := times[name(f)]
		require.True(t, known, "a frame that was not sent")
		return f.PTS - at
	}
	return func(p played) time.Duration { return offset(p.audio) - offset(p.video) }
}

func TestCameraIsPulledThroughAnRTSPServer(t *testing.T) {
	t.Parallel()
	source := encode(t, "-f lavfi -i testsrc=s=160x90:r=25:d=60,format=yuv420p -f lavfi -i anoisesrc=d=60:r=8000 -c:v libx264 -preset ultrafast -g 10 -aac_coder fast in.mp4")
	config, web := certified(t)
	pin := fmt.Sprintf("#sha256=%x", sha256.Sum256(web.Certificate().Raw))
	for scheme, config := range map[string]*tls.Config{"rtsp": nil, "rtsps": config} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			r, skew := newRelay(t, config), skewAgainst(t, source)
			sendLoop(t, source, "-rtsp_transport tcp -pkt_size 1200 -f rtsp "+scheme+"://"+r.address+"/camera")
			await(t, r.recording)
			url, fragment := scheme+"://admin:s3cret%40%23@"+r.address+"/camera", ""
			if config != nil {
				require.ErrorContains(t, drain(Pull(t.Context(), url, loopback)).err, "#sha256=")
				require.ErrorContains(t, drain(Pull(t.Context(), url+pin[:len(pin)-8]+"00000000", loopback)).err, "another fingerprint")
				fragment = pin
			}
			err := drain(Pull(t.Context(), scheme+"://admin:wr0ng@"+r.address+"/camera"+fragment, loopback)).err
			require.ErrorContains(t, err, "check the user and the password")
			require.NotContains(t, err.Error(), "wr0ng")

			in, err := Pull(t.Context(), url+fragment, loopback)
			require.NoError(t, err)
			defer in.Close()
			p := played{Format: in.Format()}
			require.Equal(t, frame.Format{Video: frame.H264, Audio: frame.AAC, SampleRate: 8000, Channels: 1, AudioConfig: p.AudioConfig}, p.Format)
			// A packet of this audio lasts 128 ms, so its arrival alone does not place it that well.
			for len(p.video) < 12 || len(p.audio) == 0 || skew(p).Abs() > 20*time.Millisecond {
				f, err := in.Read()
				require.NoError(t, err)
				require.Less(t, len(p.video), 25*25, "audio and video never met")
				p.add(f)
			}
			require.True(t, slices.ContainsFunc(p.video, func(f frame.Frame) bool { return f.Units[0][0]&0x1f == 7 }), "the SPS of the SDP")
		})
	}
}

// RFC 3550 §6.4.1, RFC 2326 §12.33. The audio arrives late, and its clock runs fast.
func TestCameraStaysInSyncForTenMinutes(t *testing.T) {
	for name, c := range map[string]struct {
		reports, info bool
		drift         float64
		lie, want     time.Duration
	}{
		"sender reports":  {reports: true, drift: 500e-6},
		"RTP-Info":        {info: true},
		"unrelated clock": {reports: true, info: true, lie: time.Hour},
		"arrival":         {want: 300 * time.Millisecond},
	} {
		random := rand.New(rand.NewPCG(7, 8))
		videoBase, audioBase := uint32(1<<32-90000*60), random.Uint32()
		p := demux(func(s *stream, _ *played) error {
			d, err := chooseRTP(s, []*description.Media{
				{Type: description.MediaTypeVideo, Formats: []format.Format{&format.H264{PacketizationMode: 1}}},
				{Type: description.MediaTypeAudio, Formats: []format.Format{&format.G711{SampleRate: 8000, ChannelCount: 1}}},
			})
			require.NoError(t, err)
			if c.info {
				d.video.start, d.audio.start = &rtpReference{timestamp: d.video.extend(videoBase)}, &rtpReference{timestamp: d.audio.extend(audioBase)}
			}
			for at := time.Duration(0); at <= 10*time.Minute; at += 200 * time.Millisecond {
				v, a, now := videoBase+uint32(at.Milliseconds()*90), audioBase+uint32(float64(at.Milliseconds()*8)*(1+c.drift)), time.Unix(1e9, 0).Add(at)
				d.take(rtspEvent{track: d.video, at: now, packet: &rtp.Packet{Header: rtp.Header{Timestamp: v, Marker: true}, Payload: idr}})
				d.take(rtspEvent{track: d.audio, at: now.Add(300 * time.Millisecond), packet: &rtp.Packet{Header: rtp.Header{Timestamp: a}, Payload: []byte{1}}})
				if c.reports && at%(5*time.Second) == 0 {
					d.take(rtspEvent{track: d.video, report: &rtcp.SenderReport{RTPTime: v, NTPTime: uint64(4e9+at/time.Second) << 32}})
					d.take(rtspEvent{track: d.audio, report: &rtcp.SenderReport{RTPTime: a, NTPTime: uint64(4e9+(at+c.lie)/time.Second)<<32 + random.Uint64N(1<<32/200)}})
				}
			}
			return nil
		})
		require.Len(t, p.audio, len(p.video))
		require.Equal(t, 10*time.Minute, p.video[len(p.video)-1].PTS-p.video[0].PTS)
		for i := 1; i < len(p.video); i++ {
			require.InDelta(t, c.want, p.audio[i].PTS-p.video[i].PTS, float64(25*time.Millisecond), name)
		}
	}
}

func FuzzIngressRTP(f *testing.F) {
	f.Add(byte(0), []byte("\x03\x65\x88\x01\x04\x7c\x85\x88\x01\x03\x7c\x45\x01"))
	f.Fuzz(func(t *testing.T, codec byte, b []byte) {
		m := &description.Media{Type: description.MediaTypeVideo}
		m.Formats = []format.Format{&format.H264{PacketizationMode: 1}, &format.H265{}, &format.AV1{}, &format.VP8{}, &format.VP9{}}[codec%5:][:1]
		requireBounded(t, demux(func(s *stream, _ *played) error {
			d, err := chooseRTP(s, []*description.Media{m})
			for r, i := (cursor{rest: b}), uint16(0); len(r.rest) > 0 && err == nil; i++ {
				head := r.int(1)
				header := rtp.Header{SequenceNumber: i, Marker: head&0x80 != 0, Timestamp: uint32(head & 0x40)}
				err = d.take(rtspEvent{track: d.video, packet: &rtp.Packet{Header: header, Payload: r.bytes(head & 0x3f)}})
			}
			return err
		}))
	})
}
