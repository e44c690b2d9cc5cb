package certificate

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// warnBefore is the remaining lifetime at which a missing renewal is a problem. For short-lived certificates it is a sixth of the lifetime.
const warnBefore = 14 * 24 * time.Hour

// Manager keeps the certificate for the clients of one node.
type Manager struct {
	cfg        Config
	challenges *Challenges
	log        *slog.Logger
	metrics    *metrics
	current    atomic.Pointer[tls.Certificate] // Leaf is set; nil until there is a certificate
	temporary  *tls.Certificate                // self-signed, so that an operator can read over TLS why there is no certificate yet
	problem    atomic.Pointer[string]          // error of the last attempt; nil if it succeeded
	foreign    atomic.Bool                     // current is of another authority than the configured one
	filesHash  []byte                          // hash of the files' last content; used by New and Run only

	peers    *peers // nil unless the certificate is shared
	ordering atomic.Bool
	failures atomic.Int64 // of orders, in a row
}

// New reads the existing certificate. With Config.Read it must be valid; with ACME it may be missing, and Run orders one.
func New(cfg Config, challenges *Challenges, log *slog.Logger, reg prometheus.Registerer) (*Manager, error) {
	mgr := &Manager{cfg: cfg, challenges: challenges, log: log}
	switch {
	case (cfg.Read == nil) == (cfg.ACME == nil):
		return nil, errors.New("certificate: either files or ACME is required")
	case cfg.Read != nil:
		if _, err := mgr.reloadFiles(); err != nil {
			return nil, fmt.Errorf("certificate: %w", err)
		}
	default:
		if err := errors.Join(cfg.ACME.Problems()...); err != nil {
			return nil, fmt.Errorf("certificate: %w", err)
		}
		cert, directory, err := loadStored(cfg.ACME.Dir)
		if err != nil {
			return nil, fmt.Errorf("certificate: %w", err)
		}
		mgr.current.Store(cert)
		mgr.foreign.Store(directory != "" && directory != cfg.ACME.directory())
		if mgr.temporary, err = selfSigned(cfg.ACME.Domains[0]); err != nil {
			return nil, fmt.Errorf("certificate: %w", err)
		}
	}
	var err error
	if mgr.metrics, err = newMetrics(reg, mgr); err != nil {
		return nil, fmt.Errorf("certificate: metrics: %w", err)
	}
	return mgr, nil
}

// TLSConfig returns the configuration for the HTTP server. It always serves the newest certificate.
func (mgr *Manager) TLSConfig() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2", "http/1.1", acmez.ACMETLS1Protocol},
		GetCertificate: mgr.certificate,
	}
}

func (mgr *Manager) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if slices.Equal(hello.SupportedProtos, []string{acmez.ACMETLS1Protocol}) {
		return mgr.challenges.tlsALPNCertificate(hello.ServerName)
	}
	if c := mgr.current.Load(); c != nil {
		return c, nil
	}
	return mgr.temporary, nil
}

// Problem returns the reason why clients do not trust this node now, or "" if they do.
func (mgr *Manager) Problem() string {
	c := mgr.current.Load()
	why := cmp.Or(mgr.Failure(), "it is being ordered")
	switch {
	case c == nil:
		return "no certificate for clients yet: " + why
	case !time.Now().Before(c.Leaf.NotAfter):
		return fmt.Sprintf("the certificate for clients expired at %s: %s", c.Leaf.NotAfter.Format(time.RFC3339), why)
	}
	if lacking := mgr.lacking(c); len(lacking) > 0 && (len(lacking) == len(mgr.cfg.ACME.Domains) || slices.Contains(lacking, mgr.cfg.Host)) {
		return fmt.Sprintf("the certificate for clients is for %s, not for %s, and there is no new one yet: %s", names(c.Leaf), strings.Join(lacking, ", "), why)
	}
	return ""
}

// Failure returns the error of the last attempt to get a certificate, or "".
func (mgr *Manager) Failure() string { return *cmp.Or(mgr.problem.Load(), new("")) }

// Covers reports whether the certificate is valid for a host. With ACME, that is the one which is ordered.
func (mgr *Manager) Covers(host string) bool {
	if acme := mgr.cfg.ACME; acme != nil {
		return slices.Contains(acme.Domains, host) || (&x509.Certificate{DNSNames: acme.Domains}).VerifyHostname(host) == nil
	}
	return mgr.current.Load().Leaf.VerifyHostname(host) == nil
}

// lacking returns the names of ACME.Domains that a certificate is not valid for.
func (mgr *Manager) lacking(c *tls.Certificate) []string {
	if mgr.cfg.ACME == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(mgr.cfg.ACME.Domains), func(name string) bool { return c.Leaf.VerifyHostname(name) == nil })
}

// Warning returns a warning if the current certificate is still valid but should have been replaced, else "". It is urgent if little time is
// left, or if clients may refuse it already.
func (mgr *Manager) Warning(now time.Time) (text string, urgent bool) {
	c, problem := mgr.current.Load(), mgr.problem.Load()
	if c == nil || !now.Before(c.Leaf.NotAfter) { // see Problem
		return "", false
	}
	if lacking := mgr.lacking(c); len(lacking) > 0 || mgr.foreign.Load() {
		text = "the certificate for clients is of another authority than http.tls.acme.directory"
		if len(lacking) > 0 {
			text = "the certificate for clients lacks " + strings.Join(lacking, ", ")
		}
		if problem == nil {
			return text + ": a new one is being ordered", false
		}
		return text + ", and the order of a new one failed: " + *problem, true
	}
	life, left := c.Leaf.NotAfter.Sub(c.Leaf.NotBefore), c.Leaf.NotAfter.Sub(now)
	text = fmt.Sprintf("the certificate for clients expires on %s UTC, after which browsers and phones refuse this node: ", c.Leaf.NotAfter.UTC().Format(time.DateTime))
	switch {
	case problem != nil:
		text += "renewal failed: " + *problem
	case left <= min(life/6, warnBefore) && mgr.peers != nil:
		text += "the other nodes have not renewed it: see their warnings"
	case left <= min(life/6, warnBefore): // orders renew earlier, see renewAt
		text += "replace the files with the new certificate and key"
	default:
		return "", false
	}
	return text, left <= min(life/20, warnBefore/4)
}

// Run renews the certificate until ctx ends. It always returns nil: failures are logged, counted and retried.
func (mgr *Manager) Run(ctx context.Context) error {
	if mgr.cfg.ACME != nil {
		newOrders(mgr).run(ctx)
		return nil
	}
	for wait.For(ctx, fileInterval) {
		switch changed, err := mgr.reloadFiles(); {
		case err != nil:
			mgr.recordFailure(err)
			mgr.log.Error("new certificate for clients is not usable, keeping the old one", "err", err)
		case changed:
			mgr.problem.Store(nil)
			mgr.log.Info("new certificate for clients", "until", mgr.current.Load().Leaf.NotAfter)
			mgr.auditChange("files")
		}
	}
	return nil
}

// auditChange logs that clients get another certificate, which comes from actor.
func (mgr *Manager) auditChange(actor string) {
	if leaf := mgr.current.Load().Leaf; mgr.cfg.Audit != nil {
		mgr.cfg.Audit(audit.Entry{
			Actor: actor, Action: audit.CertificateChange, Object: "clients/" + strings.Join(leaf.DNSNames, ","),
			Change: "expires=" + leaf.NotAfter.UTC().Format(time.RFC3339), Outcome: audit.OK,
		})
	}
}

func (mgr *Manager) recordFailure(err error) {
	why := err.Error()
	mgr.problem.Store(&why)
	mgr.metrics.failures.Inc()
}
