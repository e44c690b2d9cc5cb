package node

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSharedURL(t *testing.T) {
	wildcard := func(host string) bool { return strings.HasSuffix(host, "z.test") }
	apex := func(host string) bool { return host == "z.test" }
	for name, c := range map[string]struct {
		configured, zone, tls string
		covers                func(string) bool
		want                  string
		regionNames           bool
	}{
		"neither":            {"", "", TLSACME, wildcard, "", false},
		"a wildcard":         {"", "z.test", TLSACME, wildcard, "wss://z.test:8443", true},
		"only the zone":      {"", "z.test", TLSFiles, apex, "wss://z.test:8443", false},
		"not certified":      {"", "other.test", TLSFiles, apex, "", false},
		"a proxy's TLS":      {"", "z.test", TLSPlain, wildcard, "wss://z.test:8443", false},
		"a balancer is kept": {"wss://lb.test", "z.test", TLSACME, wildcard, "wss://lb.test", false},
	} {
		cfg := Config{DNS: DNSConfig{Zone: c.zone}, HTTP: HTTPConfig{SharedURL: c.configured, TLS: TLSConfig{Mode: c.tls}}}
		url, regionNames := cfg.sharedURL("wss://a.z.test:8443", c.covers)
		require.Equal(t, []any{c.want, c.regionNames}, []any{url, regionNames}, name)
	}
}

func TestBadSharedURLIsRefused(t *testing.T) {
	for _, url := range []string{"lb.test", "https://lb.test", "wss://", "wss://a@lb.test", "wss://lb.test?x", "ws://lb"} {
		c := HTTPConfig{SharedURL: url, TLS: TLSConfig{Mode: TLSACME}}
		require.ErrorContains(t, c.validateSharedURL(), "http.shared_url", url)
	}
}
