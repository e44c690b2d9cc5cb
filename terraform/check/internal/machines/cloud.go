//go:build linux

package machines

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testacme"
)

const (
	// Internet is the address of the test's own servers, and the one that its clients come from.
	Internet = "192.0.2.1"

	packagesHost = "deb.debian.org"
	acmeHost     = "acme-v02.api.letsencrypt.org"
)

// Cloud is the network around the machines, with its services.
type Cloud struct {
	// RootsFile has the certificates that machines trust, as PEM. Clients take it as SSL_CERT_FILE.
	RootsFile string

	t       *testing.T
	image   string
	dir     string
	moto    *url.URL
	ca      *x509.Certificate
	key     *ecdsa.PrivateKey // of the authority, and of all its certificates
	disks   map[string]*os.File
	serials int // counts machines and addresses

	mu       sync.Mutex
	hosts    map[string]http.Handler
	records  []dns.RR
	sessions map[string]*session // by access key
}

// Need skips the test unless it can boot machines.
func Need(t *testing.T) {
	t.Helper()
	if os.Getenv(imageVariable) == "" {
		t.Skip("boots machines: sudo make whole-way")
	}
}

// NewCloud starts the cloud's services, which end with the test. moto is the URL of the account's API.
func NewCloud(t *testing.T, moto string) *Cloud {
	t.Helper()
	Need(t)
	require.NoError(t, isolated(), "cloud-init must find no metadata service but the emulated one")
	c := &Cloud{
		t: t, image: os.Getenv(imageVariable), dir: t.TempDir(),
		disks: map[string]*os.File{}, hosts: map[string]http.Handler{}, sessions: map[string]*session{},
	}
	var err error
	c.moto, err = url.Parse(moto)
	require.NoError(t, err)

	c.run("ip", "link", "add", "internet", "up", "type", "bridge")
	t.Cleanup(func() { c.run("ip", "link", "del", "internet") })
	c.run("ip", "address", "add", Internet+"/32", "dev", "internet")
	require.NoError(t, forward())
	c.serveDNS(func(f func() error) error { return f() }, "127.0.0.1:53", t.Cleanup)

	c.RootsFile = filepath.Join(c.dir, "roots.pem")
	require.NoError(t, os.WriteFile(c.RootsFile, append(c.serveHTTPS(), c.serveACME()...), 0o644))
	c.Serve(packagesHost, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/Packages") {
			http.NotFound(w, r)
		}
	}))
	return c
}

// Serve gives a name the address Internet, and answers HTTPS for it with a certificate that machines trust.
func (c *Cloud) Serve(host string, h http.Handler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hosts[host] = h
}

// handler returns the server of a name, or nil.
func (c *Cloud) handler(host string) http.Handler {
	if strings.HasPrefix(host, "ssm.") && strings.HasSuffix(host, ".amazonaws.com") {
		return http.HandlerFunc(c.serveSSM)
	}
	if bucketHost.MatchString(host) {
		return http.HandlerFunc(c.serveS3)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hosts[host]
}

// serveHTTPS returns the certificate of the server's authority.
func (c *Cloud) serveHTTPS() []byte {
	var err error
	c.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(c.t, err)
	from, until := time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "emulated cloud"}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	root, err := x509.CreateCertificate(rand.Reader, template, template, c.key.Public(), c.key)
	require.NoError(c.t, err)
	c.ca, err = x509.ParseCertificate(root)
	require.NoError(c.t, err)

	listener, err := tls.Listen("tcp", Internet+":443", &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		leaf := &x509.Certificate{Subject: pkix.Name{CommonName: "server"}, DNSNames: []string{hello.ServerName}, NotBefore: from, NotAfter: until}
		der, err := x509.CreateCertificate(rand.Reader, leaf, c.ca, c.key.Public(), c.key)
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: c.key}, err
	}})
	require.NoError(c.t, err)
	c.t.Cleanup(serveHTTP(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if h := c.handler(r.Host); h != nil {
			h.ServeHTTP(w, r)
		} else {
			http.NotFound(w, r)
		}
	})))
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root})
}

// serveACME puts Pebble at the address of Let's Encrypt, and returns its root certificate.
func (c *Cloud) serveACME() []byte {
	authority := testacme.New(c.t, testacme.Config{HTTPPort: 80, TLSPort: 443, DNS: "127.0.0.1:53"})
	directory, err := url.Parse(authority.Directory)
	require.NoError(c.t, err)
	proxy := &httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authority.Roots}},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = directory.Scheme, directory.Host
			if r.In.URL.Path == "/directory" {
				r.Out.URL.Path = directory.Path
			}
		},
	}
	c.Serve(acmeHost, proxy)
	return authority.IssuerPEM
}

func serveHTTP(listener net.Listener, h http.Handler) (stop func()) {
	server := &http.Server{Handler: h, ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = server.Serve(listener) }()
	return func() { _ = server.Close() }
}

// forward makes the calling thread's network namespace a router.
func forward() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }

// run runs a program outside the machines, and returns its output.
func (c *Cloud) run(name string, args ...string) string {
	c.t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput() //nolint:noctx // it also runs after the test's context has ended
	require.NoError(c.t, err, "%s %s: %s", name, args, out)
	return strings.TrimSpace(string(out))
}
