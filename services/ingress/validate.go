package ingress

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file has the rules of LiveKit's package ingress, with its texts, and our limits. Unlike there, any input may turn transcoding off.

const (
	maxInfoBytes = 10 << 10 // of an ingress, with its metadata and URL
	maxSide      = 4096     // pixels of a layer
	maxFrameRate = 120
)

func validate(in mesh.Project, info *livekit.IngressInfo) error {
	pull := info.GetInputType() == livekit.IngressInput_URL_INPUT
	switch {
	case pull && info.GetRoomName() == "":
		return invalid("invalid ingress: no room name")
	case pull && info.Enabled != nil && !info.GetEnabled():
		return invalid("invalid ingress: disabled non reusable ingress")
	case info.GetParticipantIdentity() == "":
		return invalid("invalid ingress: no participant identity")
	case max(len(info.GetName()), len(info.GetParticipantName()), len(info.GetVideo().GetName()), len(info.GetAudio().GetName())) > mesh.MaxNameLength:
		return invalid("invalid ingress: a name has at most %d bytes", mesh.MaxNameLength)
	case proto.Size(info) > maxInfoBytes:
		return invalid("invalid ingress: it has more than %d bytes: shorten participant_metadata or the URL", maxInfoBytes)
	case forbidsTranscoding(info) && info.GetVideo().GetEncodingOptions() != nil:
		return invalid("invalid transcoding bypass configuration: video encoding options must be empty if transcoding is disabled")
	case forbidsTranscoding(info) && info.GetAudio().GetEncodingOptions() != nil:
		return invalid("invalid transcoding bypass configuration: audio encoding options must be empty if transcoding is disabled")
	}
	if _, err := mesh.ParseIdentity(info.GetParticipantIdentity()); err != nil {
		return invalid("invalid ingress: participant_identity: %v", err)
	}
	if _, err := in.ParseRoom(info.GetRoomName()); err != nil && info.GetRoomName() != "" {
		return invalid("invalid ingress: room_name: %v", err)
	}
	return cmp.Or(validateVideo(info.GetVideo()), validateAudio(info.GetAudio()))
}

// setTranscoding fills in both fields as LiveKit's server does: only WHIP is not transcoded by default. Unlike there, a request
// for layers turns that on.
func setTranscoding(info *livekit.IngressInfo, enable *bool, bypass bool) {
	if enable == nil {
		enable = new(!bypass && (info.GetInputType() != livekit.IngressInput_WHIP_INPUT || info.GetVideo().GetEncodingOptions() != nil))
	}
	info.EnableTranscoding, info.BypassTranscoding = new(*enable), !*enable //nolint:staticcheck // Older SDKs read it.
}

func forbidsTranscoding(info *livekit.IngressInfo) bool { return !info.GetEnableTranscoding() }

func validateVideo(v *livekit.IngressVideoOptions) error {
	bad := func(text string) error { return invalid("invalid video parameters: %s", text) }
	o := v.GetOptions()
	switch _, known := livekit.IngressVideoEncodingPreset_name[int32(v.GetPreset())]; {
	case !oneOf(v.GetSource(), livekit.TrackSource_UNKNOWN, livekit.TrackSource_CAMERA, livekit.TrackSource_SCREEN_SHARE):
		return bad("invalid track source")
	case !known:
		return bad("invalid preset")
	case o.GetFrameRate() < 0 || o.GetFrameRate() > maxFrameRate || math.IsNaN(o.GetFrameRate()):
		return bad("invalid framerate")
	case !oneOf(o.GetVideoCodec(), livekit.VideoCodec_DEFAULT_VC, livekit.VideoCodec_H264_BASELINE, livekit.VideoCodec_VP8):
		return bad("video codec unsupported")
	}
	var lower *livekit.VideoLayer
	for _, l := range byQuality(o.GetLayers()) {
		switch {
		case min(l.GetWidth(), l.GetHeight()) == 0 || max(l.GetWidth(), l.GetHeight()) > maxSide:
			return bad(fmt.Sprintf("invalid output media dimensions: a side has at most %d pixels, and not 0", maxSide))
		case l.GetWidth()%2 == 1:
			return invalid("invalid ingress: layer width must be even")
		case l.GetHeight()%2 == 1:
			return invalid("invalid ingress: layer height must be even")
		case !oneOf(l.GetQuality(), livekit.VideoQuality_LOW, livekit.VideoQuality_MEDIUM, livekit.VideoQuality_HIGH):
			return bad("the quality of a layer is LOW, MEDIUM or HIGH")
		case lower != nil && l.GetQuality() == lower.GetQuality():
			return bad("more than one layer with the same quality level")
		case l.GetHeight() < lower.GetHeight():
			return bad("video layers do not have increasing height with increasing quality")
		case l.GetWidth() < lower.GetWidth():
			return bad("video layers do not have increasing width with increasing quality")
		}
		lower = l
	}
	return nil
}

func validateAudio(a *livekit.IngressAudioOptions) error {
	bad := func(text string) error { return invalid("invalid audio parameters: %s", text) }
	switch _, known := livekit.IngressAudioEncodingPreset_name[int32(a.GetPreset())]; {
	case !oneOf(a.GetSource(), livekit.TrackSource_UNKNOWN, livekit.TrackSource_MICROPHONE, livekit.TrackSource_SCREEN_SHARE_AUDIO):
		return bad("invalid track source")
	case !known:
		return bad("invalid preset")
	case !oneOf(a.GetOptions().GetAudioCodec(), livekit.AudioCodec_DEFAULT_AC, livekit.AudioCodec_OPUS):
		return bad("audio codec unsupported")
	case a.GetOptions().GetChannels() > 2:
		return bad("invalid audio channel count")
	}
	return nil
}

// byQuality returns the layers, the lowest first.
func byQuality(layers []*livekit.VideoLayer) []*livekit.VideoLayer {
	return slices.SortedFunc(slices.Values(layers), func(a, b *livekit.VideoLayer) int { return cmp.Compare(a.GetQuality(), b.GetQuality()) })
}

func oneOf[T comparable](v T, all ...T) bool { return slices.Contains(all, v) }
