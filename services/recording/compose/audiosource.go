package compose

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

const (
	soundQueue     = 100  // packets
	placementQueue = 4096 // packets; more than ffmpeg holds back
	flushPackets   = 50
	// settleSamples are decoded before they are needed, since a packet depends on earlier ones (RFC 7845 §4.6).
	settleSamples = 200 * samplesPerMilli
)

// sound is samples at a position, two values for each.
type sound struct {
	position int64
	samples  []float32
}

// audioSource delivers the sound of one file.
type audioSource struct {
	feed[sound]
	rest sound // of the latest packet; owned by the mixer
}

func newAudioSource(ctx context.Context, r *run, file scene.File, from time.Duration) *audioSource {
	s := &audioSource{}
	s.start(ctx, r, file, soundQueue, (&audioReader{audioSource: s, from: toSamples(from)}).read)
	return s
}

// fill overwrites a block with the sound from a position on, and reports whether there is any.
func (s *audioSource) fill(block []float32, position int64, limit patience) (heard bool) {
	clear(block)
	end := position + int64(len(block)/2)
	for {
		restEnd := s.rest.position + int64(len(s.rest.samples)/2)
		if from := max(position, s.rest.position); from < min(end, restEnd) {
			copy(block[2*(from-position):], s.rest.samples[2*(from-s.rest.position):])
			heard = true
		}
		if restEnd >= end {
			return heard
		}
		item, ok := s.next(fromSamples(end), limit)
		if !ok {
			return heard
		}
		s.rest = item.value
	}
}

// audioReader is the state of the goroutine that reads an audioSource's file. It places every packet from the start of the file, so
// that a job which goes on after an interruption puts each sample where it would have been.
type audioReader struct {
	*audioSource
	from   int64 // nothing is heard before
	codec  string
	placer placer
	queued int // packets since the last flush

	decoder    *ffmpeg.AudioDecoder // nil until a packet is heard
	placements chan placement       // one for each packet in decoder
	decoded    chan struct{}        // closed at the end of decoder's output
	failure    error                // of decoder; valid after decoded
}

func (a *audioReader) read(ctx context.Context) error {
	m, err := a.run.openMedia(ctx, a.file, func(starved bool) {
		if starved && a.decoder != nil {
			_ = a.decoder.Flush() // the next Write reports a failure
		}
		a.setStarved(starved)
	})
	if err != nil {
		return err
	}
	defer m.close()
	for a.codec = m.info.Codec; err == nil; {
		var f track.Frame
		if f, err = m.next(); err == nil {
			err = a.add(ctx, f)
		}
	}
	if a.decoder != nil {
		_ = a.decoder.Flush() // deliver reports a failure
		a.decoder.CloseInput()
		close(a.placements)
		<-a.decoded
	}
	return cmp.Or(a.failure, err)
}

func (a *audioReader) add(ctx context.Context, f track.Frame) error {
	samples := ffmpeg.Samples(a.codec, f.Data)
	if samples == 0 {
		a.run.warn(a.file.Name, errors.New("damaged packets are left out"))
		return nil
	}
	if a.codec == track.Opus {
		for range a.placer.missing(f.At) {
			if err := a.decode(ctx, concealingOpus(f.Data), a.placer.conceal()); err != nil {
				return err
			}
		}
	}
	if p, ok := a.placer.place(f.At, samples); ok {
		return a.decode(ctx, f.Data, p)
	}
	return nil
}

func (a *audioReader) decode(ctx context.Context, packet []byte, p placement) (err error) {
	if p.position+int64(p.length) < a.from-settleSamples {
		return nil
	}
	if a.decoder == nil {
		if a.decoder, err = ffmpeg.NewAudioDecoder(ctx, a.codec, a.run.job.Live); err != nil {
			return err
		}
		a.placements, a.decoded = make(chan placement, placementQueue), make(chan struct{})
		go func() {
			defer close(a.decoded)
			defer a.decoder.Close()
			a.failure = a.deliver(ctx)
		}()
	}
	select {
	case a.placements <- p:
	case <-a.decoded:
		return errors.New("its decoder ended early")
	}
	a.owes.Store(true)
	if err := a.decoder.Write(packet); err != nil {
		return err
	}
	if a.queued++; a.queued%flushPackets == 0 {
		return a.decoder.Flush()
	}
	return nil
}

// deliver runs in a goroutine of its own.
func (a *audioReader) deliver(ctx context.Context) error {
	var pcm []byte
	for p := range a.placements {
		pcm = slices.Grow(pcm[:0], p.decoded*ffmpeg.SampleBytes)[:p.decoded*ffmpeg.SampleBytes]
		if err := a.decoder.Read(pcm); err != nil {
			return err
		}
		if err := a.send(ctx, fromSamples(p.position), sound{p.position, p.shape(pcm)}); err != nil {
			return err
		}
		a.owes.Store(len(a.placements) > 0)
	}
	return nil
}
