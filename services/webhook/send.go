package webhook

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file sends events: for each room the first one until the receiver has taken or rejected it, then the next. The request is that of LiveKit's server
// (github.com/livekit/protocol v1.48.2, webhook/resource_url_notifier.go). Unlike there, every status but 2xx means that the event was not taken.

// ContentType is that of the requests. It makes frameworks leave the body as it is, for the check of the signature.
const ContentType = "application/webhook+json"

const (
	signatureTTL = 5 * time.Minute
	warnInterval = time.Minute // between two warnings about a receiver
)

var errSelf = errors.New("the URL is that of a node of the mesh: set the one of your application")

// newClient returns a client that does not follow redirects, nor connects to this node. A guarded one connects only to public addresses
// and to Config.Networks, and so uses no proxy, which would connect for it.
func (w *Webhooks) newClient(guarded bool) *http.Client {
	transport := w.deps.Transport
	if transport == nil {
		t := dialguard.Guard{Check: func(to netip.AddrPort) error {
			switch {
			case w.deps.Own != nil && w.deps.Own(to):
				return errSelf
			case guarded && !w.policy().Allows(to.Addr()):
				return errPrivate
			}
			return nil
		}}.Transport(w.cfg.Timeout)
		t.ForceAttemptHTTP2, t.MaxIdleConnsPerHost, t.IdleConnTimeout = true, w.cfg.Parallel, 90*time.Second
		if guarded {
			t.MaxIdleConns = 4 * w.cfg.Parallel
		} else {
			t.Proxy = http.ProxyFromEnvironment
		}
		transport = t
	}
	return &http.Client{Transport: transport, Timeout: w.cfg.Timeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// schedule sends the room's next event as soon as possible. The caller holds mu.
func (w *Webhooks) schedule(q *room) {
	w.list(q)
	w.start(q.receiver)
}

// list appends the room to those that may send if it has an event to send and nothing prevents it. The caller holds mu.
func (w *Webhooks) list(q *room) {
	if w.ctx == nil || q.receiver.keepsWills() || q.busy || q.listed || q.retry != nil || !q.claimed || q.due(w.self) == nil {
		return
	}
	if held := time.Until(q.heldTill); held > 0 {
		w.retryIn(q, held)
		return
	}
	q.listed = true
	q.receiver.ready = append(q.receiver.ready, q)
}

// start begins as many requests as allowed. The caller holds mu.
func (w *Webhooks) start(r *receiver) {
	for w.ctx != nil && r.active < w.cfg.Parallel && len(r.ready) > 0 {
		q := r.ready[0]
		r.ready[0] = nil
		r.ready = r.ready[1:]
		q.listed = false
		e := q.due(w.self)
		if e != nil && time.Since(e.created) > w.cfg.MaxAge {
			w.drop(e, dropExpired)
			e = nil
		}
		if e == nil || !q.claimed || time.Now().Before(q.heldTill) {
			w.list(q)
			continue
		}
		if w.awaitsWill(e) {
			w.retryIn(q, min(time.Millisecond+time.Since(e.created)/8, time.Second))
			continue
		}
		q.busy = true
		r.active++
		ctx := w.ctx
		if wills := w.willsBefore(e); len(wills) > 0 {
			w.wg.Go(func() { w.executeBefore(ctx, e, wills) })
			continue
		}
		to, client := w.destination(e)
		w.wg.Go(func() { w.deliver(ctx, e, to, client) })
	}
}

// retryIn lists the room again after a pause. The caller holds mu.
func (w *Webhooks) retryIn(q *room, pause time.Duration) {
	q.retry = time.AfterFunc(pause, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		q.retry = nil
		w.schedule(q)
	})
}

// destination returns where an event goes, and by which client. The caller holds mu.
func (w *Webhooks) destination(e *event) (Receiver, *http.Client) {
	switch r := e.room.receiver; {
	case !r.requested():
		return r.Receiver, w.client
	case w.configured(r.project, e.to.URL):
		return e.to, w.client
	default:
		return e.to, w.guarded
	}
}

// deliver sends one event.
func (w *Webhooks) deliver(ctx context.Context, e *event, to Receiver, client *http.Client) {
	q := e.room
	r := q.receiver
	body, damaged := w.body(e)
	var result string
	var err error
	if damaged == nil {
		result, err = w.send(ctx, client, r.project, to, body)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	q.busy = false
	r.active--
	if damaged == nil {
		w.noteAttempt(e, to, err)
	}
	switch {
	case damaged != nil:
		if !e.removed {
			w.drop(e, dropUnreadable)
		}
	case ctx.Err() != nil && err != nil: // the node stops
	case err == nil:
		w.metrics.requests.WithLabelValues(result).Inc()
		w.remove(e)
		w.dropWills(e)
		q.backoff.Reset()
		q.problem, q.silent = "", false
		if !r.requested() { // whose events go to many servers, so that one says nothing of another
			r.taken++
		}
		w.recovered(r)
	case e.rejected != "" || q.rejects(e, err):
		w.metrics.requests.WithLabelValues(result).Inc()
		w.setAside(q, e, err)
	default:
		w.metrics.requests.WithLabelValues(result).Inc()
		w.failed(q, result, err)
	}
	if len(q.events) == 0 && r.rooms[q.name] == q {
		delete(r.rooms, q.name)
	}
	w.schedule(q)
}

// failed plans the next attempt. The caller holds mu.
func (w *Webhooks) failed(q *room, result string, err error) {
	r := q.receiver
	q.problem, q.silent = err.Error(), result == resultSilent
	if !r.warned && time.Since(r.warnedAt) > warnInterval {
		r.warned, r.warnedAt = true, time.Now()
		w.log.Warn("webhook events wait", "receiver", r.host, "err", err)
	}
	r.problem = q.problem
	w.retryIn(q, q.backoff.Next())
}

// recovered is called when a receiver has taken an event. Rooms that got no answer before need not wait any longer. The caller holds mu.
func (w *Webhooks) recovered(r *receiver) {
	if r.problem == "" {
		return
	}
	if r.warned {
		w.log.Info("webhook receiver takes events again", "receiver", r.host, "waiting", r.count)
	}
	r.problem, r.warned = "", false
	for _, q := range r.rooms {
		if q.silent && q.retry != nil && q.retry.Stop() {
			q.retry, q.silent = nil, false
			w.schedule(q)
		}
	}
}

// send posts an event. err is nil if the receiver has taken it.
func (w *Webhooks) send(ctx context.Context, client *http.Client, p mesh.Project, to Receiver, body []byte) (result string, err error) {
	key, secret := w.signer(p, to.Key)
	switch {
	case secret == "" && p != mesh.DefaultProject:
		return resultUnsigned, fmt.Errorf("this node has no API key of project %s to sign with: add one, or see whether the node warns that it cannot open the project", p)
	case secret == "":
		return resultUnsigned, fmt.Errorf("the API key %q, which signs, does not exist: see keys in the configuration", to.Key)
	}
	signature, err := token.Mint(key, secret, token.Claims{Project: p, SHA256: digest(body)}, signatureTTL, time.Now())
	if err != nil {
		return resultUnsigned, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.URL, bytes.NewReader(body))
	if err != nil {
		return resultSilent, errors.New("the URL cannot be used")
	}
	req.Header.Set("Authorization", signature) // without "Bearer"
	req.Header.Set("Content-Type", ContentType)
	req.Header.Set("User-Agent", "Meridian")
	res, err := client.Do(req)
	if err != nil {
		if errors.Is(err, errSelf) {
			return resultSelf, errSelf
		}
		if wrapped, ok := errors.AsType[*url.Error](err); ok { // its text has the URL
			err = wrapped.Err
		}
		return resultSilent, fmt.Errorf("no answer: %w", err)
	}
	_, _ = io.CopyN(io.Discard, res.Body, 4<<10) // so that the connection can be used again
	_ = res.Body.Close()
	switch {
	case res.StatusCode/100 == 2:
		return resultTaken, nil
	case res.StatusCode == http.StatusMisdirectedRequest: // through a proxy
		return resultSelf, errSelf
	case res.StatusCode/100 == 3:
		to, _, _ := bytes.Cut([]byte(res.Header.Get("Location")), []byte("?"))
		return resultRedirected, fmt.Errorf("it redirects to %.200q, which is not followed: set the final URL", to)
	}
	return resultRefused, statusError(res.StatusCode)
}

func digest(body []byte) string {
	sum := sha256.Sum256(body)
	return base64.StdEncoding.EncodeToString(sum[:])
}
