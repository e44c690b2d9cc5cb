package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
)

const goodNode = "node: {id: a, region: us-east}\ndata_dir: /d\nkeys: {app: ssssssssssssssssssssssssssssssss}\n" +
	"mesh: {advertise: 192.0.2.1:7946, bootstrap: true}\n"

func loadText(t *testing.T, text string) (node.Config, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "meridian.yaml")
	require.NoError(t, os.WriteFile(file, []byte(goodNode+text), 0o600))
	return Load(file)
}

func TestClientsNeedTLS(t *testing.T) {
	for text, want := range map[string]string{
		"http: {url: wss://a.org}":                                               "acme (a certificate authority issues the certificate), files (http.tls.cert and http.tls.key), or plain",
		"http: {tls: {mode: none}}":                                              `"none" is none of acme, files, plain`,
		"http: {tls: {mode: files, cert: c}}":                                    "name the files",
		"http: {tls: {cert: c, key: k}}":                                         "http.tls.mode: must be files",
		"http: {tls: {mode: acme}}":                                              "http.tls.acme.domains",
		"http: {url: ws://a.org, tls: {mode: acme}}":                             "must begin with wss://",
		"http: {tls: {mode: acme, acme: {domains: [a.org], challenge: dns-01}}}": "set its zone in dns.zone",
		"http: {tls: {mode: acme, acme: {domains: [a.org], challenge: dns-01}}}\ndns: {zone: c.org}": "a.org is not in the zone c.org",
		"http: {tls: {mode: acme, acme: {domains: [a.org]}}, listen: '0.0.0.0:80'}":                  "both ask for TCP port 80",
		"http: {listen: '127.0.0.1:7880'}\ndns: {listen: '127.0.0.1:53'}":                            "dns.zone: set the domain",
		"http: {listen: '127.0.0.1:7880'}\ndns: {listen: '127.0.0.1:53', zone: localhost}":           "is not a valid zone",
		"dns: {zone: c.example.org, server_domain: ns.c.example.org}":                                "dns.server_domain: ns.c.example.org is below c.example.org",
		"dns: {zone: c.example.org, server_domain: mesh}":                                            "dns.server_domain",
	} {
		_, err := loadText(t, text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestURLFollowsFromNames(t *testing.T) {
	for text, url := range map[string]string{
		"http: {tls: {mode: acme, acme: {domains: [a.org, b.org]}}}":                  "wss://a.org",
		"http: {tls: {mode: acme}}\ndns: {zone: call.mesh.test}":                      "wss://a.call.mesh.test",
		"http: {tls: {mode: acme}, listen: '0.0.0.0:8443'}\ndns: {zone: c.mesh.test}": "wss://a.c.mesh.test:8443",
		"http: {listen: '127.0.0.1:7880'}":                                            "ws://127.0.0.1:7880",
		"http: {url: wss://a.org/, tls: {mode: plain}}":                               "wss://a.org",
	} {
		cfg, err := loadText(t, text)
		require.NoError(t, err, text)
		require.Equal(t, url, cfg.ClientURL(), text)
	}
}

func TestCheckClientCertificate(t *testing.T) {
	var r Findings
	f := File{}
	f.HTTP.TLS.Mode, f.HTTP.TLS.Cert, f.HTTP.TLS.Key = node.TLSFiles, filepath.Join(t.TempDir(), "none.crt"), "none.key"
	cfg := node.DefaultConfig()
	f.listeners(&cfg, func(string, error) {})
	r.checkClientCertificate(&f, &cfg)
	require.Len(t, r.Errs, 1)
	require.True(t, strings.Contains(r.Errs[0].Error(), "none.crt"))
	require.EqualValues(t, 443, cfg.HTTP.Listen.Port())
}
