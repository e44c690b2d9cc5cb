package sfu

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// producer is the camera or microphone of a test client. It writes artificial VP8 or Opus packets on each encoding
// until stopped.
type producer struct {
	c               *client
	src             mesh.Source
	sender          *webrtc.RTPSender
	stop            chan struct{}
	once            sync.Once
	plis            atomic.Int32
	reports         atomic.Bool // send sender reports
	rids            []string
	sendsAllocation atomic.Bool // send the video layers allocation

	mu     sync.Mutex
	key    map[string]bool // RID → a keyframe was asked for
	paused map[string]bool
}

// publish announces a source, adds it to the publisher connection and sends an offer. The track's name is the source's
// ID.
func (c *client) publish(src mesh.Source, rids ...string) *producer {
	c.t.Helper()
	p := &producer{c: c, src: src, rids: rids, stop: make(chan struct{}), key: map[string]bool{}, paused: map[string]bool{}}
	capability := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}
	if src.MIMEType != "" {
		capability.MimeType, capability.SDPFmtpLine = src.MIMEType, src.FMTP
	}
	if src.Kind == mesh.Audio {
		capability = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2}
	}
	if len(rids) == 0 {
		rids = []string{""}
	}
	var tracks []*webrtc.TrackLocalStaticRTP
	for _, rid := range rids {
		var options []func(*webrtc.TrackLocalStaticRTP)
		if rid != "" {
			options = append(options, webrtc.WithRTPStreamID(rid))
		}
		track, err := webrtc.NewTrackLocalStaticRTP(capability, src.ClientID, "stream", options...)
		require.NoError(c.t, err)
		tracks = append(tracks, track)
	}
	added := make(chan *webrtc.RTPTransceiver, 1)
	c.do(func() {
		tr, err := c.pub.AddTransceiverFromTrack(tracks[0], webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
		c.fail(err)
		for _, x := range tracks[1:] {
			c.fail(tr.Sender().AddEncoding(x))
		}
		added <- tr
	})
	tr := <-added
	p.sender = tr.Sender()
	c.negotiate()
	for i, rid := range rids {
		go p.readRTCP(rid)
		go p.write(tr, tracks[i], rid)
	}
	c.t.Cleanup(p.end)
	return p
}

func (p *producer) end() { p.once.Do(func() { close(p.stop) }) }

func (p *producer) readRTCP(rid string) {
	for {
		var packets []rtcp.Packet
		var err error
		if rid == "" {
			packets, _, err = p.sender.ReadRTCP()
		} else {
			packets, _, err = p.sender.ReadSimulcastRTCP(rid)
		}
		if err != nil {
			return
		}
		for _, x := range packets {
			if _, ok := x.(*rtcp.PictureLossIndication); ok {
				p.plis.Add(1)
				p.mu.Lock()
				p.key[rid] = true
				p.mu.Unlock()
			}
		}
	}
}

func (p *producer) pause(rid string, paused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.paused[rid] = paused
}

// allocation is a video layers allocation with one layer of 100 kbit/s for each encoding that is sent.
func (p *producer) allocation(rid string) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	b, last := []byte{byte(slices.Index(p.rids, rid)) << 6, 0, 0, 0}, 0
	for i, rid := range p.rids {
		if !p.paused[rid] {
			b[1+i/2] |= 0x10 >> (4 * (i % 2))
			b, last = append(b, 100), i
		}
	}
	b[0] |= byte(last) << 4
	if last < 2 {
		b = slices.Delete(b, 2, 3)
	}
	return b
}

// write sends a frame in one packet every 10 ms, with the RID as the last byte.
func (p *producer) write(tr *webrtc.RTPTransceiver, track *webrtc.TrackLocalStaticRTP, rid string) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	header := rtp.Header{Version: 2, SequenceNumber: 65500, Timestamp: uint32(len(rid)) * 77777}
	pid := uint16(32700)
	for {
		select {
		case <-p.stop:
			return
		case <-tick.C:
		}
		p.mu.Lock()
		key, paused := p.key[rid], p.paused[rid]
		if !paused {
			p.key[rid] = false
		}
		p.mu.Unlock()
		if paused {
			continue
		}
		header.SequenceNumber++
		payload := []byte{1, 2, 3}
		if p.src.Kind == mesh.Video {
			header.Timestamp += 900
			pid = (pid + 1) & 0x7fff
			d := rtpstream.VP8Descriptor{Start: true, HasPictureID: true, LongPictureID: true, PictureID: pid}
			first := byte(1)
			if key {
				first = 0
			}
			payload = append(d.Append(nil), first, rid2byte(rid))
			if f, ok := frames[p.src.MIMEType]; ok {
				payload = f.payload(key)
			}
		} else {
			header.Timestamp += 480
		}
		header.Extension, header.Extensions = false, nil
		if p.src.MIMEType == webrtc.MimeTypeAV1 { // the two-byte form, for long descriptors
			header.Extension, header.ExtensionProfile = true, 0x1000
		}
		for _, x := range p.sender.GetParameters().HeaderExtensions {
			switch {
			case x.URI == sdp.SDESMidURI:
				_ = header.SetExtension(uint8(x.ID), []byte(tr.Mid()))
			case x.URI == sdp.SDESRTPStreamIDURI && rid != "":
				_ = header.SetExtension(uint8(x.ID), []byte(rid))
			case x.URI == uriAbsCaptureTime:
				_ = header.SetExtension(uint8(x.ID), capturedAt(header.Timestamp))
			case x.URI == rtpstream.AllocationURI && p.sendsAllocation.Load():
				_ = header.SetExtension(uint8(x.ID), p.allocation(rid))
			case x.URI == rtpstream.DependencyDescriptorURI && p.src.MIMEType == webrtc.MimeTypeAV1:
				_ = header.SetExtension(uint8(x.ID), dependencies(key, header.SequenceNumber+uint16(rid2byte(rid))<<8))
			}
		}
		_ = track.WriteRTP(&rtp.Packet{Header: header, Payload: payload})
		if p.reports.Load() {
			for _, e := range p.sender.GetParameters().Encodings {
				if e.RID == rid {
					_ = p.c.pub.WriteRTCP([]rtcp.Packet{&rtcp.SenderReport{
						SSRC: uint32(e.SSRC), NTPTime: 1000 << 32, RTPTime: header.Timestamp,
					}})
				}
			}
		}
	}
}

// capturedAt returns an abs-capture-time extension in its long form: time and clock offset.
func capturedAt(ts uint32) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(ts)<<20), 1<<40)
}

func rid2byte(rid string) byte {
	if rid == "" {
		return 0
	}
	return rid[0]
}

func mic(id string) mesh.Source {
	return mesh.Source{ID: mesh.SourceID("TR_" + id), ClientID: "cid-" + id, Name: id, Kind: mesh.Audio, Type: mesh.SourceMicrophone}
}

func cam(id string) mesh.Source {
	return mesh.Source{
		ID: mesh.SourceID("TR_" + id), ClientID: "cid-" + id, Name: id, Kind: mesh.Video, Type: mesh.SourceCamera,
		Width: 1280, Height: 720,
	}
}

// source waits until a source is published and returns the parameters of a subscription.
func (c *client) source(src mesh.Source) Subscribe {
	c.t.Helper()
	var s Subscribe
	c.eventually("published "+string(src.ID), func() bool {
		var ok bool
		s, ok = c.published[src.ID]
		return ok
	})
	return s
}

// contiguous checks what a client got of a track: no sequence number twice, none missing, timestamps and picture IDs
// rising. Packets of nothing but padding have sequence numbers alone, but for those that announce the track ahead of its media.
func (c *client) contiguous(track string) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	got, last := c.got[track], 0
	for i := 1; i < len(got); i++ {
		require.Equal(c.t, got[i-1].seq+1, got[i].seq, "packet %d of %s", i, track)
		if len(got[i].payload) == 0 && len(got[last].payload) > 0 {
			require.Equal(c.t, got[last].ts, got[i].ts, "padding %d of %s", i, track)
			continue
		}
		require.Positive(c.t, int32(got[i].ts-got[last].ts), "packet %d of %s", i, track)
		a, errA := rtpstream.ParseVP8(got[last].payload)
		b, errB := rtpstream.ParseVP8(got[i].payload)
		if errA == nil && errB == nil && a.HasPictureID {
			require.EqualValues(c.t, 1, (b.PictureID-a.PictureID)&0x7fff, "picture ID of packet %d", i)
		}
		last = i
	}
}

// remoteSource is a source that another node forwards.
type remoteSource struct {
	media *rtpstream.Source
	pool  rtpstream.Pool
	seq   uint16
}

func newRemoteSource(info rtpstream.SourceInfo) *remoteSource {
	return &remoteSource{media: rtpstream.NewSource(info, noFeedback{})}
}

type noFeedback struct{}

func (noFeedback) RequestKeyframe(uint8, rtpstream.KeyframeReason) {}
func (noFeedback) DemandChanged()                                  {}

// write writes a packet of the first encoding.
func (r *remoteSource) write(t testing.TB, h rtp.Header, payload []byte, now time.Duration) {
	p := r.pool.Get()
	defer p.Release()
	r.seq++
	h.Version, h.SequenceNumber = 2, r.seq
	n, err := h.MarshalTo(p.Buffer())
	require.NoError(t, err)
	require.NoError(t, p.Parse(n+copy(p.Buffer()[n:], payload)))
	p.Arrival = now
	r.media.Stream(0).Describe(p)
	r.media.Stream(0).Write(p)
}
