package usage

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
)

const (
	saveInterval = 10 * time.Minute
	minute       = int(time.Minute / Interval) // samples
)

// Collector keeps the history of a node. It is safe for concurrent use.
type Collector struct {
	file    string
	machine Machine
	look    func(since, now time.Time) Sample
	log     *slog.Logger

	mu      sync.Mutex
	history History // guarded by mu

	// Only Run uses these.
	recent  []Level
	counted Counters
	foreign bool // The file is of a later release, and is left as it is.
}

// NewCollector reads the history in a file. look returns the node's state, whose Counters count from its start; since is the time of the look before.
func NewCollector(file string, m Machine, look func(since, now time.Time) Sample, log *slog.Logger) *Collector {
	c := &Collector{file: file, machine: m, look: look, log: log, history: NewHistory()}
	text, err := os.ReadFile(file)
	var stored Stored
	if err == nil {
		stored, err = Decode(text)
	}
	switch {
	case err == nil && stored.Region == m.Region: // The levels are those of a region.
		c.history = stored.History
	case errors.Is(err, errLater):
		c.foreign = true
		log.Warn("the history of the load is of a later release, so this node stores none: upgrade it, or delete the file", "file", file)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		log.Warn("the history of the load cannot be read: the node begins it anew", "file", file, "err", err)
	}
	return c
}

// Run takes samples until ctx ends, and then saves the history. It returns nil: a node works without its history.
func (c *Collector) Run(ctx context.Context) error {
	tick := time.NewTicker(Interval)
	defer tick.Stop()
	for last, saved := time.Now(), time.Now(); ; {
		select {
		case <-ctx.Done():
			if last.After(saved) {
				c.save()
			}
			return nil
		case <-tick.C:
			now := time.Now()
			c.add(now, c.look(last, now))
			if last = now; now.Sub(saved) >= saveInterval {
				c.save()
				saved = now
			}
		}
	}
}

func (c *Collector) add(now time.Time, s Sample) {
	s.Sums.Counters, c.counted = s.Sums.since(c.counted), s.Sums.Counters
	c.recent = append(c.recent[max(0, len(c.recent)+1-minute):], s.Level)
	var mean Level
	for _, l := range c.recent {
		one := l.fields()
		for i, v := range mean.fields() {
			*v += *one[i] / float64(len(c.recent))
		}
	}
	mean.Nodes, mean.Capacity = s.Level.Nodes, s.Level.Capacity
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history.Add(now, s, mean)
}

// Encode returns the history as the file has it, and as other nodes get it.
func (c *Collector) Encode() ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history.forget(DayOf(time.Now()))
	return encode(c.machine, c.history)
}

func (c *Collector) save() {
	if c.foreign {
		return
	}
	text, err := c.Encode()
	if err == nil {
		err = disk.Replace(c.file, text, 0o600)
	}
	if err != nil {
		c.log.Warn("the history of the load cannot be saved: check the disk of data_dir", "err", err)
	}
}
