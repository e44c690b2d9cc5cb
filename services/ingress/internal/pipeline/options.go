package pipeline

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/media/videoheader"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// MaxLayers is the number of simulcast layers that video may have. Of more, the largest are used.
const MaxLayers = 3

const minLayerBitrate, maxLayerBitrate = 20e3, 50e6

// Options say how a stream is published. The zero value transcodes only what needs it.
type Options struct {
	Video VideoOptions
	Audio AudioOptions
	// Codecs are the MIME types that the room allows, in any case. Empty: all.
	Codecs []string
	// MaxBitrate is a ceiling under which transcoded video leaves room for audio and headers. 0: none.
	MaxBitrate uint32
	// Place reserves the CPU for transcoding video, or says why it cannot. It must not block. Nil: there is no limit.
	Place func() (release func(), err error)
	// OnState gets each change of the state, and new measurements every few seconds. Run's goroutine calls it, so it must not block.
	OnState func(State)
}

// VideoOptions are the Options of the video track.
type VideoOptions struct {
	Name   string          // default "video"
	Source mesh.SourceType // default camera
	// Transcode asks for transcoding also without Layers, into those of the first preset.
	Transcode bool
	// Layers, in any order, ask for transcoding. The video is fitted into each, and never upscaled.
	Layers []Layer
	// Codec is frame.H264 or frame.VP8, and asks for transcoding of any other. Default: the input's, or H.264 when transcoding.
	Codec frame.Codec
	// FrameRate is the limit of transcoded video. Default 30.
	FrameRate float64
}

// Layer is a simulcast layer.
type Layer struct {
	Width, Height uint32
	Bitrate       uint32 // at this size; 0: the usual one
}

// AudioOptions are the Options of the audio track. Opus passes through, whatever they say of the encoding.
type AudioOptions struct {
	Name       string          // default "audio"
	Source     mesh.SourceType // default microphone
	Bitrate    uint32          // default 96 kbit/s for stereo, 64 for mono
	Channels   int             // 1 or 2; default: as the input, 2 at most
	DisableDTX bool            // keeps all packets of a long silence
	FEC        bool            // Opus's in-band FEC, for which it codes music less well
}

// videoPresets are in the order of LiveKit's IngressVideoEncodingPreset.
var videoPresets = []struct {
	top       Layer
	layers    int
	frameRate float64
}{
	{Layer{1280, 720, 1_900_000}, 3, 30},
	{Layer{1920, 1080, 3_500_000}, 3, 30},
	{Layer{960, 540, 1_000_000}, 2, 25},
	{Layer{1280, 720, 1_900_000}, 1, 30},
	{Layer{1920, 1080, 3_500_000}, 1, 30},
	{Layer{1280, 720, 2_500_000}, 3, 30},
	{Layer{1920, 1080, 4_500_000}, 3, 30},
	{Layer{960, 540, 1_300_000}, 2, 25},
	{Layer{1280, 720, 2_500_000}, 1, 30},
	{Layer{1920, 1080, 4_500_000}, 1, 30},
}

// SetVideoPreset asks for the layers and the frame rate of a number of LiveKit's IngressVideoEncodingPreset.
func (o *Options) SetVideoPreset(preset int32) error {
	if preset < 0 || int(preset) >= len(videoPresets) {
		return fmt.Errorf("there is no video preset %d: use 0 to %d", preset, len(videoPresets)-1)
	}
	o.Video.Layers, o.Video.FrameRate, o.Video.Codec = presetLayers(preset), videoPresets[preset].frameRate, frame.H264
	return nil
}

// SetAudioPreset sets the bitrate and the channels of a number of LiveKit's IngressAudioEncodingPreset.
func (o *Options) SetAudioPreset(preset int32) error {
	switch preset {
	case 0:
		o.Audio.Channels, o.Audio.Bitrate = 2, 96_000
	case 1:
		o.Audio.Channels, o.Audio.Bitrate = 1, 64_000
	default:
		return fmt.Errorf("there is no audio preset %d: use 0 or 1", preset)
	}
	return nil
}

func (o *Options) allows(codec frame.Codec) bool {
	return len(o.Codecs) == 0 || slices.ContainsFunc(o.Codecs, func(c string) bool { return strings.EqualFold(c, string(codec)) })
}

// withinCeiling lowers the bitrates of all layers alike, if that is needed for MaxBitrate.
func (o *Options) withinCeiling(layers []Layer) []Layer {
	const headers, audio = 0.1, 120e3
	total := 0.0
	for _, l := range layers {
		total += float64(l.Bitrate)
	}
	if room := (1-headers)*float64(o.MaxBitrate) - max(audio, 1.2*float64(o.Audio.Bitrate)); o.MaxBitrate > 0 && total > room {
		for i := range layers {
			layers[i].Bitrate = uint32(max(float64(layers[i].Bitrate)*room/total, minLayerBitrate))
		}
	}
	return layers
}

func presetLayers(preset int32) (layers []Layer) {
	p := videoPresets[preset]
	for i := range p.layers {
		layers = append(layers, p.top.resized(p.top.Width>>i, p.top.Height>>i))
	}
	return layers
}

func (l Layer) pixels() float64 { return float64(l.Width) * float64(l.Height) }

// resized returns a layer of the same quality. The bitrate follows the area to the power of ¾, as in LiveKit's presets.
func (l Layer) resized(width, height uint32) Layer {
	if l.Bitrate == 0 {
		l = videoPresets[1].top
	}
	to := Layer{Width: width, Height: height}
	to.Bitrate = uint32(min(max(float64(l.Bitrate)*math.Pow(to.pixels()/l.pixels(), 0.75), minLayerBitrate), maxLayerBitrate))
	return to
}

// ladder fits a picture into the wanted layers, which turn with it, and returns them from the smallest. Layers that come out alike are
// merged, unless count says how many there must be.
func ladder(wanted []Layer, picture videoheader.Size, count int) (layers []Layer) {
	wanted = slices.DeleteFunc(slices.Clone(wanted), func(l Layer) bool { return l.pixels() == 0 })
	if len(wanted) == 0 {
		wanted = presetLayers(0)
	}
	slices.SortStableFunc(wanted, func(a, b Layer) int { return cmp.Compare(a.pixels(), b.pixels()) })
	long, short := float64(max(picture.Width, picture.Height)), float64(min(picture.Width, picture.Height))
	for _, box := range wanted {
		scale := min(1, float64(max(box.Width, box.Height))/long, float64(min(box.Width, box.Height))/short)
		even := func(side uint32) uint32 { return max(2, uint32(float64(side)*scale+0.5)&^1) }
		l := box.resized(even(picture.Width), even(picture.Height))
		if n := len(layers); n > 0 && count == 0 && l.pixels() <= layers[n-1].pixels() {
			continue
		}
		layers = append(layers, l)
	}
	return layers[max(0, len(layers)-cmp.Or(count, min(MaxLayers, maxOutputs))):]
}
