package certificate

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	orderTimeout        = 5 * time.Minute
	requestTimeout      = 30 * time.Second
	renewalInfoInterval = 6 * time.Hour
	minRetry            = time.Minute
	maxRetry            = time.Hour
)

// orders obtains certificates from an authority. It belongs to the goroutine of Manager.Run.
type orders struct {
	mgr    *Manager
	acme   *ACME
	client acmez.Client
	limits *limitWatcher
	obtain func(context.Context) (*tls.Certificate, error) // order, except in tests

	renewalInfo   acme.RenewalInfo // for the current certificate; empty if the authority provides none
	renewalInfoAt time.Time        // when renewalInfo is requested next
}

func newOrders(mgr *Manager) *orders {
	a := mgr.cfg.ACME
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: a.Roots, MinVersion: tls.VersionTLS12}
	limits := &limitWatcher{Transport: transport}
	o := &orders{mgr: mgr, acme: a, limits: limits, client: acmez.Client{
		Client: &acme.Client{
			Directory: a.directory(), UserAgent: "meridian",
			HTTPClient: &http.Client{Transport: limits, Timeout: requestTimeout},
		},
		ChallengeSolvers: map[string]acmez.Solver{a.challenge(): mgr.challenges},
	}}
	o.obtain = o.order
	return o
}

func (o *orders) run(ctx context.Context) {
	defer o.client.HTTPClient.CloseIdleConnections()
	var retry time.Time
	for ctx.Err() == nil {
		o.updateRenewalInfo(ctx)
		if due := o.due(); due.After(time.Now()) {
			o.mgr.failures.Store(0)
			wait.For(ctx, min(time.Until(due), time.Until(o.renewalInfoAt)))
		} else if pause, left := o.leftToPeers(ctx); left {
			wait.For(ctx, pause)
		} else if rest := time.Until(retry); rest > 0 {
			wait.For(ctx, min(rest, cmp.Or(pause, rest)))
		} else if err := o.renew(ctx); err != nil && ctx.Err() == nil {
			pause := o.pause(int(o.mgr.failures.Add(1)))
			retry = time.Now().Add(pause)
			o.mgr.recordFailure(err)
			o.mgr.log.Error("cannot renew certificate for clients", "err", err, "domains", o.acme.Domains, "again_in", pause.Round(time.Second))
		}
	}
}

func (o *orders) renew(ctx context.Context) error {
	o.mgr.ordering.Store(true)
	defer o.mgr.ordering.Store(false)
	cert, err := o.obtain(ctx)
	if err != nil {
		return err
	}
	o.install(cert, "acme")
	if !renewAt(cert, o.acme.Domains, acme.RenewalInfo{}).After(time.Now()) {
		return errors.New("the authority's new certificate is already due for renewal: check this machine's clock")
	}
	return nil
}

// due returns the time of the next order. It is zero if the certificate is not the one that the configuration asks for.
func (o *orders) due() time.Time {
	if o.mgr.foreign.Load() {
		return time.Time{}
	}
	return renewAt(o.mgr.current.Load(), o.acme.Domains, o.renewalInfo)
}

// pause returns the time to wait after a failed order: at least as long as the authority has asked for.
func (o *orders) pause(failures int) time.Duration { return max(retryAfter(failures), o.limits.take()) }

// updateRenewalInfo requests the time at which the authority wants the current certificate renewed (RFC 9773), for example before a mass
// revocation.
func (o *orders) updateRenewalInfo(ctx context.Context) {
	current := o.mgr.current.Load()
	if current == nil || o.mgr.foreign.Load() || time.Now().Before(o.renewalInfoAt) {
		return
	}
	o.renewalInfoAt = time.Now().Add(renewalInfoInterval)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	info, err := o.client.GetRenewalInfo(ctx, current.Leaf)
	if info.RetryAfter != nil { // RFC 9773 §4.3
		o.renewalInfoAt = time.Now().Add(min(max(time.Until(*info.RetryAfter), minRetry), maxAskedWait))
	}
	switch {
	case err != nil: // unsupported or unreachable: the certificate is renewed after two thirds of its lifetime
		o.mgr.log.Debug("no renewal time from the certificate authority", "err", err)
	case !info.SameWindow(o.renewalInfo): // for the same window the randomly selected time must stay
		o.renewalInfo = info
	}
}

// renewAt returns the time at which to renew a certificate. It is zero if there is none, or if its names are not domains.
func renewAt(c *tls.Certificate, domains []string, suggested acme.RenewalInfo) time.Time {
	if c == nil || !slices.Equal(sortedUnique(c.Leaf.DNSNames), sortedUnique(domains)) {
		return time.Time{}
	}
	life := c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)
	if last := c.Leaf.NotAfter.Add(-life / 6); suggested.HasWindow() && suggested.SelectedTime.Before(last) {
		return suggested.SelectedTime
	} else if suggested.HasWindow() {
		return last // leaves time for failures if the authority suggests a later time
	}
	return c.Leaf.NotAfter.Add(-life / 3)
}

// retryAfter returns the time to wait after that many failures: 1, 4, 16, then 60 minutes, and up to a quarter more, so that nodes do not
// retry at the same time.
func retryAfter(failures int) time.Duration {
	pause := minRetry
	for range min(failures, 10) - 1 {
		pause = min(4*pause, maxRetry)
	}
	return pause + mathrand.N(pause/4)
}

// order obtains a certificate from the authority.
func (o *orders) order(ctx context.Context) (*tls.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	o.limits.take() // only the refusals of this order count
	accountKey, err := accountKey(o.acme.Dir)
	if err != nil {
		return nil, err
	}
	account := acme.Account{TermsOfServiceAgreed: true, PrivateKey: accountKey}
	if o.acme.Email != "" {
		account.Contact = []string{"mailto:" + o.acme.Email}
	}
	if account, err = o.client.NewAccount(ctx, account); err != nil { // returns the account if it exists
		return nil, fmt.Errorf("account at %s: %w", o.acme.directory(), err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	csr, err := acmez.NewCSR(key, sortedUnique(o.acme.Domains))
	if err != nil {
		return nil, err
	}
	params, err := acmez.OrderParametersFromCSR(account, csr)
	if err != nil {
		return nil, err
	}
	params.Replaces = o.replaces()
	chains, err := o.client.ObtainCertificate(ctx, params)
	// An authority may refuse the replacement for reasons that the node cannot see, such as another account. The order then stands by itself.
	// A problem with a resource is a failed challenge, which must not be repeated at once.
	if p, ok := errors.AsType[acme.Problem](err); ok && params.Replaces != nil && p.Resource == nil && p.Type != acme.ProblemTypeRateLimited {
		params.Replaces = nil
		chains, err = o.client.ObtainCertificate(ctx, params)
	}
	if err != nil {
		return nil, fmt.Errorf("order at %s by %s: %w", o.acme.directory(), o.acme.challenge(), err)
	}
	if len(chains) == 0 {
		return nil, errors.New("the authority sent no certificate")
	}
	keyPEM, err := encodeKey(key)
	if err != nil {
		return nil, err
	}
	return Parse(chains[0].ChainPEM, keyPEM)
}

// replaces returns the certificate that the order renews, if the authority supports that: such orders are exempt from its rate limits.
// The two certificates must share a name (RFC 9773 §5).
func (o *orders) replaces() *x509.Certificate {
	if current := o.mgr.current.Load(); current != nil && o.renewalInfo.HasWindow() && len(o.mgr.lacking(current)) < len(o.acme.Domains) {
		return current.Leaf
	}
	return nil
}

func (o *orders) install(cert *tls.Certificate, actor string) {
	o.mgr.current.Store(cert)
	o.mgr.foreign.Store(false)
	o.mgr.problem.Store(nil)
	o.renewalInfo, o.renewalInfoAt = acme.RenewalInfo{}, time.Now().Add(renewalInfoInterval) // a new certificate needs no renewal info yet
	o.mgr.log.Info("new certificate for clients", "domains", cert.Leaf.DNSNames, "until", cert.Leaf.NotAfter)
	o.mgr.auditChange(actor)
	pair, err := encodePair(o.acme.directory(), cert)
	if err == nil {
		err = disk.Replace(filepath.Join(o.acme.Dir, pairFile), pair, 0o600)
	}
	if err != nil {
		// The certificate is served until the node restarts, and then orders another one.
		o.mgr.log.Error("cannot write the new certificate for clients", "err", err)
	}
}

func sortedUnique(s []string) []string { return slices.Compact(slices.Sorted(slices.Values(s))) }
