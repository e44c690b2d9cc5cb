package webhook

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"time"
)

// Receiver is an application's URL for events, and the API key whose secret signs them.
type Receiver struct {
	URL string
	Key string
}

// Config configures the delivery.
type Config struct {
	// Receivers get all events. The same on all nodes, because any of them may own a room.
	Receivers []Receiver
	// Networks are those beside the public ones in which a receiver may be that a request names. Default: none.
	Networks []netip.Prefix
	// Dir is the folder of the events that wait. Run creates it.
	Dir string
	// MaxEvents and MaxBytes limit what waits for one receiver. Beyond, the oldest events are dropped. Default 100,000 and 100 MiB.
	MaxEvents int
	MaxBytes  int64
	// MaxAge is the age at which an event is dropped. Default 72h.
	MaxAge time.Duration
	// Timeout limits one request. Default 10s.
	Timeout time.Duration
	// RetryMin and RetryMax are the first and the longest pause after a failed request; each pause is twice as long as the one before. Default 500ms
	// and 30s.
	RetryMin, RetryMax time.Duration
	// Parallel limits the simultaneous requests to one receiver, each for another room. Default 16.
	Parallel int
	// CopyAfter is the age at which an event is copied to a second node. Default 0: other nodes learn of a change at
	// once and do not announce it again, so an event is lost if its node fails for good within this time.
	CopyAfter time.Duration
	// AdoptAfter is how long a node must be gone until another delivers its events. Default 15s, which leaves a new owner of the room time to take them.
	AdoptAfter time.Duration
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		MaxEvents: 100_000, MaxBytes: 100 << 20, MaxAge: 72 * time.Hour, Timeout: 10 * time.Second,
		RetryMin: 500 * time.Millisecond, RetryMax: 30 * time.Second, Parallel: 16, AdoptAfter: 15 * time.Second,
	}
}

// Check returns the problem of a receiver, if it has one.
func (r Receiver) Check() error {
	u, err := url.Parse(r.URL)
	switch {
	case r.URL == "":
		return errors.New("url is missing: write it as https://app.example.org/hooks")
	case err != nil:
		return errors.New("url cannot be read: write it as https://app.example.org/hooks") // err quotes the URL, which may contain a password
	case u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "":
		return fmt.Errorf("%q is not the URL of a web server: write it as https://app.example.org/hooks", u.Redacted())
	case u.User != nil:
		return fmt.Errorf("%q has a user name, but the header for it carries the signature, which proves who sends: leave it out", u.Redacted())
	}
	return nil
}

// host returns the receiver's name in logs and metrics. A path may be secret.
func (r Receiver) host() string {
	switch r.URL {
	case requestedURL:
		return requestedHost
	case willsURL:
		return willsHost
	}
	u, err := url.Parse(r.URL)
	if err != nil {
		return ""
	}
	return u.Host
}

// withoutQuery returns the URL as operators see it.
func (r Receiver) withoutQuery() string {
	text, _, _ := strings.Cut(r.URL, "?")
	return text
}
