package input

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/streamurl"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	maxURLBytes    = 4096
	maxRedirects   = 5
	connectTimeout = 5 * time.Second
)

// ErrAddress refuses a host by Options.MayReach. An unknown name gets the same words, so that they do not tell which names the operator has.
var ErrAddress = errors.New("the host is unknown or not public")

// Options say what a pull may connect to, and where it begins.
type Options struct {
	// MayReach is asked before each connection, with the address that is dialed. nil allows only public addresses.
	MayReach func(netip.Addr) bool
	Resolver *net.Resolver      // nil: the system's
	Dial     dialguard.DialFunc // of an emulated host; may be nil
	RootCAs  *x509.CertPool     // nil: the system's

	// Skip is how much of a file is left out. It is read nevertheless, which works for every container and server.
	Skip time.Duration
}

func (o Options) mayReach(a netip.Addr) bool {
	if o.MayReach == nil {
		return dialguard.Policy{}.Allows(a)
	}
	return o.MayReach(a)
}

// puller is the state of a Pull.
type puller struct {
	url   *url.URL
	guard dialguard.Guard // every connection is made through it
	tls   *tls.Config

	http     *http.Client
	download *ratelimit.Limiter
}

// Pull connects to a URL and waits for its first frames. ctx bounds only that wait. Errors, also those of Read, hold no secret of the URL.
func Pull(ctx context.Context, rawURL string, o Options) (frame.Input, error) {
	u, err := parseURL(rawURL)
	if err != nil {
		return nil, err
	}
	p := &puller{url: u, guard: dialguard.Only(o.mayReach), tls: &tls.Config{RootCAs: o.RootCAs}}
	p.guard.Resolver, p.guard.Emulated = o.Resolver, o.Dial
	switch u.Scheme {
	case "srt":
		return open(ctx, p.srt)
	case "rtsp", "rtsps":
		return open(ctx, p.rtsp)
	case "rtmp", "rtmps":
		return open(ctx, p.rtmp)
	}
	in, err := open(ctx, p.file)
	if s, ok := in.(*stream); ok && !s.Live() {
		if err := s.skip(ctx, o.Skip); err != nil {
			return nil, err
		}
	}
	return in, err
}

// CheckURL returns the problem of a URL that shows without connecting to it. A name that cannot be looked up now passes: Pull checks
// the address of each connection anyway.
func CheckURL(ctx context.Context, rawURL string, o Options) error {
	u, err := parseURL(rawURL)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	all, err := o.Resolver.LookupNetIP(ctx, "ip", u.Hostname())
	if isUnknownHost(err) || err == nil && !slices.ContainsFunc(all, func(a netip.Addr) bool { return o.mayReach(a.Unmap()) }) {
		return fmt.Errorf("%w: %.80q", ErrAddress, u.Hostname())
	}
	return nil
}

// Redact returns a URL without what may be secret: its credentials, path and query.
func Redact(rawURL string) string { return streamurl.Redact(rawURL) }

func parseURL(raw string) (*url.URL, error) {
	if len(raw) > maxURLBytes {
		return nil, fmt.Errorf("the URL is longer than %d bytes", maxURLBytes)
	}
	u, err := url.Parse(raw)
	if err != nil && strings.Contains(raw, "://") {
		return nil, errors.New("the URL is malformed: percent-encode special characters, also those of a password")
	}
	if err != nil || !slices.Contains([]string{"http", "https", "rtsp", "rtsps", "rtmp", "rtmps", "srt"}, u.Scheme) || u.Hostname() == "" {
		return nil, errors.New("the URL must begin with http://, https://, rtsp://, rtsps://, rtmp://, rtmps:// or srt://, and a host")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return nil, errors.New("the port of the URL must be 1 to 65535")
	}
	switch u.Scheme {
	case "srt":
		_, err = streamurl.SRTConfig(u)
	case "rtsp", "rtsps":
		if u.Scheme == "rtsps" && strings.HasPrefix(u.Fragment, "sha256=") && fingerprint(u) == nil {
			err = errors.New("the fingerprint after #sha256= must have 64 hexadecimal digits: 'openssl x509 -noout -fingerprint -sha256' prints it")
		} else if u.Fragment != "" && (u.Scheme == "rtsp" || fingerprint(u) == nil) {
			err = errors.New("only an RTSPS URL may have a #, followed by sha256= and the fingerprint of the certificate: write any other as %23")
		}
	case "rtmp", "rtmps":
		if app, _ := streamurl.SplitRTMP(u); app == "" || u.User != nil {
			err = errors.New("the URL is not of the form rtmp://host/application/name")
		}
	}
	return u, err
}

// fingerprint returns the SHA-256 of the one certificate that a URL trusts, or nil. Most cameras have signed their own.
func fingerprint(u *url.URL) []byte {
	text, ok := strings.CutPrefix(u.Fragment, "sha256=")
	if sum, err := hex.DecodeString(strings.ReplaceAll(text, ":", "")); ok && err == nil && len(sum) == sha256.Size {
		return sum
	}
	return nil
}

func isUnknownHost(err error) bool {
	lookup, ok := errors.AsType[*net.DNSError](err)
	return ok && lookup.IsNotFound
}

// explain words an error of the network or of a library, without the secrets of the URL and the addresses of the node's network.
func (p *puller) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, dialguard.ErrPrivate) || isUnknownHost(err):
		return fmt.Errorf("%s, or where it leads: %w", Redact(p.url.String()), ErrAddress)
	case errors.As(err, new(*net.DNSError)):
		err = errors.New("the host cannot be looked up now")
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		err = errLost
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	return fmt.Errorf("%s: %s", Redact(p.url.String()), streamurl.Scrub(err, p.url))
}
