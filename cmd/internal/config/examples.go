package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/node"
)

// leftFromExamples returns an error for values that were copied from the manual or from another node, and cannot be right here.
func leftFromExamples(cfg *node.Config) error {
	errs := []error{cfg.CheckPlace()}
	isReal := func(seed string) bool {
		host, _, _ := net.SplitHostPort(seed)
		return !isExampleName(host)
	}
	if m := cfg.Mesh; !m.Bootstrap && len(m.Seeds) > 0 && !slices.ContainsFunc(m.Seeds, isReal) {
		errs = append(errs, fmt.Errorf("mesh.seeds: %s is a placeholder: name a node of your mesh", m.Seeds[0]))
	}
	if t := cfg.HTTP.TLS; t.Mode == node.TLSACME && t.ACME.Directory == "" {
		names := slices.Concat(t.ACME.Domains, ClientHosts(cfg))
		if i := slices.IndexFunc(names, isExampleName); i >= 0 {
			errs = append(errs, fmt.Errorf("http.url, http.tls.acme.domains: %s is a placeholder, for which Let's Encrypt issues no certificate: use a name of your own", names[i]))
		}
	}
	return errors.Join(errs...)
}

// isExampleName reports whether a host name is in a domain that RFC 2606 §3 reserves for documentation.
func isExampleName(host string) bool {
	host = "." + strings.ToLower(strings.TrimSuffix(host, "."))
	return slices.ContainsFunc([]string{".example.com", ".example.net", ".example.org"}, func(domain string) bool { return strings.HasSuffix(host, domain) })
}
