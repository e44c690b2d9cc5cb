// Package testacme provides a certificate authority for tests: Pebble, Let's Encrypt's test server, in this process. It validates
// challenges over real loopback sockets and stores nothing after the test.
//
// # Entry points
//
// [New] starts an authority; [Authority.WantsRenewed] makes it request the renewal of a certificate (RFC 9773).
//
// # Goroutines
//
// An HTTP server, which ends with the test, and Pebble's own goroutine for orders, which never ends.
//
// # References
//
// RFC 8555. https://github.com/letsencrypt/pebble
package testacme

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
)

// Config sets the addresses that the authority uses for validation.
type Config struct {
	HTTPPort int    // used instead of port 80
	TLSPort  int    // used instead of port 443
	DNS      string // address of the DNS server for all names, over TCP
}

// Authority is one certificate authority.
type Authority struct {
	Directory string         // URL of its ACME directory
	Roots     *x509.CertPool // trusted root for Directory
	Issuer    *x509.CertPool // trusted root for issued certificates
	IssuerPEM []byte         // the same, for other programs
	manage    http.Handler
}

// New starts an authority that ends with t. If the environment variable MERIDIAN_TEST_LOG is set, it prints its log.
func New(t testing.TB, cfg Config) *Authority {
	t.Helper()
	// Pebble reads these at its creation: no delay before validation, and no randomly rejected nonces.
	for _, v := range [][2]string{{"PEBBLE_VA_NOSLEEP", "1"}, {"PEBBLE_WFE_NONCEREJECT", "0"}} {
		if err := os.Setenv(v[0], v[1]); err != nil {
			t.Fatal(err)
		}
	}
	out := io.Discard
	if os.Getenv("MERIDIAN_TEST_LOG") != "" {
		out = os.Stderr
	}
	logger := log.New(out, "authority ", log.Lmicroseconds)
	store := db.NewMemoryStore()
	maker := ca.New(logger, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {}})
	checks := va.New(logger, cfg.HTTPPort, cfg.TLSPort, true, cfg.DNS, store)
	front := wfe.New(logger, store, checks, maker, nil, true, false, 0, 0)
	server := httptest.NewTLSServer(avoidDeadlocks(front.Handler(), store))
	t.Cleanup(func() { _ = server.Config.Close() }) // server.Close would wait for a blocked handler
	a := &Authority{
		Directory: server.URL + wfe.DirectoryPath, Roots: x509.NewCertPool(), Issuer: x509.NewCertPool(), manage: front.ManagementHandler(),
	}
	a.Roots.AddCert(server.Certificate())
	if a.IssuerPEM = a.ask(t, http.MethodGet, wfe.RootCertPath+"0", nil); !a.Issuer.AppendCertsFromPEM(a.IssuerPEM) {
		t.Fatalf("testacme: no root certificate: %s", a.IssuerPEM)
	}
	return a
}

// WantsRenewed makes the authority request that a certificate be renewed at once.
func (a *Authority) WantsRenewed(t testing.TB, cert *x509.Certificate) {
	t.Helper()
	at := func(ago time.Duration) string { return time.Now().Add(-ago).UTC().Format(time.RFC3339) }
	body, err := json.Marshal(map[string]string{
		"Certificate": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})),
		"ARIResponse": `{"suggestedWindow":{"start":"` + at(2*time.Hour) + `","end":"` + at(time.Hour) + `"}}`,
	})
	if err != nil {
		t.Fatal(err)
	}
	a.ask(t, http.MethodPost, "/set-renewal-info/", body)
}

func (a *Authority) ask(t testing.TB, method, path string, body []byte) []byte {
	t.Helper()
	req := httptest.NewRequestWithContext(t.Context(), method, path, bytes.NewReader(body))
	req.Header.Set("User-Agent", "test")
	rec := httptest.NewRecorder()
	a.manage.ServeHTTP(rec, req)
	if rec.Code != http.StatusOK {
		t.Fatalf("testacme: %s answers %d: %s", path, rec.Code, rec.Body)
	}
	return rec.Body.Bytes()
}
