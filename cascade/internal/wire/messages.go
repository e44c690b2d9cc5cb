package wire

import (
	"strings"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// Version is the version of control messages and frames together.
const Version = 1

// Features are the extensions of that version that every node has. A greeting names them, because a peer
// refuses one that does not.
const Features = uint32(cascadepb.Feature_FEATURE_FEC | cascadepb.Feature_FEATURE_RATE | cascadepb.Feature_FEATURE_WITHHELD |
	cascadepb.Feature_FEATURE_COMPACT | cascadepb.Feature_FEATURE_LINK_STATE | cascadepb.Feature_FEATURE_SLIDING |
	cascadepb.Feature_FEATURE_HEADER_CONTEXT | cascadepb.Feature_FEATURE_RED | cascadepb.Feature_FEATURE_RESUME)

// DemandMessage encodes a demand. begin holds the encodings of which the receiver has nothing yet.
func DemandMessage(d rtpstream.Demand, begin rtpstream.EncodingSet) *cascadepb.Demand {
	m := &cascadepb.Demand{Encodings: uint32(d.Encodings), Replay: uint32(begin)}
	for _, l := range d.Layers {
		m.MaxTemporal = max(m.MaxTemporal, uint32(l.Temporal))
	}
	says := 0 // number of encodings that need an entry in Layers
	for e, l := range d.Layers {
		if d.Encodings.Has(uint8(e)) && (l.Spatial != rtpstream.AllSpatial || uint32(l.Temporal) != m.MaxTemporal) {
			says = e + 1
		}
	}
	for _, l := range d.Layers[:says] {
		m.Layers = append(m.Layers, &cascadepb.LayerDemand{MaxSpatial: uint32(l.Spatial), MaxTemporal: uint32(l.Temporal)})
	}
	return m
}

// ParseDemand decodes the demand of a peer.
func ParseDemand(m *cascadepb.Demand) rtpstream.Demand {
	set := rtpstream.EncodingSet(m.GetEncodings() & (1<<rtpstream.MaxEncodings - 1))
	d := rtpstream.UpTo(set, rtpstream.Layers{Spatial: rtpstream.AllSpatial, Temporal: layerNumber(m.GetMaxTemporal())})
	for e, l := range m.GetLayers() {
		if e < rtpstream.MaxEncodings && set.Has(uint8(e)) {
			d.Layers[e] = rtpstream.Layers{Spatial: layerNumber(l.GetMaxSpatial()), Temporal: layerNumber(l.GetMaxTemporal())}
		}
	}
	return d
}

// ResumePoints says for each encoding up to which packet the receiver has everything: 1 + its RTP sequence number, or
// 0.
type ResumePoints [rtpstream.MaxEncodings]uint32

// ParseResumePoints returns the resume points of a demand.
func ParseResumePoints(m *cascadepb.Demand) (h ResumePoints) {
	copy(h[:], m.GetHad())
	return h
}

// Set returns the encodings with a resume point.
func (h ResumePoints) Set() (set rtpstream.EncodingSet) {
	for e, n := range h {
		if n != 0 {
			set = set.With(uint8(e))
		}
	}
	return set
}

func layerNumber(v uint32) uint8 { return uint8(min(v, 255)) }

// PathMessage encodes a path.
func PathMessage(path []mesh.NodeID) []string {
	out := make([]string, 0, len(path))
	for _, id := range path {
		out = append(out, string(id))
	}
	return out
}

// SourceMessage describes a source to a peer that may have to relay it.
func SourceMessage(info rtpstream.SourceInfo) *cascadepb.SourceInfo {
	return &cascadepb.SourceInfo{
		Audio: info.Audio, MimeType: info.MIMEType, ClockRate: info.ClockRate, Encodings: uint32(info.Encodings),
		DependencyDescriptor: uint32(info.DependencyDescriptor), Red: uint32(info.RED),
	}
}

// ParseSource decodes the description of a source.
func ParseSource(id mesh.SourceID, m *cascadepb.SourceInfo) mesh.Source {
	src := mesh.Source{
		ID: id, Kind: KindOf(m.GetAudio()), MIMEType: m.GetMimeType(), ClockRate: m.GetClockRate(),
		Encodings: make([]mesh.Encoding, m.GetEncodings()), RED: uint8(m.GetRed() & 0x7f),
	}
	if x := m.GetDependencyDescriptor(); x != 0 {
		src.Extensions = []mesh.HeaderExtension{{ID: layerNumber(x), URI: rtpstream.DependencyDescriptorURI}}
	}
	return src
}

// KindOf returns the kind of a source.
func KindOf(audio bool) mesh.MediaKind {
	if audio {
		return mesh.Audio
	}
	return mesh.Video
}

// DependencyDescriptor returns the ID of the dependency descriptor header extension, or 0.
func DependencyDescriptor(src mesh.Source) uint8 {
	for _, x := range src.Extensions {
		if x.URI == rtpstream.DependencyDescriptorURI {
			return x.ID
		}
	}
	return 0
}

// ValidOrigin checks what a FlowOpen says about the origin of its source.
func ValidOrigin(m *cascadepb.FlowOpen) bool {
	if m.GetOrigin() != "" {
		if _, err := mesh.ParseNodeID(m.GetOrigin()); err != nil {
			return false
		}
	}
	info := m.GetSourceInfo()
	return len(info.GetMimeType()) <= mesh.MaxNameLength && info.GetEncodings() <= rtpstream.MaxEncodings
}

// CloseMessage returns the last message on a control stream.
func CloseMessage(reason cascadepb.CloseReason) *cascadepb.LinkMessage {
	return &cascadepb.LinkMessage{Version: Version, Body: &cascadepb.LinkMessage_LinkClose{
		LinkClose: &cascadepb.LinkClose{Reason: reason},
	}}
}

// CloseName returns a reason as logs show it.
func CloseName(r cascadepb.CloseReason) string {
	return strings.ToLower(strings.TrimPrefix(r.String(), "CLOSE_REASON_"))
}

// MaxPath is the maximum number of nodes in the path of a flow.
const MaxPath = 64

// ParsePath checks the path of a flow: valid node IDs, the peer first, at most MaxPath.
func ParsePath(in []string, from mesh.NodeID) ([]mesh.NodeID, bool) {
	if len(in) == 0 || len(in) > MaxPath || in[0] != string(from) {
		return nil, false
	}
	path := make([]mesh.NodeID, 0, len(in))
	for _, s := range in {
		id, err := mesh.ParseNodeID(s)
		if err != nil {
			return nil, false
		}
		path = append(path, id)
	}
	return path, true
}
