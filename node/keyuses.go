package node

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// keyUsesInterval is how often keyUses writes its file, if a time has changed.
const keyUsesInterval = 10 * time.Second

// keyUses remembers when this node has last verified a token of each API key, to the minute. It is safe for concurrent use.
type keyUses struct {
	file string
	log  *slog.Logger
	keys *keyRing

	minutes sync.Map // API key → int64, minutes since 1970
	changed atomic.Bool
}

func (u *keyUses) note(key string) {
	now := time.Now().Unix() / 60
	if last, _ := u.minutes.Load(key); key != "" && last != now {
		u.minutes.Store(key, now)
		u.changed.Store(true)
	}
}

// noting notes the key of each token that a check is asked about.
func (u *keyUses) noting(check func(*token.Claims) bool) func(*token.Claims) bool {
	return func(c *token.Claims) bool {
		u.note(c.APIKey)
		return check(c)
	}
}

// of returns the times of the valid keys that are selected.
func (u *keyUses) of(selected func(key string) bool) map[string]time.Time {
	used := map[string]time.Time{}
	for key := range u.keys.current() {
		if minute, ok := u.minutes.Load(key); ok && selected(key) {
			used[key] = time.Unix(minute.(int64)*60, 0).UTC()
		}
	}
	return used
}

// run keeps the times across restarts.
func (u *keyUses) run(ctx context.Context) error {
	var before map[string]time.Time
	if text, err := os.ReadFile(u.file); err == nil && json.Unmarshal(text, &before) == nil {
		for key, at := range before {
			u.minutes.LoadOrStore(key, at.Unix()/60)
		}
	}
	var logged logonce.Latest
	for running := true; running; {
		if running = wait.For(ctx, keyUsesInterval); !u.changed.Swap(false) {
			continue
		}
		text, err := json.Marshal(u.of(func(string) bool { return true }))
		if err == nil {
			err = disk.Replace(u.file, text, 0o600)
		}
		if logged.IsNew(err) {
			u.log.Warn("times at which API keys were used are not saved", "err", err)
		}
	}
	return nil
}
