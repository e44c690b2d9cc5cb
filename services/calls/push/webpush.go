package push

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdh"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	webpush "github.com/SherClockHolmes/webpush-go"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meridian-sfu/meridian/services/calls/user"
)

const (
	maxEndpoint = 2048
	recordSize  = 3072 // every message is padded to it, and fits into the 4096 bytes that all services take (RFC 8030 §7.2)
)

// googleHosts are FCM's, as Chrome and other builds of Chromium name it.
var googleHosts = []string{"fcm.googleapis.com", "jmt17.google.com"}

// knownHosts are the push services of Firefox, Safari, Edge and Chrome, and the public server of UnifiedPush's most common distributor. An entry that begins with
// a dot stands for all names below it.
var knownHosts = append([]string{".push.services.mozilla.com", ".push.apple.com", ".notify.windows.com", "ntfy.sh"}, googleHosts...)

// errOtherKey is part of the error for a status with which services refuse a key that is not the subscription's.
var errOtherKey = errors.New("the subscription may be for another web_push_key")

type webPush struct {
	keys            keyRing
	tokens          *tokenCache
	contact         string
	origins         []string // configured
	trusted, public *http.Client
}

func newWebPush(cfg Config, deps Deps, trusted, public *http.Client) *webPush {
	w := &webPush{trusted: trusted, public: public}
	w.keys.secret = deps.Secret
	w.keys.configured, _ = parseVAPID(cfg.WebPushKey)       // zero if there is none
	w.tokens, _ = lru.New[tokenScope, keptToken](maxTokens) // fails only for a size below 1
	_, host, _ := strings.Cut(deps.URL, "://")
	w.contact = cmp.Or(strings.TrimPrefix(cfg.Contact, "mailto:"), "https://"+host)
	for _, h := range cfg.Hosts {
		origin, _ := parseOrigin(h) // validated
		w.origins = append(w.origins, origin)
	}
	return w
}

var anyBase64 = strings.NewReplacer("+", "-", "/", "_", "=", "")

// decodeKey decodes both alphabets of base64, with or without padding. It returns nil for other text.
func decodeKey(text string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(anyBase64.Replace(strings.TrimSpace(text)))
	if err != nil {
		return nil
	}
	return b
}

// client returns the client that may ask an endpoint.
func (w *webPush) client(endpoint string) (*http.Client, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.User != nil || len(endpoint) > maxEndpoint {
		return nil, fmt.Errorf("endpoint must be the URL of a subscription, of at most %d bytes", maxEndpoint)
	}
	origin := originOf(u)
	if slices.Contains(w.origins, origin) {
		return w.trusted, nil
	}
	if host, ok := strings.CutPrefix(origin, "https://"); ok && slices.ContainsFunc(knownHosts, func(known string) bool {
		return host == known || known[0] == '.' && strings.HasSuffix(host, known)
	}) {
		return w.public, nil
	}
	return nil, fmt.Errorf("%.100q is no known push service: the operator can add it to calls.push.hosts", origin)
}

func (w *webPush) check(a *user.Address) error {
	if _, err := w.client(a.Endpoint); err != nil {
		return err
	}
	if a.Token != "" || a.VoIPToken != "" {
		return errors.New(a.Service + " takes endpoint and keys, and no token")
	}
	if _, err := ecdh.P256().NewPublicKey(decodeKey(a.Keys.P256DH)); err != nil || len(decodeKey(a.Keys.Auth)) != 16 || len(a.Keys.P256DH)+len(a.Keys.Auth) > 128 {
		return errors.New("keys must have p256dh and auth of the subscription in base64url: messages are always encrypted")
	}
	return nil
}

func (w *webPush) send(ctx context.Context, a *user.Address, m *Message) (err error) {
	for _, key := range w.keys.all() {
		if err = w.sendWith(ctx, key, a, m); !errors.Is(err, errOtherKey) {
			break
		}
	}
	return err
}

// topic returns the name under which the next message of a call replaces one that waits (RFC 8030 §5.4). FCM gets none, because it would be the
// message's collapse key.
func topic(endpoint string, m *Message) string {
	if u, err := url.Parse(endpoint); err == nil && slices.Contains(googleHosts, strings.ToLower(u.Hostname())) {
		return ""
	}
	return strings.ReplaceAll(m.Call, "-", "") // at most 32 characters
}

func (w *webPush) sendWith(ctx context.Context, key vapid, a *user.Address, m *Message) error {
	client, err := w.client(a.Endpoint)
	if err != nil {
		return err
	}
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // six bytes for one could overflow the record
	if err := encoder.Encode(m); err != nil {
		return err
	}
	encode := base64.RawURLEncoding.EncodeToString
	to := &webpush.Subscription{Endpoint: a.Endpoint, Keys: webpush.Keys{P256dh: encode(decodeKey(a.Keys.P256DH)), Auth: encode(decodeKey(a.Keys.Auth))}}
	res, err := webpush.SendNotificationWithContext(ctx, body.Bytes(), to, &webpush.Options{
		HTTPClient: tokenCachingClient{client, w.tokens, key.public}, Subscriber: w.contact, VAPIDPublicKey: key.public, VAPIDPrivateKey: key.private,
		RecordSize: recordSize, TTL: m.secondsLeft(), Urgency: webpush.UrgencyHigh, Topic: topic(a.Endpoint, m),
	})
	if errors.Is(err, webpush.ErrMaxPadExceeded) {
		return fmt.Errorf("%s: %w", a.Service, err)
	} else if err != nil {
		return transportError(a.Service, err)
	}
	_ = res.Body.Close()
	err = fmt.Errorf("%s: %d from %s", a.Service, res.StatusCode, res.Request.URL.Hostname())
	switch status := res.StatusCode; {
	case status/100 == 2:
		return nil
	case status == http.StatusNotFound, status == http.StatusGone: // RFC 8030 §7.3
		return &DeadError{a.Endpoint}
	case status == http.StatusTooManyRequests, status == http.StatusNotAcceptable, status >= http.StatusInternalServerError: // §8.4; Microsoft throttles with 406
		return laterError{err, retryAfter(res, time.Second)}
	case status == http.StatusBadRequest, status == http.StatusUnauthorized, status == http.StatusForbidden: // RFC 8292 §4.2 has the last two; Apple uses 400 too
		return fmt.Errorf("%w: %w", err, errOtherKey)
	}
	return err
}
