package push

import (
	"cmp"
	"context"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/sha256"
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

	"github.com/meridian-sfu/meridian/calls/user"
)

const (
	maxEndpoint = 2048
	recordSize  = 3072 // every message is padded to it, and fits into the 4096 bytes that all services take (RFC 8030 §7.2)
)

// knownHosts are the push services of Chrome, Firefox, Safari and Edge, and the public server of UnifiedPush's most common distributor. An entry that begins with
// a dot stands for all names below it.
var knownHosts = []string{"fcm.googleapis.com", ".push.services.mozilla.com", ".push.apple.com", ".notify.windows.com", "ntfy.sh"}

type webPush struct {
	key             func() vapid
	contact         string
	origins         []string // configured
	trusted, public *http.Client
}

// vapid is a key pair in base64url (RFC 8292).
type vapid struct{ private, public string }

func newWebPush(cfg Config, deps Deps, trusted, public *http.Client) *webPush {
	w := &webPush{key: func() vapid { return deriveVAPID(deps.Secret()) }, trusted: trusted, public: public}
	if configured, err := parseVAPID(cfg.WebPushKey); err == nil {
		w.key = func() vapid { return configured }
	}
	_, host, _ := strings.Cut(deps.URL, "://")
	w.contact = cmp.Or(strings.TrimPrefix(cfg.Contact, "mailto:"), "https://"+host)
	for _, h := range cfg.Hosts {
		origin, _ := parseOrigin(h) // validated
		w.origins = append(w.origins, origin)
	}
	return w
}

func parseVAPID(text string) (vapid, error) {
	key, err := ecdh.P256().NewPrivateKey(decodeKey(text))
	if err != nil {
		return vapid{}, errors.New("is not a private key of P-256 in base64url: 'openssl rand 32 | basenc --base64url' makes one")
	}
	encode := base64.RawURLEncoding.EncodeToString
	return vapid{encode(key.Bytes()), encode(key.PublicKey().Bytes())}, nil
}

// deriveVAPID returns the same key on all nodes that have the secret.
func deriveVAPID(secret string) vapid {
	for info := "meridian web push"; ; info += "+" { // one scalar in 2^32 is too large
		scalar, _ := hkdf.Key(sha256.New, []byte(secret), nil, info, 32) // fails only for other lengths
		if key, err := parseVAPID(base64.RawURLEncoding.EncodeToString(scalar)); err == nil {
			return key
		}
	}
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

func (w *webPush) send(ctx context.Context, a *user.Address, m *Message) error {
	client, err := w.client(a.Endpoint)
	if err != nil {
		return err
	}
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	key, encode := w.key(), base64.RawURLEncoding.EncodeToString
	to := &webpush.Subscription{Endpoint: a.Endpoint, Keys: webpush.Keys{P256dh: encode(decodeKey(a.Keys.P256DH)), Auth: encode(decodeKey(a.Keys.Auth))}}
	res, err := webpush.SendNotificationWithContext(ctx, body, to, &webpush.Options{
		HTTPClient: client, RecordSize: recordSize, Subscriber: w.contact, VAPIDPublicKey: key.public, VAPIDPrivateKey: key.private,
		TTL: m.secondsLeft(), Urgency: webpush.UrgencyHigh,
		Topic: strings.ReplaceAll(m.Call, "-", ""), // at most 32 characters; the next message of the call replaces this one (RFC 8030 §5.4)
	})
	if errors.Is(err, webpush.ErrMaxPadExceeded) {
		return fmt.Errorf("%s: %w", a.Service, err)
	} else if err != nil {
		return transportError(a.Service, err)
	}
	_ = res.Body.Close()
	err = fmt.Errorf("%s: %d from %s", a.Service, res.StatusCode, res.Request.URL.Hostname())
	switch {
	case res.StatusCode/100 == 2:
		return nil
	case res.StatusCode == http.StatusNotFound, res.StatusCode == http.StatusGone: // RFC 8030 §7.3
		return &DeadError{a.Endpoint}
	case res.StatusCode == http.StatusTooManyRequests, res.StatusCode >= http.StatusInternalServerError: // §8.4
		return laterError{err, retryAfter(res, time.Second)}
	}
	return err
}
