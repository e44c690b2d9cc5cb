package pipeline

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	opusRate     = 48000
	packetTime   = 20 * time.Millisecond
	maxOpusBytes = 1400

	// maxAudioJitter is how far a packet's timestamp may be from the end of the one before, and still continue it.
	maxAudioJitter = 15 * time.Millisecond
	// maxFilledGap is the longest gap that ffmpeg fills with silence. The silence of a longer one would come too late to be played.
	maxFilledGap = 300 * time.Millisecond

	silence     = 127 // −dBov
	dtxAfter    = 3 * time.Second
	dtxInterval = 400 * time.Millisecond // as in libopus
	levelLife   = 500 * time.Millisecond
)

// audio publishes the audio of a pipeline.
type audio struct {
	*pipeline
	format frame.Format
	meter  meter
	track  *track
	next   time.Duration // the end of the latest packet

	converter  *converter // encodes, or measures the level of Opus
	crashes    crashes
	unmeasured bool          // ffmpeg cannot measure
	fed, step  time.Duration // the latest PTS that it got, and the step to that
	runs       []audioRun    // the one that it puts out, and later ones

	level           uint8
	levelAt, loudAt time.Duration
}

// audioRun is audio without a long gap.
type audioRun struct {
	first time.Duration // stamp
	base  time.Duration // on the timeline, of the stamp 0
}

func (a *audio) state() AudioState {
	s := AudioState{Codec: a.format.Audio, SampleRate: a.format.SampleRate, Channels: a.format.Channels, Bitrate: a.meter.bitrate}
	if s.Codec != "" && s.Codec != frame.Opus {
		s.Transcoded = "it is not Opus"
	}
	return s
}

func (a *audio) write(format frame.Format, f frame.Frame) error {
	if err := a.begin(format); err != nil {
		return err
	}
	if len(f.Units) == 0 || len(f.Units[0]) == 0 {
		return nil
	}
	a.meter.add(f)
	if format.Audio == frame.Opus {
		if a.now-a.levelAt > levelLife || a.levelAt == 0 {
			a.level = rtpstream.NoAudioLevel
		}
		if err := a.send(f.PTS, f.Units[0], a.level); err != nil || a.unmeasured {
			return err
		}
	}
	a.feed(f.PTS, f.Units[0])
	return nil
}

// begin checks a new format, and publishes the track with the first.
func (a *audio) begin(f frame.Format) (err error) {
	f.SampleRate = cmp.Or(max(f.SampleRate, 0), map[frame.Codec]int{frame.PCMA: 8000, frame.PCMU: 8000}[f.Audio], opusRate)
	f.Channels = max(f.Channels, 1)
	if was := a.format; f.Audio == was.Audio && f.SampleRate == was.SampleRate && f.Channels == was.Channels && bytes.Equal(f.AudioConfig, was.AudioConfig) {
		return nil
	}
	switch {
	case !slices.Contains([]frame.Codec{frame.AAC, frame.Opus, frame.MP3, frame.PCMA, frame.PCMU}, f.Audio):
		return fmt.Errorf("%w: the audio is %q: send AAC, Opus, MP3 or G.711", frame.ErrCodec, f.Audio)
	case f.Audio == frame.Opus && f.Channels > 2:
		return fmt.Errorf("%w: the audio is Opus with %d channels: send mono or stereo", frame.ErrCodec, f.Channels)
	case !a.options.allows(frame.Opus):
		return fmt.Errorf("%w: the room does not allow Opus: enable audio/opus, or send no audio", frame.ErrCodec)
	}
	a.converter.kill()
	if a.converter, a.format = nil, f; a.track != nil {
		return nil
	}
	o := a.options.Audio
	stereo := f.Channels > 1
	if f.Audio != frame.Opus && o.Channels > 0 {
		stereo = o.Channels > 1
	}
	a.track, err = a.publish(mesh.Source{
		Kind: mesh.Audio, Type: cmp.Or(o.Source, mesh.SourceMicrophone), Name: cmp.Or(o.Name, "audio"), MIMEType: string(frame.Opus), ClockRate: opusRate,
		FMTP: "minptime=10;useinbandfec=1", Stereo: stereo, DisableDTX: o.DisableDTX, Encodings: make([]mesh.Encoding, 1),
		Extensions: []mesh.HeaderExtension{{ID: levelExtension, URI: rtpstream.AudioLevelURI}},
	})
	return err
}

// send sends a packet of Opus. One that overlaps the packets before is dropped, which keeps the audio with the video.
func (a *audio) send(at time.Duration, packet []byte, level uint8) error {
	if len(packet) > maxOpusBytes {
		a.notice("Opus packets of more than %d bytes are dropped: lower the audio bitrate or the frame duration", maxOpusBytes)
		return nil
	}
	if a.track.streams[0].begun && at <= a.next+maxAudioJitter {
		if at < a.next-2*maxAudioJitter {
			return nil
		}
		at = a.next
	}
	a.next = at + time.Duration(opus.PacketDuration2(packet))*time.Second/opusRate
	return a.track.write(0, at, packet, level)
}

func (a *audio) feed(pts time.Duration, data []byte) {
	switch step := pts - a.fed; {
	case a.converter == nil:
		a.converter, a.runs, a.step, a.loudAt = a.convert(a.job()), []audioRun{{base: pts}}, packetTime, pts
	case step <= 0:
		return
	case a.converter.behind(a.now):
		a.notice("ffmpeg cannot keep up, and audio is dropped: give the node more CPU")
		fallthrough
	case step > maxFilledGap:
		base := a.runs[len(a.runs)-1].base + max(0, step-a.step)
		a.runs = append(a.runs, audioRun{pts - base, base})
	default:
		a.step = step
	}
	a.fed = pts
	a.converter.write(block{pts - a.runs[len(a.runs)-1].base, true, data}, a.now)
}

// converted takes what ffmpeg puts out.
func (a *audio) converted(o output) error {
	switch {
	case o.err != nil:
		a.converter = nil
		switch err := a.crashes.add(a.now, o.err); {
		case err == nil:
			a.notice("ffmpeg ended while it decoded the audio, and was started again (%v)", o.err)
		case a.format.Audio == frame.Opus: // It plays, and is not ranked among the speakers.
			a.unmeasured = true
		default:
			return fmt.Errorf("the audio is %s, and needs transcoding: %w", a.format.Audio, err)
		}
		return nil
	case a.format.Audio == frame.Opus:
		a.level, a.levelAt, a.runs = o.level, a.now, a.runs[len(a.runs)-1:]
		return nil
	}
	for len(a.runs) > 1 && o.stamp+packetTime/2 >= a.runs[1].first {
		a.runs = a.runs[1:]
	}
	at := a.runs[0].base + o.stamp
	if o.level != silence {
		a.loudAt = at
	}
	if !a.options.Audio.DisableDTX && at-a.loudAt > dtxAfter && at-a.next < dtxInterval {
		return nil
	}
	return a.send(at, o.data, o.level)
}

func (a *audio) job() job {
	const samples = "-ar 48000 -ac 1 -flush_packets 1 -f s16le %s"
	j := job{header: audioHeader(a.format), args: append(ffmpeg.Words("-threads 1"), ffmpeg.Input("matroska", 0)...), outputs: 1}
	if a.format.Audio == frame.Opus {
		j.args = append(j.args, ffmpeg.Words(samples, ffmpeg.Output(0))...)
		j.read = func(outputs []*bufio.Reader, _ int, emit func(output)) error {
			for {
				level, err := readLevel(outputs[0])
				if err != nil {
					return err
				}
				emit(output{level: level})
			}
		}
		return j
	}
	layout, bitrate := "mono", uint32(64_000)
	if a.track.source.Stereo {
		layout, bitrate = "stereo", 96_000
	}
	// The resampler keeps the samples at their timestamps: it stretches them by up to 1%, and fills or cuts what is off by more than 60 ms.
	graph := fmt.Sprintf("[0:a]aresample=%d:async=480:min_hard_comp=0.06,aformat=channel_layouts=%s", opusRate, layout)
	encoder := ffmpeg.Words("-map [opus] -c:a libopus -frame_duration 20 -compression_level 5 -b:a %d", min(max(cmp.Or(a.options.Audio.Bitrate, bitrate), 6000), 256_000))
	if a.options.Audio.FEC {
		encoder = append(encoder, ffmpeg.Words("-fec 1 -packet_loss 10")...)
	}
	if j.outputs = min(2, maxOutputs); j.outputs == 1 {
		j.args = slices.Concat(j.args, []string{"-filter_complex", graph + "[opus]"}, encoder, framed(0))
	} else {
		j.args = slices.Concat(j.args, []string{"-filter_complex_threads", "1", "-filter_complex", graph + ",asplit[opus][level]"}, encoder, framed(0),
			ffmpeg.Words("-map [level] "+samples, ffmpeg.Output(1)))
	}
	j.read = func(outputs []*bufio.Reader, i int, emit func(output)) error {
		if i > 0 {
			return nil
		}
		return readFrames(outputs[0], opusRate, func(o output) (err error) {
			if o.level = rtpstream.NoAudioLevel; len(outputs) > 1 {
				o.level, err = readLevel(outputs[1])
			}
			emit(o)
			return err
		})
	}
	return j
}

// readLevel reads the samples of one packet, and returns their RMS in −dBov (RFC 6464 §3).
func readLevel(r io.Reader) (uint8, error) {
	const samples = int(opusRate * packetTime / time.Second)
	var b [2 * samples]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return silence, err
	}
	var energy float64
	for i := range samples {
		sample := float64(int16(binary.LittleEndian.Uint16(b[2*i:]))) / (1 << 15)
		energy += sample * sample
	}
	return uint8(min(silence, math.Round(-10*math.Log10(energy/float64(samples))))), nil
}
