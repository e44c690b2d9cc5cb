package directory

import (
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// Config contains the timeouts and limits of a Directory.
type Config struct {
	// EdgeGrace is how long the participants of a node are kept while it is silent or has not reported to a new owner yet. Default 3s.
	EdgeGrace time.Duration
	// EmptyTimeout is the time after which a room without a timeout of its own ends if no participant has ever joined. Default 300s.
	EmptyTimeout time.Duration
	// DepartureTimeout is the time after which such a room ends when its last participant has left. Default 20s.
	DepartureTimeout time.Duration
	// Seats limits the participants of rooms without a limit of their own; 0: no limit. Default 0.
	Seats uint32
	// MinPlayoutDelay and MaxPlayoutDelay apply to rooms that have neither of their own. Default 0.
	MinPlayoutDelay, MaxPlayoutDelay time.Duration
	// SyncStreams turns that setting on for all rooms. Default false.
	SyncStreams bool
	// Linger is how long a node keeps receiving a room's updates after its last handle was closed. Default 5s.
	Linger time.Duration
	// AttachTimeout is how long a node waits for the owner's snapshot before it reports again. Default 1s.
	AttachTimeout time.Duration
	// Retry is the longest pause between attempts to claim a room or to reassign it. Pauses are randomised. Default 1s.
	Retry time.Duration
	// CallTimeout limits a call to the ownership table. Default 5s.
	CallTimeout time.Duration
	// Tick is how often a room in use checks its deadlines. Default 250ms.
	Tick time.Duration
	// MaxRooms limits the rooms this node takes part in. For rooms that participants join, the limit is twice as high. Default 20000.
	MaxRooms int
	// MaxParticipants limits the participants that one node may report for a room. Default 100000.
	MaxParticipants int
	// QueueFrames limits the frames that wait for a peer, or for its acknowledgement. Default 32768.
	QueueFrames int
	// QueueBytes limits the bytes of those frames, beside one snapshot of each room. Default 32 MiB.
	QueueBytes int
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		EdgeGrace:        3 * time.Second,
		EmptyTimeout:     300 * time.Second,
		DepartureTimeout: 20 * time.Second,
		Linger:           5 * time.Second,
		AttachTimeout:    time.Second,
		Retry:            time.Second,
		CallTimeout:      5 * time.Second,
		Tick:             250 * time.Millisecond,
		MaxRooms:         20000,
		MaxParticipants:  100000,
		QueueFrames:      32768,
		QueueBytes:       32 << 20,
	}
}

// Validate returns all problems of the configuration.
func (c Config) Validate() error {
	var errs []error
	positive := func(name string, d time.Duration) {
		if d <= 0 {
			errs = append(errs, fmt.Errorf("directory: %s: must be positive, not %s", name, d))
		}
	}
	positive("edge_grace", c.EdgeGrace)
	positive("empty_timeout", c.EmptyTimeout)
	positive("departure_timeout", c.DepartureTimeout)
	positive("linger", c.Linger)
	positive("attach_timeout", c.AttachTimeout)
	positive("retry", c.Retry)
	positive("call_timeout", c.CallTimeout)
	positive("tick", c.Tick)
	atLeast := func(name string, n, least int) {
		if n < least {
			errs = append(errs, fmt.Errorf("directory: %s: must be at least %d, not %d", name, least, n))
		}
	}
	atLeast("max_rooms", c.MaxRooms, 1)
	atLeast("max_participants", c.MaxParticipants, 1)
	atLeast("queue_frames", c.QueueFrames, 16)
	atLeast("queue_bytes", c.QueueBytes, 2*wire.MaxFrameBytes)
	return errors.Join(errs...)
}
