package sfu

import (
	"cmp"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/media"
)

// localTrack implements webrtc.TrackLocal to learn the negotiated parameters from Pion, for a sender. No packets go
// through it.
type localTrack struct {
	sender     *media.Sender
	id, stream string
	kind       webrtc.RTPCodecType
	mime, fmtp string
	publisher  []mesh.HeaderExtension
	agreed     func() webrtc.RTPParameters // returns the parameters of its m-line if Pion would report others; may be nil
	red        uint8                       // RED payload type of the publisher; 0 without
	plain      bool                        // the client gets no RED
	playout    PlayoutDelay
	continues  media.Outgoing // the stream of the client's former node, whose SSRCs it keeps; mostly zero
	unreadable atomic.Bool    // the client does not support the codec
}

var _ webrtc.TrackLocal = (*localTrack)(nil)

// forwardedExtensions are the header extensions that subscribers get from the publisher.
var forwardedExtensions = []string{rtpstream.DependencyDescriptorURI, uriAbsCaptureTime, uriAudioLevel}

// newLocalTrack has the names that LiveKit's clients expect: stream "<participant>|<source>" or "<participant>|<stream>",
// track "<source>".
func newLocalTrack(x *media.Sender, s Subscribe, plain bool) *localTrack {
	t := &localTrack{
		sender: x, id: string(s.Source.ID), stream: string(s.Publisher) + "|" + string(s.Source.ID), kind: webrtc.RTPCodecTypeVideo,
		mime: s.Source.MIMEType, fmtp: s.Source.FMTP, publisher: s.Source.Extensions,
		red: s.Source.RED, plain: plain || !description.SendsRED(s.Source), playout: s.Playout,
	}
	if s.Stream != "" {
		t.stream = string(s.Publisher) + "|" + s.Stream
	}
	if s.Source.Kind == mesh.Audio {
		t.kind = webrtc.RTPCodecTypeAudio
	}
	if t.mime == "" {
		t.mime = s.Media.Info.MIMEType
	}
	return t
}

// Bind implements webrtc.TrackLocal. It records SSRCs, payload types and extension IDs. It never returns an error, as
// that would fail the whole negotiation: without a common codec the track remains silent.
func (t *localTrack) Bind(ctx webrtc.TrackLocalContext) (webrtc.RTPCodecParameters, error) {
	if t.agreed != nil {
		ctx = agreedContext{ctx, t.agreed()}
	}
	codecs := ctx.CodecParameters()
	var chosen *webrtc.RTPCodecParameters
	for i := range codecs {
		if strings.EqualFold(codecs[i].MimeType, t.mime) && (chosen == nil || !description.SameFormat(t.mime, chosen.SDPFmtpLine, t.fmtp)) {
			chosen = &codecs[i]
		}
	}
	t.unreadable.Store(chosen == nil && len(codecs) > 0)
	if chosen == nil {
		if len(codecs) == 0 {
			return webrtc.RTPCodecParameters{}, nil
		}
		return codecs[0], nil
	}
	b := media.Binding{SSRC: cmp.Or(t.continues.SSRC, uint32(ctx.SSRC())), PayloadType: uint8(chosen.PayloadType), RED: media.Redundancy{From: t.red}}
	if !t.plain {
		b.RED.To = agreedRED(codecs, chosen.PayloadType)
	}
	for _, c := range codecs {
		if strings.EqualFold(c.MimeType, description.MimeNoise) && c.ClockRate != chosen.ClockRate {
			b.NoiseType = uint8(c.PayloadType)
		}
	}
	if rtx := uint32(ctx.SSRCRetransmission()); rtx != 0 && (t.continues.SSRC == 0 || t.continues.RTXSSRC != 0) {
		apt := "apt=" + strconv.Itoa(int(chosen.PayloadType))
		for _, c := range codecs {
			if strings.EqualFold(c.MimeType, webrtc.MimeTypeRTX) && c.SDPFmtpLine == apt {
				b.RTXSSRC, b.RTXPayloadType = cmp.Or(t.continues.RTXSSRC, rtx), uint8(c.PayloadType)
			}
		}
	}
	for _, x := range ctx.HeaderExtensions() {
		if x.URI == sdp.TransportCCURI && x.ID > 0 && x.ID < 15 {
			b.TWCCID = uint8(x.ID)
		}
		switch {
		case x.URI != uriPlayoutDelay || x.ID <= 0 || x.ID >= 15:
		case t.playout == PlayoutDelay{}:
			b.PlayoutID = uint8(x.ID)
		default:
			b.Playout = media.PlayoutExtension{ID: uint8(x.ID), Value: t.playout.Encode()}
		}
	}
	n := 0
	for _, uri := range forwardedExtensions {
		maxBytes := 16 // in the one-byte form
		if uri == rtpstream.DependencyDescriptorURI {
			if maxBytes = media.MaxDependencyBytes; !strings.EqualFold(t.mime, webrtc.MimeTypeAV1) { // the payload of other codecs has this information
				continue
			}
		}
		from, to := media.ExtensionID(t.publisher, uri), uint8(0)
		for _, x := range ctx.HeaderExtensions() {
			if x.URI == uri && x.ID > 0 && x.ID < 15 {
				to = uint8(x.ID)
			}
		}
		if from != 0 && to != 0 {
			b.Extensions[n] = media.ExtensionMap{From: from, To: to, MaxBytes: maxBytes}
			n++
		}
	}
	t.sender.Bind(b)
	return *chosen, nil
}

// agreedContext replaces the payload types and extension IDs of a context by the negotiated ones.
type agreedContext struct {
	webrtc.TrackLocalContext
	agreed webrtc.RTPParameters
}

// CodecParameters returns those of the m-line.
func (c agreedContext) CodecParameters() []webrtc.RTPCodecParameters { return c.agreed.Codecs }

// HeaderExtensions returns those of the connection.
func (c agreedContext) HeaderExtensions() []webrtc.RTPHeaderExtensionParameter {
	return c.agreed.HeaderExtensions
}

// Unbind implements webrtc.TrackLocal.
func (t *localTrack) Unbind(webrtc.TrackLocalContext) error {
	t.sender.Unbind()
	return nil
}

// ID returns the track ID in the SDP.
func (t *localTrack) ID() string { return t.id }

// RID returns "": outgoing streams have no simulcast.
func (t *localTrack) RID() string { return "" }

// StreamID returns the stream ID in the SDP.
func (t *localTrack) StreamID() string { return t.stream }

// Kind returns audio or video.
func (t *localTrack) Kind() webrtc.RTPCodecType { return t.kind }

// agreedRED returns the client's payload type for RED from the negotiated codecs, or 0. chosen is the payload type of the
// audio codec.
func agreedRED(codecs []webrtc.RTPCodecParameters, chosen webrtc.PayloadType) uint8 {
	for _, c := range codecs {
		if strings.EqualFold(c.MimeType, description.MimeRED) && c.SDPFmtpLine == description.REDFormat && chosen == description.OpusPayloadType {
			return uint8(c.PayloadType)
		}
	}
	return 0
}
