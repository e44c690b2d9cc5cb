package calls

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

const (
	webPushKeyRetry = time.Second // the first pause of a node that lacks the key
	// webPushKeyInterval is how often a node that has the key asks again, since the database may have been replaced.
	webPushKeyInterval = time.Minute
)

// keepWebPushKey lets the database keep the key of Web Push, beside the subscriptions that depend on it. The first key is derived from an API key,
// so that all nodes agree on it before there is a database. A mesh that has none does not create one for this.
func (pu *pushSender) keepWebPushKey() {
	retry := wait.Backoff{Min: webPushKeyRetry, Max: webPushKeyInterval}
	for pause := retry.Next(); wait.For(pu.ctx, pause); {
		status := pu.db.status()
		if status.Problem != "" || pu.cfg.Database == "" && status.Node == "" {
			retry.Reset()
			pause = retry.Next()
			continue
		}
		// An SQLite file has one writer at a time, so only its own node adds the key.
		found, err := pu.loadWebPushKey(db.Timeout, pu.cfg.Database != "" || status.Node == pu.self)
		if pause = max(pause, retry.Next()); found {
			pause = webPushKeyInterval
		} else if err != nil && pause == webPushKeyInterval && pu.ctx.Err() == nil {
			pu.log.Warn("key for Web Push not loaded from the calls database", "err", err)
		}
	}
}

// needWebPushKey does the work of keepWebPushKey for another project than the default one, and only when the key is used. It waits for the database
// unless this node has the key.
func (pu *pushSender) needWebPushKey(timeout time.Duration) {
	if pu.isDefault() {
		return
	}
	if status := pu.db.status(); status.Problem != "" || pu.cfg.Database == "" && status.Node == "" {
		return
	}
	switch at, now := pu.webPushAt.Load(), time.Now().Unix(); {
	case at == 0:
		if found, _ := pu.loadWebPushKey(timeout, true); found { // The next use asks again.
			pu.webPushAt.Store(now)
		}
	case time.Since(time.Unix(at, 0)) > webPushKeyInterval && pu.webPushAt.CompareAndSwap(at, now):
		pu.mu.Lock()
		defer pu.mu.Unlock()
		pu.spawnLocked(func() { _, _ = pu.loadWebPushKey(db.Timeout, true) })
	}
}

// loadWebPushKey gives the stored key to the pusher. No request waits for this, so its
// outcome is not noted as the state of the database.
func (pu *pushSender) loadWebPushKey(timeout time.Duration, mayAdd bool) (found bool, err error) {
	ctx, cancel := context.WithTimeout(pu.ctx, timeout)
	defer cancel()
	out, err := pu.db.route(ctx, &store.Request{WebPushKey: true})
	if err == nil && out.WebPushKey == "" && mayAdd {
		out, err = pu.db.route(ctx, &store.Request{FirstWebPushKey: pu.pusher.KeyToStore(), WebPushKey: true})
	}
	if err != nil || out.WebPushKey == "" {
		return false, err
	}
	err = pu.pusher.UseStoredKey(out.WebPushKey)
	return err == nil, err
}
