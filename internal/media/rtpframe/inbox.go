package rtpframe

import (
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// How many packets wait for a Flush at most: eight seconds of video at 2.5 Mbit/s, ten seconds of audio in packets of 20 ms.
const (
	videoInboxPackets = 2048
	audioInboxPackets = 512
)

// inbox is the sink of an Assembler. When it is full it drops new packets, not old ones: what it holds stays decodable.
type inbox struct {
	mu     sync.Mutex
	batch       // guarded by mu
	closed bool // guarded by mu

	arrived chan<- struct{} // Config.Arrived
	now     func() time.Time
}

// batch is the packets between two flushes, each retained.
type batch struct {
	packets []*rtpstream.Packet
	dropped uint64

	// firstAt is when the first packet came. Packet.Arrival counts from a start that differs between producers, so it only tells
	// how much later the others came.
	firstAt time.Time
}

var _ rtpstream.Sink = (*inbox)(nil)

// WritePacket implements rtpstream.Sink.
func (in *inbox) WritePacket(p *rtpstream.Packet) {
	in.mu.Lock()
	switch n := len(in.packets); {
	case in.closed:
	case n == cap(in.packets):
		in.dropped++
	default:
		if n == 0 {
			in.firstAt = in.now()
			select {
			case in.arrived <- struct{}{}:
			default:
			}
		}
		in.packets = append(in.packets, p.Retain())
	}
	in.mu.Unlock()
}

// take returns what has arrived, and collects in an empty slice from now on.
func (in *inbox) take(empty []*rtpstream.Packet) (b batch) {
	in.mu.Lock()
	defer in.mu.Unlock()
	b, in.batch = in.batch, batch{packets: empty}
	return b
}

func (in *inbox) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
}
