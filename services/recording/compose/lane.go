package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/broadcast"
	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/internal/hls"
)

const (
	// primingPackets of sound are encoded and dropped before the first that is kept. An encoder that has heard the same past makes
	// packets that overlap with those of its predecessor without a click.
	primingPackets = 40
	maxPriming     = time.Second // fewer at a low sample rate, since the mixer begins only a stretch earlier
	// streamBacklog covers the time for which a service may be away, and a last attempt to connect.
	streamBacklog = 45 * time.Second
)

// A packet is known by its index alone: the encoders make one for each frame or each fixed number of samples.

func (r *run) frameTime(index int64) time.Duration {
	rate := time.Duration(r.job.Framerate)
	return (time.Duration(index)*time.Second + rate - 1) / rate
}

func (r *run) frameIndex(t time.Duration) int64 {
	return int64(t * time.Duration(r.job.Framerate) / time.Second)
}

// keyframeFrames is the interval of keyframes: the longest up to the job's that begins each segment of HLS with one.
func (r *run) keyframeFrames() int64 {
	frames := max(1, int64(math.Round(cmp.Or(r.job.KeyframeSeconds, stretch.Seconds())*float64(r.job.Framerate))))
	for slices.ContainsFunc(r.job.Outputs, func(o Output) bool {
		return (o.Format == HLS || o.Format == FragmentedHLS) && r.frameIndex(o.segmentLength())%frames != 0
	}) {
		frames--
	}
	return frames
}

// sampleRate returns the rate at which a codec of sound is encoded.
func (r *run) sampleRate(codec ffmpeg.Codec) int {
	if codec == ffmpeg.Opus {
		return ffmpeg.SampleRate
	}
	return r.job.SampleRate
}

// inputPosition returns the position in the mixer's sound at which an encoder begins whose first packet has this index.
func (r *run) inputPosition(codec ffmpeg.Codec, index int64) int64 {
	rate := r.sampleRate(codec)
	return (index*codec.PacketSamplesAt(rate)*ffmpeg.SampleRate + int64(rate/2)) / int64(rate)
}

func (r *run) packetTime(codec ffmpeg.Codec, index int64) time.Duration {
	if codec.Video() {
		return r.frameTime(index)
	}
	return fromSamples(r.inputPosition(codec, index) - codec.Priming()*ffmpeg.SampleRate/int64(r.sampleRate(codec)))
}

func (r *run) packetsBefore(codec ffmpeg.Codec, t time.Duration) int64 {
	if codec.Video() {
		return r.frameIndex(t)
	}
	rate := r.sampleRate(codec)
	return toSamples(t) * int64(rate) / (ffmpeg.SampleRate * codec.PacketSamplesAt(rate))
}

// stamp returns a function that adds its time to a packet of a codec. The packet at the index first is a keyframe.
func (r *run) stamp(codec ffmpeg.Codec, first int64) func(index int64, data []byte) broadcast.Packet {
	keyframes := r.keyframeFrames()
	return func(index int64, data []byte) broadcast.Packet {
		return broadcast.Packet{At: r.packetTime(codec, index), Video: codec.Video(), Keyframe: !codec.Video() || (index-first)%keyframes == 0, Data: data}
	}
}

// packets returns the packets of a codec's log.
func (r *run) packets(codec ffmpeg.Codec, log *packetLog) broadcast.Source {
	stamp, next, index := r.stamp(codec, 0), log.reader(), int64(-1)
	return func(ctx context.Context) (broadcast.Packet, error) {
		data, err := next(ctx)
		index++
		return stamp(index, data), err
	}
}

// merge returns the packets of all sources in the order of time. At the same time the earlier source comes first.
func merge(sources []broadcast.Source) broadcast.Source {
	heads := make([]*broadcast.Packet, len(sources))
	return func(ctx context.Context) (broadcast.Packet, error) {
		first := -1
		for i, source := range sources {
			if heads[i] == nil && source != nil {
				switch p, err := source(ctx); {
				case err == nil:
					heads[i] = &p
				case errors.Is(err, io.EOF):
					sources[i] = nil
				default:
					return p, err
				}
			}
			if heads[i] != nil && (first < 0 || heads[i].At < heads[first].At) {
				first = i
			}
		}
		if first < 0 {
			return broadcast.Packet{}, io.EOF
		}
		p := *heads[first]
		heads[first] = nil
		return p, nil
	}
}

// lane is an encoder, and those who take its packets.
type lane struct {
	codec     ffmpeg.Codec
	encoder   *ffmpeg.Encoder
	first     int64          // the index of the first packet that is kept
	begin     int64          // the index of the encoder's first packet
	log       *packetLog     // nil if no file needs the codec
	rendition *hls.Rendition // nil: the job's size and bit rate
	stamp     func(index int64, data []byte) broadcast.Packet

	mu     sync.Mutex
	queues []*streamQueue // guarded by mu
	err    error          // guarded by mu; why the lane has ended
}

// streamQueue holds the packets of one codec for one stream.
type streamQueue struct {
	packets chan broadcast.Packet // closed after err is set
	err     error
}

func (r *run) newLane(codec ffmpeg.Codec, from time.Duration) *lane {
	l := &lane{codec: codec, first: r.packetsBefore(codec, from)}
	l.stamp = r.stamp(codec, l.first)
	if l.begin = l.first; !codec.Video() {
		l.begin = max(0, l.first-min(primingPackets, r.packetsBefore(codec, maxPriming)))
	}
	return l
}

// subscribe returns the packets of a lane from now on.
func (l *lane) subscribe(r *run) broadcast.Source {
	q := &streamQueue{packets: make(chan broadcast.Packet, r.packetsBefore(l.codec, streamBacklog))}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		q.end(l.err)
	} else {
		l.queues = append(l.queues, q)
	}
	return func(ctx context.Context) (broadcast.Packet, error) {
		select {
		case p, ok := <-q.packets:
			if !ok {
				return p, q.err
			}
			return p, nil
		case <-ctx.Done():
			return broadcast.Packet{}, ctx.Err()
		}
	}
}

func (l *lane) start(ctx context.Context, r *run) (err error) {
	if !l.codec.Video() {
		l.encoder, err = ffmpeg.NewAudioEncoder(ctx, l.codec, r.job.AudioKbps, r.sampleRate(l.codec))
		return err
	}
	settings := ffmpeg.VideoSettings{
		Size: image.Pt(r.job.Width, r.job.Height), Framerate: r.job.Framerate, Kbps: r.job.VideoKbps, KeyframeFrames: int(r.keyframeFrames()),
		Profile: r.job.Profile, Quality: r.job.VideoQuality,
	}
	if l.rendition != nil {
		settings.Scaled, settings.Kbps, settings.Buffer = l.rendition.Size, l.rendition.VideoKbps, hls.Buffer
	}
	l.encoder, err = ffmpeg.NewVideoEncoder(ctx, l.codec, settings)
	return err
}

// encoderError is the failure of an encoder that had started.
type encoderError struct {
	codec ffmpeg.Codec
	err   error
}

func (e *encoderError) Error() string { return fmt.Sprintf("encode %s: %v", e.codec, e.err) }
func (e *encoderError) Unwrap() error { return e.err }

// distribute hands out the encoder's packets until its last. Nobody who takes them can hold it up.
func (l *lane) distribute() error {
	for index := l.begin; ; index++ {
		data, err := l.encoder.Read()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return &encoderError{l.codec, err}
		case index < l.first:
			continue
		case l.log != nil:
			l.log.append(data)
		}
		l.mu.Lock()
		l.queues = slices.DeleteFunc(l.queues, func(q *streamQueue) bool {
			select {
			case q.packets <- l.stamp(index, data):
				return false
			default:
				q.end(fmt.Errorf("the service takes the stream too slowly: it is %v behind", streamBacklog))
				return true
			}
		})
		l.mu.Unlock()
	}
}

func (q *streamQueue) end(err error) {
	q.err = err
	close(q.packets)
}

// end tells those who take the packets that no more come, and why.
func (l *lane) end(err error) {
	if l.encoder != nil {
		l.encoder.Close()
	}
	if l.log != nil {
		l.log.end(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, q := range l.queues {
		q.end(err)
	}
	l.queues, l.err = nil, err
}
