package calls

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/db"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	webPushKeyRetry = time.Second // the first pause of a node that lacks the key
	// webPushKeyInterval is how often a node that has the key asks again, since the database may have been replaced.
	webPushKeyInterval = time.Minute
)

// keepWebPushKey lets the database keep the key of Web Push, beside the subscriptions that depend on it. The first key is derived from an API key,
// so that all nodes agree on it before there is a database. A mesh that has none does not create one for this.
func (s *Service) keepWebPushKey() {
	retry := wait.Backoff{Min: webPushKeyRetry, Max: webPushKeyInterval}
	for pause := retry.Next(); wait.For(s.ctx, pause); {
		status := s.db.status()
		if status.Problem != "" || s.cfg.Database == "" && status.Node == "" {
			retry.Reset()
			pause = retry.Next()
			continue
		}
		// An SQLite file has one writer at a time, so only its own node adds the key.
		found, err := s.loadWebPushKey(db.Timeout, s.cfg.Database != "" || status.Node == s.self)
		if pause = max(pause, retry.Next()); found {
			pause = webPushKeyInterval
		} else if err != nil && pause == webPushKeyInterval && s.ctx.Err() == nil {
			s.log.Warn("key for Web Push not loaded from the calls database", "err", err)
		}
	}
}

// needWebPushKey does the work of keepWebPushKey for another project than the default one, and only when the key is used. It waits for the database
// unless this node has the key.
func (s *Service) needWebPushKey(timeout time.Duration) {
	if s.isDefault() {
		return
	}
	if status := s.db.status(); status.Problem != "" || s.cfg.Database == "" && status.Node == "" {
		return
	}
	switch at, now := s.webPushAt.Load(), time.Now().Unix(); {
	case at == 0:
		if found, _ := s.loadWebPushKey(timeout, true); found { // The next use asks again.
			s.webPushAt.Store(now)
		}
	case time.Since(time.Unix(at, 0)) > webPushKeyInterval && s.webPushAt.CompareAndSwap(at, now):
		s.mu.Lock()
		defer s.mu.Unlock()
		s.spawnLocked(func() { _, _ = s.loadWebPushKey(db.Timeout, true) })
	}
}

// loadWebPushKey gives the stored key to the pusher. No request waits for this, so its
// outcome is not noted as the state of the database.
func (s *Service) loadWebPushKey(timeout time.Duration, mayAdd bool) (found bool, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	out, err := s.db.route(ctx, &store.Request{WebPushKey: true})
	if err == nil && out.WebPushKey == "" && mayAdd {
		out, err = s.db.route(ctx, &store.Request{FirstWebPushKey: s.pusher.KeyToStore(), WebPushKey: true})
	}
	if err != nil || out.WebPushKey == "" {
		return false, err
	}
	err = s.pusher.UseStoredKey(out.WebPushKey)
	return err == nil, err
}
