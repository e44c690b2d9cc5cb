package account

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"

	"github.com/meridian-sfu/meridian/tenant/project"
)

// MaxOrigins limits the further origins of a site.
const MaxOrigins = 16

const (
	maxURLBytes = 512

	// androidOrigin begins what Android's Credential Manager names as the origin of an app.
	androidOrigin = "android:apk-key-hash:"
)

// CheckSite returns all problems of the site at which some people sign in. Each begins with its key below section.
func CheckSite(section string, people People, s project.Passkeys) error {
	if s.URL == "" && len(s.Origins) == 0 {
		return nil
	}
	page, err := parsePage(s.URL)
	if err != nil {
		return fmt.Errorf("%s.url: %w", section, err)
	}
	switch origin := page.Scheme + "://" + page.Host; {
	case people == Operators && !strings.HasSuffix(page.Path, "/console"):
		return fmt.Errorf("%s.url: the console's page ends in /console: write %s/console", section, origin)
	case people == Users && strings.HasSuffix(strings.TrimSuffix(page.Path, "/"), "/console"):
		return fmt.Errorf("%s.url: this is the operators' console, where users cannot sign in: write %s", section, origin)
	}
	if len(s.Origins) > MaxOrigins {
		return fmt.Errorf("%s.origins: at most %d are possible", section, MaxOrigins)
	}
	var errs []error
	for i, origin := range s.Origins {
		if strings.HasPrefix(origin, androidOrigin) {
			continue
		}
		u, err := parsePage(origin)
		if err == nil && !strings.HasSuffix("."+u.Hostname(), "."+page.Hostname()) {
			err = fmt.Errorf("browsers use a passkey of %s only there and at its subdomains", page.Hostname())
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s.origins[%d]: %w", section, i, err))
		}
	}
	return errors.Join(errs...)
}

// parsePage parses the URL of a page at which browsers offer passkeys. Its host is spelled as in an origin.
func parsePage(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil || u.Fragment != "" || len(text) > maxURLBytes {
		return nil, fmt.Errorf("%.80q is not the URL of a page, such as https://call.example.org", text)
	}
	if u.Host = strings.ToLower(u.Host); u.Scheme == "https" {
		u.Host = strings.TrimSuffix(u.Host, ":443")
	}
	host := u.Hostname()
	if _, err := netip.ParseAddr(host); err == nil {
		return nil, errors.New("browsers offer no passkeys at an IP address: use a domain name, or localhost")
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !strings.HasSuffix("."+host, ".localhost")) {
		return nil, errors.New("browsers offer passkeys only with https, or at http://localhost")
	}
	if strings.ContainsFunc(host, func(r rune) bool { return r > 0x7f }) {
		return nil, errors.New("write the domain in Punycode, as browsers send it: xn--…")
	}
	if err := protocol.ValidateRPID(host); err != nil {
		return nil, fmt.Errorf("passkeys cannot belong to %q: %w", host, err)
	}
	return u, nil
}

// party returns the relying party of WebAuthn.
func (r *Realm) party() (*webauthn.WebAuthn, error) {
	page, err := parsePage(r.Site.URL)
	if err != nil {
		return nil, err
	}
	timeout := webauthn.TimeoutConfig{Timeout: challengeTTL, TimeoutUVD: challengeTTL}
	cfg := &webauthn.Config{
		RPID: page.Hostname(), RPDisplayName: page.Hostname(), AttestationPreference: protocol.PreferNoAttestation,
		AuthenticatorSelection: protocol.AuthenticatorSelection{
			ResidentKey: protocol.ResidentKeyRequirementRequired, RequireResidentKey: new(true), UserVerification: protocol.VerificationRequired,
		},
		Timeouts: webauthn.TimeoutsConfig{Login: timeout, Registration: timeout},
		// Browsers and password managers add outputs of their own, and none is used.
		ExtensionsUnsolicitedOutputPolicy: protocol.UnsolicitedOutputPolicyIgnore,
	}
	for _, origin := range slices.Concat([]string{r.Site.URL}, r.Site.Origins) {
		if u, err := parsePage(origin); err == nil {
			cfg.RPOrigins = append(cfg.RPOrigins, u.Scheme+"://"+u.Host)
		} else {
			cfg.RPOpaqueOrigins = append(cfg.RPOpaqueOrigins, origin)
		}
	}
	return webauthn.New(cfg)
}
