package api

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// This file converts the parts of egress requests that say how picture and sound are encoded.

// encoded is a request with a preset, or with advanced options, or with neither.
type encoded interface {
	proto.Message
	GetPreset() livekit.EncodingOptionsPreset
	GetAdvanced() *livekit.EncodingOptions
}

// presets has width, height, frame rate and kbit/s by the number of an EncodingOptionsPreset, from the comments of livekit_egress.proto.
var presets = [][4]int{
	{1280, 720, 30, 3000},
	{1280, 720, 60, 4500},
	{1920, 1080, 30, 4500},
	{1920, 1080, 60, 6000},
	{720, 1280, 30, 3000},
	{720, 1280, 60, 4500},
	{1080, 1920, 30, 4500},
	{1080, 1920, 60, 6000},
}

var h264Profiles = map[livekit.VideoCodec]string{livekit.VideoCodec_H264_MAIN: "main", livekit.VideoCodec_H264_HIGH: "high"}

func readEncoding(job *compose.Job, request encoded) error {
	preset, m := request.GetPreset(), request.GetAdvanced()
	switch {
	case preset == livekit.EncodingOptionsPreset_PASSTHROUGH:
		return invalidField("preset", errors.New("PASSTHROUGH needs StartEgress with a media source of one track"))
	case preset < 0 || int(preset) >= len(presets):
		return unsupportedField("preset", "this server does not know it")
	}
	p := presets[preset]
	if m != nil {
		p = [4]int{cmp.Or(int(m.Width), 1920), cmp.Or(int(m.Height), 1080), cmp.Or(int(m.Framerate), 30), cmp.Or(int(m.VideoBitrate), 4500)}
	}
	job.Width, job.Height, job.Framerate, job.VideoKbps = p[0], p[1], p[2], p[3]
	if m == nil {
		if message := request.ProtoReflect(); !message.Has(message.Descriptor().Fields().ByName("preset")) {
			job.Framerate = 0 // the composer chooses it by the number of pictures
		}
		return nil
	}
	job.AudioKbps, job.KeyframeSeconds, job.Profile = int(m.AudioBitrate), m.KeyFrameInterval, h264Profiles[m.VideoCodec]
	job.VideoQuality = int(m.VideoQuality) //nolint:staticcheck // SDKs still have the field
	if m.AudioFrequency != 48000 {
		job.SampleRate = int(m.AudioFrequency)
	}
	switch {
	case m.Depth != 0 && m.Depth != 24:
		return unsupportedField("advanced.depth", "pictures have 24 bits")
	case livekit.VideoCodec_name[int32(m.VideoCodec)] == "":
		return unsupportedField("advanced.video_codec", "this server does not know it")
	}
	return onlyFields(m, "advanced.", "width height depth framerate audio_codec audio_bitrate audio_frequency video_codec video_bitrate "+
		"key_frame_interval video_quality")
}

// audioCodecs has the codec of each format with encoded sound. MP4 can also hold Opus.
var audioCodecs = map[compose.Format]livekit.AudioCodec{
	compose.MP4: livekit.AudioCodec_AAC, compose.HLS: livekit.AudioCodec_AAC, compose.RTMP: livekit.AudioCodec_AAC, compose.SRT: livekit.AudioCodec_AAC,
	compose.WebM: livekit.AudioCodec_OPUS, compose.OGG: livekit.AudioCodec_OPUS, compose.WHIP: livekit.AudioCodec_OPUS, compose.MP3: livekit.AudioCodec_AC_MP3,
	compose.FragmentedHLS: livekit.AudioCodec_AAC,
}

// applyCodecs gives the outputs the codecs that are asked for, and refuses one that an output cannot have.
func applyCodecs(outputs []compose.Output, m *livekit.EncodingOptions) error {
	for i, o := range outputs {
		switch asked := m.GetAudioCodec(); {
		case asked == livekit.AudioCodec_DEFAULT_AC || asked == audioCodecs[o.Format] || o.Format == compose.JPEG:
		case asked == livekit.AudioCodec_OPUS && o.Format == compose.MP4:
			outputs[i].Opus = true
		case o.Format == compose.WebSocket:
			return unsupportedField("advanced.audio_codec", "a WebSocket gets samples without a codec")
		default:
			return unsupportedField("advanced.audio_codec", fmt.Sprintf("%s has %s", o.Format, audioCodecs[o.Format]))
		}
		switch asked := m.GetVideoCodec(); {
		case o.Format == compose.OGG || o.Format == compose.MP3 || o.Format == compose.JPEG || o.Format == compose.WebSocket:
		case asked != livekit.VideoCodec_DEFAULT_VC && (asked == livekit.VideoCodec_VP8) != (o.Format == compose.WebM):
			return unsupportedField("advanced.video_codec", "WebM has VP8, and the other outputs have H.264")
		}
	}
	return nil
}

func readMixing(q *recording.Request, mixing livekit.AudioMixing) error {
	switch {
	case mixing == livekit.AudioMixing_DEFAULT_MIXING:
	case q.Job.VideoOnly:
		return invalidField("audio_mixing", errors.New("needs sound, and the request is video_only"))
	case mixing == livekit.AudioMixing_DUAL_CHANNEL_AGENT:
		q.Sounds = []recording.SoundRoute{{Kind: "agent", Channel: timeline.LeftChannel}, {Channel: timeline.RightChannel}}
	case mixing == livekit.AudioMixing_DUAL_CHANNEL_ALTERNATE:
		q.Job.AlternateChannels = true
	default:
		return unsupportedField("audio_mixing", "this server does not know it")
	}
	return nil
}
