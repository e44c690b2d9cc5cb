package track

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// patience is how long a missing packet is waited for, from the arrival of a later one.
const patience = 700 * time.Millisecond

// Config says what a Recorder records, and where to.
type Config struct {
	Source        *rtpstream.Source
	Encrypted     bool   // end to end: frames are stored as they are
	Stereo        bool   // the file has two channels, else one
	Width, Height uint32 // as announced; used only if the first keyframe does not tell
	Clock         *Clock // the publisher's; nil gives the source one of its own

	// NoReplay makes video wait for a new keyframe. Otherwise it may begin with up to six seconds of pictures from before New,
	// which the first picture depends on. They are in the file, a millisecond apart.
	NoReplay bool

	// Create opens the file. Flush or Close calls it once, with the first frame.
	Create func(FileInfo) (io.WriteCloser, error)
}

// FileInfo describes a file that begins.
type FileInfo struct {
	At    time.Duration // of its first frame, since the start of the recording, in whole milliseconds
	Ext   string        // ".webm" or ".mkv"
	Codec string        // media type
}

// Stats counts what a Recorder has done up to its latest Flush.
type Stats struct {
	Frames    uint64        // written
	Bytes     uint64        // of the file
	Missing   uint64        // frames that were lost, depended on lost ones, or were malformed; an estimate for H.264, H.265 and AV1
	Malformed uint64        // frames that arrived whole and are not of the source's codec, too large, or too many
	Recovered uint64        // frames of audio that were lost and taken from redundancy
	Dropped   uint64        // packets for which there was no room, because Flush was late
	Switches  uint64        // changes of the encoding
	Jumps     uint64        // times that the publisher's timestamps were more than a second off, and arrival times took over
	Encoding  uint8         // the one that is recorded, 0 the smallest
	End       time.Duration // time of the newest frame, since the start of the recording
}

// Recorder writes one source into one file. Its methods are safe for concurrent use; Config.Create must not call Flush or Close.
type Recorder struct {
	inbox   inbox
	sub     *rtpstream.Subscription
	created time.Time

	mu     sync.Mutex
	media  media               // guarded by mu
	out    output              // guarded by mu
	spare  []*rtpstream.Packet // guarded by mu; takes turns with the inbox's
	origin time.Time           // guarded by mu; the start of the recording on this process's clock
	closed bool                // guarded by mu

	statsMu sync.Mutex
	stats   Stats // guarded by statsMu
}

// media turns packets into frames: audio or video. All times count from the start of the recording.
type media interface {
	// add takes over a packet.
	add(p held)
	// drain writes the frames that are ready. Packets that have been missing since giveUp are not waited for.
	drain(now, giveUp time.Duration)
	// release releases all packets.
	release()
}

// New subscribes to a source. It returns ErrCodec for a source that cannot be recorded.
func New(c Config) (*Recorder, error) {
	if c.Source == nil || c.Create == nil {
		return nil, errors.New("track: Config needs Source and Create")
	}
	info := c.Source.Info
	codec := codecOf(info.MIMEType)
	switch {
	case codec == nil || codec.audio() != info.Audio:
		return nil, codecError(info.MIMEType)
	case codec.mime == AV1 && c.Encrypted: // RTP does not carry an AV1 frame byte for byte, and livekit-client does not encrypt it
		return nil, fmt.Errorf("track: AV1 under end-to-end encryption: %w; publish VP8, VP9 or H.264", ErrCodec)
	case c.Clock == nil:
		c.Clock = NewClock()
	}
	size := videoInboxPackets
	if info.Audio {
		size = audioInboxPackets
	}
	r := &Recorder{created: time.Now(), spare: make([]*rtpstream.Packet, 0, size), out: newOutput(c, codec)}
	r.inbox.packets = make([]*rtpstream.Packet, 0, size)
	r.sub = c.Source.Subscribe(&r.inbox)
	if info.Audio {
		r.media = newAudio(c, codec, r.sub, &r.out)
	} else {
		r.media = newVideo(c, codec, r.sub, &r.out)
	}
	return r, nil
}

// Flush turns the packets that have arrived into frames, and writes them in one call. now is the time since the start of the
// recording, and advances like the time package's clock. After an error of Config.Create or of the file nothing more is written,
// and every call returns that error.
func (r *Recorder) Flush(now time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.flushLocked(now, now-patience)
	}
	return r.out.err
}

// Close unsubscribes, writes the frames that are whole, and closes the file. It is idempotent.
func (r *Recorder) Close(now time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.closed = true
		r.sub.Close()
		r.inbox.close()
		r.flushLocked(now, forever)
		r.media.release()
		r.out.close()
	}
	return r.out.err
}

// Stats returns the counters. It does not wait for a Flush.
func (r *Recorder) Stats() Stats {
	r.statsMu.Lock()
	defer r.statsMu.Unlock()
	return r.stats
}

func (r *Recorder) flushLocked(now, giveUp time.Duration) {
	// now was read a moment ago, so the earliest origin is the true one. A much later one means that the caller's clock was set.
	if origin := time.Now().Add(-now); r.origin.IsZero() || origin.Before(r.origin) || origin.Sub(r.origin) > maxSkew {
		r.origin = origin
	}
	r.out.begin = max(r.created.Sub(r.origin), 0)
	b := r.inbox.take(r.spare)
	if len(b.packets) > 0 {
		first, latest := b.firstAt.Sub(r.origin), time.Since(r.origin)
		shift := first - b.packets[0].Arrival
		for _, p := range b.packets {
			r.media.add(held{p, min(max(p.Arrival+shift, first), latest)})
		}
	}
	clear(b.packets)
	r.spare = b.packets[:0]
	r.out.stats.Dropped += b.dropped
	if r.out.err != nil {
		r.sub.Close()
		r.media.release()
		return
	}
	r.media.drain(now, giveUp)
	r.out.flush()
	r.statsMu.Lock()
	r.stats = r.out.stats
	r.statsMu.Unlock()
}
