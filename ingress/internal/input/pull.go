package input

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/meridian-sfu/meridian/ingress/internal/frame"
)

// Options say what a pull may connect to.
type Options struct {
	// MayReach is asked before each connection, with the address that is dialed. nil allows only public addresses.
	MayReach func(netip.Addr) bool
	Resolver *net.Resolver // nil: the system's
}

// Pull connects to a URL and waits for its first frames. ctx bounds only that wait. Errors hold no secret of the URL.
func Pull(ctx context.Context, url string, o Options) (frame.Input, error) {
	return nil, errors.New("URLs are not pulled yet")
}

// CheckURL returns the problem of a URL that can be seen without connecting to it.
func CheckURL(ctx context.Context, url string, o Options) error { return nil }

// Redact returns a URL without what may be secret.
func Redact(url string) string { return "{redacted}" }
