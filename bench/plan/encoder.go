package plan

import (
	"cmp"
	"slices"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
)

// Encoder describes the encoders, such as OBS, that send the tracks of an Audience.
type Encoder struct {
	// Passthrough means that browsers can play the video, so that all viewers get it as it is. Otherwise it is transcoded to Media.Encodings.
	Passthrough bool `yaml:"passthrough"`
	// Bitrate is that of the video that passes through, in bits per second. 0 means OBS's 6 Mbit/s.
	Bitrate float64 `yaml:"bits_per_second"`
	// Cores is the CPU that one encoder takes on a node. 0 means an assumed figure.
	Cores float64 `yaml:"cores"`
}

const (
	encoderBitrate = 6e6
	encoderFrames  = 30
	encoderAudio   = 96e3 // bits per second of stereo Opus
	// transcodeCores is what 'meridian bench ingress' measures on the reference machine, for three layers from 720p.
	transcodeCores = 0.35
)

func (e Encoder) check(check *problems.List) {
	check.Require(e.Bitrate == 0 || e.Bitrate >= 10e3 && e.Bitrate <= 1e9, "encoder.bits_per_second must be 10000 to 1000000000, such as 6000000, not %g", e.Bitrate)
	check.Require(e.Bitrate == 0 || e.Passthrough, "encoder.bits_per_second counts only with passthrough: true; transcoded video has the bitrates of media.encodings")
	check.Require(e.Cores >= 0 && e.Cores <= 64, "encoder.cores must be 0 to 64, not %g", e.Cores)
}

// media returns what the tracks of an audience consist of. An encoder never pauses, and follows no client's codec or ceiling.
func (a Audience) media(m Media) Media {
	if a.Encoder == nil {
		return m
	}
	m.AudioRate, m.Speaking, m.Everything, m.Codec, m.PublisherKbit = encoderAudio, a.Microphones, true, "", 0
	if a.Encoder.Passthrough {
		m.Encodings, m.SubscriberKbit = []Encoding{{Height: composedHeight, Bitrate: cmp.Or(a.Encoder.Bitrate, encoderBitrate), Frames: encoderFrames}}, 0
	}
	return m
}

// transcodeCores returns the cores that the encoders of one event take. Converting AAC is assumed to cost as much as composing audio.
func (a Audience) transcodeCores(s ServiceCosts) float64 {
	e, all := a.Encoder, max(a.Cameras, a.Microphones)
	switch {
	case e == nil:
		return 0
	case e.Cores > 0:
		return all * e.Cores
	case e.Passthrough:
		return all * s.ComposeSound
	}
	return a.Cameras*transcodeCores + (all-a.Cameras)*s.ComposeSound
}

// HasEncoders reports whether an encoder sends to any audience.
func (in Input) HasEncoders() bool {
	return slices.ContainsFunc(in.Audiences, func(a Audience) bool { return a.Encoder != nil })
}
