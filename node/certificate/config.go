package certificate

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/mholt/acmez/v3/acme"

	"github.com/meridian-sfu/meridian/internal/audit"
)

// The supported types of challenges.
const (
	HTTP01    = acme.ChallengeTypeHTTP01    // needs port 80 of the node to be reachable
	TLSALPN01 = acme.ChallengeTypeTLSALPN01 // needs port 443 of the node to be reachable
	DNS01     = acme.ChallengeTypeDNS01     // needs names in the DNS zone that the mesh serves
)

// LetsEncrypt is the ACME directory of the default authority.
const LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

const maxDomains = 32

// Config configures a Manager. Exactly one of Read and ACME is required.
type Config struct {
	// Read returns a certificate chain and its key in PEM. It is called every 10 s.
	Read func() (certPEM, keyPEM []byte, err error)
	// ACME orders the certificate from an authority.
	ACME *ACME
	// Host is the name by which clients reach this node. If it is one of ACME.Domains, a certificate without it is of no use.
	Host string
	// Audit logs each new certificate. It must not block. Nil: no audit log.
	Audit func(audit.Entry)
}

// ACME configures the orders of certificates.
type ACME struct {
	// Domains are the names in the certificate, including the node's own. At least one.
	Domains []string
	// Email is the address for messages from the authority. Let's Encrypt has sent none since June 2025
	// (https://letsencrypt.org/2025/06/26/expiration-notification-service-has-ended). May be empty.
	Email string
	// Directory is the authority's ACME directory. Default: LetsEncrypt.
	Directory string
	// Challenge is the type of challenge by which the authority checks the names: HTTP01 (default), TLSALPN01 or DNS01.
	Challenge string
	// Dir is the folder for the account's key and the certificate. It is created if it does not exist. Required.
	Dir string
	// Roots are the trusted certificate authorities for connections to the directory. Nil: those of the system.
	Roots *x509.CertPool
}

// Problems returns all problems of the configuration. Each error begins with the name of the field.
func (a *ACME) Problems() (errs []error) {
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if len(a.Domains) == 0 || len(a.Domains) > maxDomains {
		bad("domains: 1 to %d names are required, such as [us-east-1.example.org]", maxDomains)
	}
	for _, d := range a.Domains {
		if base, wildcard := strings.CutPrefix(d, "*."); !isHostname(base) || wildcard && a.challenge() != DNS01 {
			bad("domains: %q is not a public hostname: write it in lower case, such as us-east-1.example.org", d)
		}
	}
	if u, err := url.Parse(a.directory()); err != nil || u.Scheme != "https" || u.Host == "" {
		bad("directory: %q is not the https:// URL of an ACME directory", a.Directory)
	}
	if a.Email != "" && (!strings.Contains(a.Email, "@") || strings.ContainsAny(a.Email, " ,<>:?")) {
		bad("email: %q is not an email address such as ops@example.org", a.Email)
	}
	if !slices.Contains([]string{HTTP01, TLSALPN01, DNS01}, a.challenge()) {
		bad("challenge: %q is not one of %s, %s, %s", a.Challenge, HTTP01, TLSALPN01, DNS01)
	}
	return errs
}

func (a *ACME) directory() string { return cmp.Or(a.Directory, LetsEncrypt) }

func (a *ACME) challenge() string { return cmp.Or(a.Challenge, HTTP01) }

// isHostname reports whether s is a hostname by RFC 1123 §2.1, in lower case and with at least two labels.
func isHostname(s string) bool {
	labels := strings.Split(s, ".")
	if len(s) > 253 || len(labels) < 2 || strings.Trim(labels[len(labels)-1], "0123456789") == "" { // the last label of an IP address is a number
		return false
	}
	for _, l := range labels {
		if l == "" || len(l) > 63 || l[0] == '-' || l[len(l)-1] == '-' || strings.Trim(l, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			return false
		}
	}
	return true
}
