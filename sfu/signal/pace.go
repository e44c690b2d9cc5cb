package signal

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// paceBurst is for how long a client may save up its rates. It sends hundreds of messages when it enters a large room.
const paceBurst = 10 * time.Second

// pace limits how fast the messages of one client are read. A client that sends faster finds its socket full, and delays only itself.
type pace struct{ messages, bytes *ratelimit.Limiter }

func newPace(cfg *Config) pace {
	return pace{ratelimit.New(ratelimit.PerSecond(cfg.MessageRate, paceBurst)), ratelimit.New(ratelimit.PerSecond(cfg.MessageByteRate, paceBurst))}
}

// wait counts a message, and returns how long to wait before it is handled.
func (p pace) wait(size int, now time.Time) time.Duration {
	return max(p.messages.Take(1, now), p.bytes.Take(size, now))
}

// await delays a client that sends faster than allowed.
func (c *Conn) await(size int) {
	if delay := c.pace.wait(size, time.Now()); delay > 0 {
		c.m.delayed.Inc()
		wait.For(c.ctx, delay)
	}
}
