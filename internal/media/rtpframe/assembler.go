package rtpframe

import (
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Config says which source an Assembler reads, and where its frames go.
type Config struct {
	Source *rtpstream.Source
	Sink   Sink
	Clock  *Clock // the publisher's

	// Patience is how long a missing packet is waited for, from the arrival of a later one.
	Patience time.Duration
	// Replay lets video begin with up to six seconds of pictures from before New, a millisecond apart. Otherwise it waits for a keyframe.
	Replay bool

	Encrypted     bool   // end to end: frames stay as they are
	Width, Height uint32 // as announced; used only if the first keyframe does not tell

	Arrived chan<- struct{}  // gets an element, unless it is full, when a Flush has new packets; may be nil
	Now     func() time.Time // nil: time.Now
}

// Stats counts what an Assembler has done.
type Stats struct {
	Frames    uint64        // written
	Missing   uint64        // frames that were lost, depended on lost ones, or were malformed; an estimate for H.264, H.265 and AV1
	Malformed uint64        // frames that arrived whole and are not of the source's codec, too large, or too many
	Recovered uint64        // frames of audio that were lost and taken from redundancy
	Dropped   uint64        // packets for which there was no room, because Flush was late
	Switches  uint64        // changes of the encoding
	Jumps     uint64        // times that the publisher's timestamps were more than a second off, and arrival times took over
	Encoding  uint8         // the current one, 0 the smallest
	End       time.Duration // time of the newest frame
}

// Assembler turns the packets of one source into frames. It is not safe for concurrent use.
type Assembler struct {
	inbox    inbox
	sub      *rtpstream.Subscription
	mime     string
	patience time.Duration
	media    media
	out      output
	spare    []*rtpstream.Packet // takes turns with the inbox's
	created  time.Time
	origin   time.Time // the start on this process's clock
	closed   bool
}

// media turns packets into frames: audio or video. All times count from the start.
type media interface {
	// add takes over a packet.
	add(p held)
	// drain writes the frames that are ready. Packets that have been missing since giveUp are not waited for.
	drain(now, giveUp time.Duration)
	// release releases all packets.
	release()
}

// New subscribes to a source. It fails if the codec is unknown.
func New(c Config) (*Assembler, error) {
	info := c.Source.Info
	codec, ok := codecOf(info.MIMEType)
	if !ok || codec.audio() != info.Audio {
		return nil, fmt.Errorf("rtpframe: no depacketizer for %.40q", info.MIMEType)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	size := videoInboxPackets
	if info.Audio {
		size = audioInboxPackets
	}
	a := &Assembler{
		mime: codec.mime, patience: c.Patience, created: c.Now(), spare: make([]*rtpstream.Packet, 0, size),
		inbox: inbox{batch: batch{packets: make([]*rtpstream.Packet, 0, size)}, arrived: c.Arrived, now: c.Now},
		out:   output{sink: c.Sink, header: Header{Width: c.Width, Height: c.Height}},
	}
	a.sub = c.Source.Subscribe(&a.inbox)
	if info.Audio {
		a.media = newAudio(c, codec, a.sub, &a.out)
	} else {
		a.media = newVideo(c, codec, a.sub, &a.out)
	}
	return a, nil
}

// Codec returns the media type of the frames, which is one of the constants.
func (a *Assembler) Codec() string { return a.mime }

// Flush turns the packets that have arrived into frames. now is the time since the start, which the caller chooses, and advances like
// Config.Now. After Close it does nothing.
func (a *Assembler) Flush(now time.Duration) {
	if !a.closed {
		a.flush(now, now-a.patience)
	}
}

// Close unsubscribes, and writes the frames that are whole. It is idempotent.
func (a *Assembler) Close(now time.Duration) {
	if !a.closed {
		a.closed = true
		a.sub.Close()
		a.inbox.close()
		a.flush(now, forever)
		a.media.release()
	}
}

// Stats returns the counters.
func (a *Assembler) Stats() Stats { return a.out.stats }

func (a *Assembler) flush(now, giveUp time.Duration) {
	// now was read a moment ago, so the earliest origin is the true one. A much later one means that the caller's clock was set.
	if origin := a.inbox.now().Add(-now); a.origin.IsZero() || origin.Before(a.origin) || origin.Sub(a.origin) > maxSkew {
		a.origin = origin
	}
	a.out.begin = max(a.created.Sub(a.origin), 0)
	b := a.inbox.take(a.spare)
	if len(b.packets) > 0 {
		first, latest := b.firstAt.Sub(a.origin), a.inbox.now().Sub(a.origin)
		shift := first - b.packets[0].Arrival
		for _, p := range b.packets {
			a.media.add(held{p, min(max(p.Arrival+shift, first), latest)})
		}
	}
	clear(b.packets)
	a.spare = b.packets[:0]
	a.out.stats.Dropped += b.dropped
	a.media.drain(now, giveUp)
}
