// Package testpush has a Web Push service for tests and benchmarks. It checks requests as RFC 8030 and RFC 8292 say, and decrypts messages as a
// browser does (RFC 8291), without the library that sends them.
package testpush

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"math/big"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

var (
	base64URL  = base64.RawURLEncoding
	validTopic = regexp.MustCompile(`^[A-Za-z0-9_-]{0,32}$`)
	validVAPID = regexp.MustCompile(`^vapid t=([^.]+\.([^.]+))\.([^,]+), k=(.+)$`)
)

// Delivery is a message that the service has taken.
type Delivery struct {
	Subscription   string
	Message        map[string]any
	Topic, Urgency string
	TTL            time.Duration
	At             time.Time
}

// Service is the handler of a push service. Set its fields before it serves.
type Service struct {
	Origin  string // at which it is served
	Deliver func(Delivery)
	// Refuse may answer a valid request itself, and then returns true. It may be nil.
	Refuse func(subscription string, w http.ResponseWriter) bool

	subscriptions sync.Map // by name
}

type subscription struct {
	key       *ecdh.PrivateKey
	auth      []byte
	serverKey string
}

// Subscribe returns the JSON of a browser's PushSubscription for an application server's key.
func (s *Service) Subscribe(name, serverKey string) json.RawMessage {
	key, _ := ecdh.P256().GenerateKey(rand.Reader) // does not fail
	sub := &subscription{key: key, auth: []byte(rand.Text()[:16]), serverKey: serverKey}
	s.subscriptions.Store(name, sub)
	return json.RawMessage(`{"endpoint":"` + s.Origin + "/" + name + `","expirationTime":null,"keys":{"p256dh":"` +
		base64URL.EncodeToString(key.PublicKey().Bytes()) + `","auth":"` + base64URL.EncodeToString(sub.auth) + `"}}`)
}

// Unsubscribe ends a subscription.
func (s *Service) Unsubscribe(name string) { s.subscriptions.Delete(name) }

// ServeHTTP implements http.Handler.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d := Delivery{Subscription: r.URL.Path[1:], Topic: r.Header.Get("Topic"), Urgency: r.Header.Get("Urgency"), At: time.Now()}
	found, _ := s.subscriptions.Load(d.Subscription)
	sub, _ := found.(*subscription)
	body, _ := io.ReadAll(io.LimitReader(r.Body, 8<<10))
	ttl, err := strconv.ParseUint(r.Header.Get("TTL"), 10, 31)
	switch {
	case sub == nil:
		w.WriteHeader(http.StatusGone)
	case !s.authorized(r.Header.Get("Authorization"), sub.serverKey):
		w.WriteHeader(http.StatusForbidden)
	case len(body) > 4096:
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	case err != nil, r.Method != http.MethodPost, !validTopic.MatchString(d.Topic), r.Header.Get("Content-Encoding") != "aes128gcm", sub.open(body, &d.Message) != nil:
		w.WriteHeader(http.StatusBadRequest)
	case s.Refuse == nil || !s.Refuse(d.Subscription, w):
		d.TTL = time.Duration(ttl) * time.Second // #nosec G115 -- 31 bits
		s.Deliver(d)
		w.WriteHeader(http.StatusCreated)
	}
}

func (s *Service) authorized(header, serverKey string) bool {
	m := validVAPID.FindStringSubmatch(header)
	if m == nil || m[4] != serverKey {
		return false
	}
	decode := func(text string) []byte {
		b, _ := base64URL.DecodeString(text) // what is missing fails below
		return b
	}
	var claims struct {
		Aud, Sub string
		Exp      int64
	}
	key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), decode(m[4]))
	digest, signature := sha256.Sum256([]byte(m[1])), decode(m[3])
	if err != nil || len(signature) != 64 || json.Unmarshal(decode(m[2]), &claims) != nil {
		return false
	}
	left := time.Until(time.Unix(claims.Exp, 0))
	return ecdsa.Verify(key, digest[:], new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:])) &&
		claims.Aud == s.Origin && left > 0 && left <= 24*time.Hour && (strings.HasPrefix(claims.Sub, "mailto:") || strings.HasPrefix(claims.Sub, "https://"))
}

// open decrypts one record of aes128gcm (RFC 8188 §2.1): salt (16), record size (4), length of the key (1), the sender's key (65), ciphertext.
func (s *subscription) open(body []byte, into any) error {
	if len(body) < 86 || body[20] != 65 {
		return errors.New("no header")
	}
	sender, err := ecdh.P256().NewPublicKey(body[21:86])
	if err != nil {
		return err
	}
	shared, err := s.key.ECDH(sender)
	if err != nil {
		return err
	}
	derive := func(secret, salt []byte, info string, n int) []byte {
		key, _ := hkdf.Key(sha256.New, secret, salt, info, n) // fails only for other lengths
		return key
	}
	secret := derive(shared, s.auth, "WebPush: info\x00"+string(s.key.PublicKey().Bytes())+string(sender.Bytes()), 32)
	block, _ := aes.NewCipher(derive(secret, body[:16], "Content-Encoding: aes128gcm\x00", 16)) // the length is valid
	gcm, _ := cipher.NewGCM(block)                                                              // AES is valid
	plain, err := gcm.Open(nil, derive(secret, body[:16], "Content-Encoding: nonce\x00", 12), body[86:], nil)
	if err != nil {
		return err
	}
	text, last := strings.CutSuffix(strings.TrimRight(string(plain), "\x00"), "\x02")
	if !last {
		return errors.New("not the last record")
	}
	return json.Unmarshal([]byte(text), into)
}
