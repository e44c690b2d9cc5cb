package peerstream

import (
	"context"
	"io"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/previous"
	"github.com/meridian-sfu/meridian/node/directory/wire"
)

// Reasons for dropping frames, as label values of Deps.Dropped.
const (
	DropQueueFull = "queue_full"
	DropRoomFull  = "room_queue_full" // the room used up its share of the queue for reliable data
	DropLinkDown  = "link_down"
)

var reasons = [...]string{cluster.DropFull: DropQueueFull, cluster.DropShare: DropRoomFull, cluster.DropDown: DropLinkDown}

// Config contains the limits of streams.
type Config struct {
	QueueFrames int           // waiting in one stream
	QueueBytes  int           // waiting in one stream
	Retry       time.Duration // longest pause between attempts to connect
	Timeout     time.Duration // of an attempt
}

// Opener opens an ordered byte stream to an authenticated peer.
type Opener interface {
	OpenService(ctx context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error)
}

// Deps contains the dependencies of streams. Its functions are called without a lock.
type Deps struct {
	Net         Opener
	Incarnation uint64                                     // of this node's process
	Greeted     func(peer mesh.NodeID, incarnation uint64) // the peer sent its incarnation
	Reconnected func(peer mesh.NodeID)                     // frames were lost: snapshots have to replace them
	Spawn       func(func(context.Context)) (started bool) // runs a goroutine
	Dropped     *prometheus.CounterVec                     // frames, by reason
}

// Stream is a stream to a peer with its queue of frames.
type Stream struct{ s *previous.FrameStream }

// New returns a stream that connects when it is needed. If lossy is set, frames that cannot be sent immediately are dropped.
func New(cfg Config, deps Deps, peer mesh.NodeID, service string, lossy bool) *Stream {
	return &Stream{previous.NewFrameStream(previous.FrameStreamConfig{
		QueueFrames: cfg.QueueFrames, QueueBytes: cfg.QueueBytes, Lossy: lossy, Retry: cfg.Retry, Timeout: cfg.Timeout, Spawn: deps.Spawn,
		Open:        func(ctx context.Context) (io.ReadWriteCloser, error) { return deps.Net.OpenService(ctx, peer, service) },
		Reconnected: func() { deps.Reconnected(peer) },
		Dropped:     func(why cluster.Drop, frames int) { deps.Dropped.WithLabelValues(reasons[why]).Add(float64(frames)) },
		Greet: func(s io.ReadWriter) error {
			incarnation, err := wire.Greet(s, deps.Incarnation) //nolint:staticcheck // This package is deprecated with it.
			if err == nil {
				deps.Greeted(peer, incarnation)
			}
			return err
		},
	})}
}

// Send queues an encoded frame, and reports whether there was space for it. room is set only for reliable data.
func (p *Stream) Send(b []byte, room mesh.RoomName) bool { return p.s.Send(b, room) }

// Waiting returns the number of bytes of a room's reliable data in the queue.
func (p *Stream) Waiting(room mesh.RoomName) int { return p.s.Waiting(room) }

// Touch marks the stream as needed, and connects it if necessary.
func (p *Stream) Touch() { p.s.Touch() }

// Up reports whether the stream is connected.
func (p *Stream) Up() bool { return p.s.Up() }
