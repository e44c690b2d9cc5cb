package cascade

import (
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// maxLanes is the maximum number of lanes of a link.
const maxLanes = 128

// Config configures the links between nodes.
type Config struct {
	Lanes         int           // minimum number of media connections of a link, 2 to MaxLanes; default 2
	MaxLanes      int           // maximum number, up to 128; default 128. The smaller value of both ends counts
	Linger        time.Duration // a flow without subscribers is closed after this; default 3 s
	LinkIdle      time.Duration // a link that neither end needs is closed after this, or after 3 s if it has carried no media; default 60 s
	ProbeInterval time.Duration // between probes on each lane, 10 ms to 1 s; default 100 ms
	SuspectAfter  time.Duration // silence on all lanes after which a link is suspected; default 300 ms, at least 2 probe intervals
	DownTimeout   time.Duration // a link that is down this long is closed and opened again; default 3 s
	OpenTimeout   time.Duration // to open a link, a lane or a flow; default 5 s

	QueueBytes      int           // bytes of RTP that may wait for a link, 64 KiB to 64 MiB; default 1 MiB
	QueueDelay      time.Duration // video that waited longer is dropped; default 60 ms
	AudioQueueDelay time.Duration // audio that waited longer is dropped; default 60 ms

	RepairDeadline time.Duration // a lost packet is requested for this long; default 500 ms
	MaxFlows       int           // flows a peer may open to this node, 1 to 16384; default 4096
	GarbageLimit   int           // malformed frames and invalid messages per second that close a link; default 200
}

// DefaultConfig returns the default configuration.
func DefaultConfig() Config {
	return Config{
		Lanes:           2,
		MaxLanes:        maxLanes,
		Linger:          3 * time.Second,
		LinkIdle:        60 * time.Second,
		ProbeInterval:   100 * time.Millisecond,
		SuspectAfter:    300 * time.Millisecond,
		DownTimeout:     3 * time.Second,
		OpenTimeout:     5 * time.Second,
		QueueBytes:      1 << 20,
		QueueDelay:      60 * time.Millisecond,
		AudioQueueDelay: 60 * time.Millisecond,
		RepairDeadline:  500 * time.Millisecond,
		MaxFlows:        4096,
		GarbageLimit:    200,
	}
}

// sender returns the part of the configuration that the sending half of a link needs.
func (c Config) sender() sender.Config {
	return sender.Config{QueueBytes: c.QueueBytes, QueueDelay: c.QueueDelay, AudioQueueDelay: c.AudioQueueDelay, SuspectAfter: c.SuspectAfter}
}

// Validate returns every problem of the configuration, joined.
func (c Config) Validate() error {
	var errs []error
	bad := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("cascade: "+format, args...))
		}
	}
	bad(c.Lanes >= 2 && c.Lanes <= c.MaxLanes, "lanes is %d, must be 2 to max_lanes", c.Lanes)
	bad(c.MaxLanes <= maxLanes, "max_lanes is %d, must be up to %d", c.MaxLanes, maxLanes)
	bad(c.Linger >= 0, "linger is %s, must not be negative", c.Linger)
	bad(c.LinkIdle > 0, "link_idle is %s, must be positive", c.LinkIdle)
	bad(c.ProbeInterval >= 10*time.Millisecond && c.ProbeInterval <= time.Second,
		"probe_interval is %s, must be 10ms to 1s", c.ProbeInterval)
	bad(c.SuspectAfter >= 2*c.ProbeInterval, "suspect_after is %s, must be at least two probe intervals", c.SuspectAfter)
	bad(c.DownTimeout > 0, "down_timeout is %s, must be positive", c.DownTimeout)
	bad(c.OpenTimeout > 0, "open_timeout is %s, must be positive", c.OpenTimeout)
	bad(c.QueueBytes >= 64<<10 && c.QueueBytes <= 64<<20, "queue_bytes is %d, must be 64 KiB to 64 MiB", c.QueueBytes)
	bad(c.QueueDelay > 0, "queue_delay is %s, must be positive", c.QueueDelay)
	bad(c.AudioQueueDelay > 0, "audio_queue_delay is %s, must be positive", c.AudioQueueDelay)
	bad(c.RepairDeadline > 0 && c.RepairDeadline <= 5*time.Second, "repair_deadline is %s, must be up to 5s", c.RepairDeadline)
	bad(c.MaxFlows >= 1 && c.MaxFlows <= wire.MaxFlowIDs, "max_flows is %d, must be 1 to %d", c.MaxFlows, wire.MaxFlowIDs)
	bad(c.GarbageLimit > 0, "garbage_limit is %d, must be positive", c.GarbageLimit)
	return errors.Join(errs...)
}
