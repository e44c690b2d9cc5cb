package rtpstream

import (
	"sync/atomic"
	"time"
)

// AudioLevelURI names the header extension with the audio level (RFC 6464).
const AudioLevelURI = "urn:ietf:params:rtp-hdrext:ssrc-audio-level"

// SetAudioLevel takes the level from the value of that extension, unless it is empty.
func (p *Packet) SetAudioLevel(extension []byte) {
	if len(extension) > 0 {
		p.AudioLevel = extension[0] & 0x7f
	}
}

// Silence is the loudness of digital silence. Loudness is measured in dB above it, 0 to 127: 127 minus the audio level in −dBov.
const Silence = 0

// Parameters of speech detection.
const (
	voiceSure  = 127 - 40                // always speech, whatever the noise
	voiceLeast = 127 - 62                // anything quieter is inaudible in a call
	voiceAbove = 9                       // dB above the noise
	voiceHold  = 2 * time.Second         // after the last loud packet: pauses between words, quiet ends of sentences
	noiseRise  = 1. / 50                 // dB per packet, about one a second: how fast the noise estimate rises
	noiseLeast = voiceLeast - voiceAbove // a muted microphone says nothing about the noise around it
	noiseMost  = voiceSure - voiceAbove  // a speaker who never pauses is not noise
)

// VoiceGate selects the packets of an audio source that somebody needs to hear.
type VoiceGate uint32

const (
	// VoiceOpen passes every packet.
	VoiceOpen VoiceGate = iota
	// VoiceSpeaking passes packets that may contain speech, from the first one on.
	VoiceSpeaking
	// VoiceShut passes nothing, because enough louder participants are speaking.
	VoiceShut
)

// voice detects speech from the audio levels of one microphone (RFC 6464). It is pure.
type voice struct {
	noise  float32 // estimated loudness of the background
	mean   float32 // smoothed loudness; rises fast and falls slowly
	until  time.Duration
	begun  bool
	speaks bool
}

// add adds the level of a packet and reports whether the participant may be speaking.
func (v *voice) add(level uint8, now time.Duration) bool {
	loud := float32(127 - min(level, 127))
	if !v.begun {
		v.begun, v.noise, v.mean = true, loud, loud
	}
	if loud < v.noise {
		v.noise += (loud - v.noise) / 4
	} else {
		v.noise += noiseRise
	}
	v.noise = min(max(v.noise, noiseLeast), noiseMost)
	if loud > v.mean {
		v.mean += (loud - v.mean) / 2
	} else {
		v.mean += (loud - v.mean) / 24
	}
	if loud >= voiceSure || (loud >= voiceLeast && loud >= v.noise+voiceAbove) {
		v.speaks, v.until = true, now+voiceHold
	} else if now >= v.until {
		v.speaks = false
	}
	return v.speaks
}

// voiceState is the speech state of an audio source.
type voiceState struct {
	voice  voice         // used by Stream.Write only
	gate   atomic.Uint32 // VoiceGate
	loud   atomic.Uint32 // loudness, rounded
	heard  atomic.Uint64 // packets with an audio level that passed
	onLoud atomic.Pointer[loudnessCallback]
	isLoud bool // used by Stream.Write only
}

// loudnessCallback is a callback for when the microphone reaches a loudness.
type loudnessCallback struct {
	level float32
	tell  func()
}

// process marks packets that nobody needs to hear.
func (e *voiceState) process(p *Packet) {
	if p.AudioLevel == NoAudioLevel {
		return // no level is known
	}
	speaks := e.voice.add(p.AudioLevel, p.Arrival)
	e.loud.Store(uint32(e.voice.mean + .5))
	e.heard.Add(1)
	e.notifyLoud()
	switch VoiceGate(e.gate.Load()) {
	case VoiceSpeaking:
		p.Quiet = p.Quiet || !speaks
	case VoiceShut:
		p.Quiet = true
	}
}

// notifyLoud calls the callback when the source becomes loud. The next call needs the source to have been quieter by voiceAbove in
// between.
func (e *voiceState) notifyLoud() {
	r := e.onLoud.Load()
	switch {
	case r == nil:
	case e.isLoud:
		e.isLoud = e.voice.mean > r.level-voiceAbove
	case e.voice.mean >= r.level:
		e.isLoud = true
		r.tell()
	}
}

// OnVoice registers a callback for whenever an audio source reaches a loudness in dB above silence. tell runs on the producer's
// goroutine and must not block. Only the first registration takes effect. It is safe for concurrent use.
func (s *Source) OnVoice(loud uint8, tell func()) {
	if s.ear.onLoud.Load() == nil {
		s.ear.onLoud.CompareAndSwap(nil, &loudnessCallback{float32(loud), tell})
	}
}

// SetVoiceGate selects which packets of an audio source are marked Quiet from now on, by their audio levels. Only the publisher's
// node sets it; elsewhere packets arrive marked. It is safe for concurrent use.
func (s *Source) SetVoiceGate(g VoiceGate) { s.ear.gate.Store(uint32(g)) }

// Loudness returns the loudness of an audio source in dB above silence, and how many packets it was derived from. A count that no
// longer grows means silence. It is safe for concurrent use.
func (s *Source) Loudness() (loud uint8, packets uint64) {
	return uint8(s.ear.loud.Load()), s.ear.heard.Load()
}
