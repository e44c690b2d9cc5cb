package push

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/meridian-sfu/meridian/internal/dialguard"
)

var errPrivate = errors.New("the push service resolves to an address that is not public")

// newClient returns a client that speaks HTTP/2 where it can and follows no redirects. With onlyPublic it connects to public addresses only.
func newClient(config *tls.Config, onlyPublic bool) *http.Client {
	var guard dialguard.Guard
	if onlyPublic {
		guard.Check = checkPublic
	}
	return &http.Client{
		Transport: &http.Transport{
			DialContext: guard.Dial(5 * time.Second), TLSClientConfig: config.Clone(), ForceAttemptHTTP2: true, TLSHandshakeTimeout: 5 * time.Second,
			MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Hour, // Apple asks to keep connections open
			HTTP2: &http.HTTP2Config{SendPingTimeout: time.Minute, PingTimeout: 5 * time.Second},
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       attemptTimeout,
	}
}

func checkPublic(to netip.AddrPort) error {
	if !(dialguard.Policy{}).Allows(to.Addr()) {
		return errPrivate
	}
	return nil
}

// transportError converts the error of a request that got no response. It leaves out the URL, which is the device's secret.
func transportError(service string, err error) error {
	if withURL := new(url.Error); errors.As(err, &withURL) {
		err = withURL.Err
	}
	if err = fmt.Errorf("%s: %w", service, err); errors.Is(err, errPrivate) {
		return err
	}
	return laterError{error: err}
}
