package signal

import (
	"cmp"
	"slices"
	"strings"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// rids are the restriction IDs (RIDs) that clients use for simulcast, by Quality.
var rids = [...]string{"q", "h", "f"}

// QualityOf returns the quality that its publisher associates with the i-th encoding of a source. It depends on the RIDs if all are
// well-known ones, otherwise on the position. A single encoding is QualityHigh.
func QualityOf(encodings []mesh.Encoding, i int) Quality {
	return Quality(mesh.PublishedQuality(encodings, i))
}

// mimeNames holds the codecs whose names are not lower case in RFC 4855.
var mimeNames = map[string]string{"vp8": "VP8", "vp9": "VP9", "h264": "H264", "h265": "H265", "av1": "AV1", "pcmu": "PCMU", "pcma": "PCMA"}

// mimeType returns the media type of a codec, given a client's name for it: "vp8" or "video/vp8". An empty name stays empty.
func mimeType(kind mesh.MediaKind, codec string) string {
	if codec == "" {
		return ""
	}
	if _, after, ok := strings.Cut(codec, "/"); ok {
		codec = after
	}
	codec = strings.ToLower(codec)
	if name, ok := mimeNames[codec]; ok {
		codec = name
	}
	if kind == mesh.Audio {
		return "audio/" + codec
	}
	return "video/" + codec
}

// codecName converts a media type to the name clients use, "video/VP8" to "vp8".
func codecName(s string) string {
	if _, after, ok := strings.Cut(s, "/"); ok {
		s = after
	}
	return strings.ToLower(s)
}

// encodingsFromLayers converts layers to encodings, lowest first and at most one for each quality.
func encodingsFromLayers(layers []*livekit.VideoLayer, mode livekit.VideoLayer_Mode) []mesh.Encoding {
	byQuality := slices.Clone(layers)
	slices.SortStableFunc(byQuality, func(a, b *livekit.VideoLayer) int { return cmp.Compare(a.GetQuality(), b.GetQuality()) })
	byQuality = slices.CompactFunc(byQuality, func(a, b *livekit.VideoLayer) bool { return a.GetQuality() == b.GetQuality() })
	byQuality = slices.DeleteFunc(byQuality, func(l *livekit.VideoLayer) bool {
		return l.GetQuality() < livekit.VideoQuality_LOW || l.GetQuality() > livekit.VideoQuality_HIGH
	})
	if len(byQuality) == 0 {
		return nil
	}
	if mode == livekit.VideoLayer_MULTIPLE_SPATIAL_LAYERS_PER_STREAM {
		byQuality = byQuality[len(byQuality)-1:] // one stream carries all layers: it is one encoding of the full size
	}
	encodings := make([]mesh.Encoding, len(byQuality))
	for i, l := range byQuality {
		encodings[i] = mesh.Encoding{RID: l.GetRid(), Width: l.GetWidth(), Height: l.GetHeight(), Bitrate: l.GetBitrate(), SSRC: l.GetSsrc()}
		if encodings[i].RID == "" && len(byQuality) > 1 {
			encodings[i].RID = rids[l.GetQuality()]
		}
	}
	return encodings
}

func layersFromEncodings(encodings []mesh.Encoding) []*livekit.VideoLayer {
	layers := make([]*livekit.VideoLayer, len(encodings))
	for i, e := range encodings {
		q := Quality(mesh.ShownQuality(encodings, i))
		layers[i] = &livekit.VideoLayer{
			Quality: livekit.VideoQuality(q), Width: e.Width, Height: e.Height, Bitrate: e.Bitrate, Ssrc: e.SSRC, Rid: e.RID,
			SpatialLayer: int32(min(q, QualityHigh)),
		}
	}
	return layers
}

// SourceIDPrefix returns the prefix for IDs of sources of this kind and type: "TR_", a letter for the kind and one for the type.
func SourceIDPrefix(kind mesh.MediaKind, t mesh.SourceType) string {
	prefix := "TR_V"
	if kind == mesh.Audio {
		prefix = "TR_A"
	}
	switch t {
	case mesh.SourceCamera:
		return prefix + "C"
	case mesh.SourceMicrophone:
		return prefix + "M"
	case mesh.SourceScreenShare:
		return prefix + "S"
	case mesh.SourceScreenShareAudio:
		return prefix + "s"
	default:
		return prefix
	}
}

// streamName returns the default stream name. Clients synchronise sources with the same stream name.
func streamName(t mesh.SourceType) string {
	switch t {
	case mesh.SourceScreenShare, mesh.SourceScreenShareAudio:
		return "screen_share"
	default:
		return "camera"
	}
}
