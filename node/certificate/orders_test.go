package certificate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testacme"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// patience is how long a test waits for an expected event.
const patience = testneed.Patience

// resolver starts a DNS server that resolves every name to the loopback address, and answers TXT queries from the challenges. It returns
// the address.
func resolver(t *testing.T, c *Challenges) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	srv := &dns.Server{Listener: l, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, r *dns.Msg) {
		m := new(dns.Msg).SetReply(r)
		name, head := r.Question[0].Name, dns.RR_Header{Name: r.Question[0].Name, Rrtype: r.Question[0].Qtype, Class: dns.ClassINET}
		switch head.Rrtype {
		case dns.TypeA:
			m.Answer = []dns.RR{&dns.A{Hdr: head, A: net.IPv4(127, 0, 0, 1)}}
		case dns.TypeTXT:
			for _, text := range c.TXT(strings.TrimSuffix(strings.TrimPrefix(name, "_acme-challenge."), ".")) {
				m.Answer = append(m.Answer, &dns.TXT{Hdr: head, Txt: []string{text}})
			}
		}
		_ = w.WriteMsg(m)
	})}
	ready := make(chan struct{})
	srv.NotifyStartedFunc = func() { close(ready) }
	go func() { _ = srv.ActivateAndServe() }()
	<-ready
	t.Cleanup(func() { _ = srv.Shutdown() })
	return l.Addr().String()
}

// testServer is an HTTPS server with the certificate of a Manager, and an HTTP server in place of port 80.
type testServer struct {
	*Manager
	authority *testacme.Authority
	https     *httptest.Server
	acme      ACME
}

func newTestServer(t *testing.T, challenge string) *testServer {
	t.Helper()
	c := SharedChallenges(nil, testLog(t))
	port80 := httptest.NewServer(Redirect(c, "443"))
	t.Cleanup(port80.Close)
	d := &testServer{https: httptest.NewUnstartedServer(http.NotFoundHandler())}
	d.https.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return d.TLSConfig(), nil }}
	d.https.EnableHTTP2 = true
	d.https.Config.ErrorLog = log.New(io.Discard, "", 0) // hides errors of clients that do not trust the certificate yet
	d.https.StartTLS()
	t.Cleanup(d.https.Close)
	d.authority = testacme.New(t, testacme.Config{HTTPPort: portOf(port80), TLSPort: portOf(d.https), DNS: resolver(t, c)})
	d.acme = ACME{
		Domains: []string{"us-east-1.example.org", "call.example.org"}, Email: "ops@example.org", Challenge: challenge,
		Directory: d.authority.Directory, Dir: t.TempDir(), Roots: d.authority.Roots,
	}
	d.newManager(t, c)
	return d
}

// newManager creates a new Manager, as a restart of the node does.
func (d *testServer) newManager(t *testing.T, c *Challenges) {
	t.Helper()
	var err error
	d.Manager, err = New(Config{ACME: &d.acme}, c, testLog(t), prometheus.NewRegistry())
	require.NoError(t, err)
}

func (d *testServer) run(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	return func() {
		cancel()
		require.NoError(t, <-ended)
	}
}

// servedCertificate returns the certificate that a client of the authority accepts, or nil.
func (d *testServer) servedCertificate(name string) *x509.Certificate {
	conn, err := tls.Dial("tcp", d.https.Listener.Addr().String(), &tls.Config{RootCAs: d.authority.Issuer, ServerName: name})
	if err != nil {
		return nil
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}

func TestEveryChallenge(t *testing.T) {
	for _, challenge := range []string{HTTP01, TLSALPN01, DNS01} {
		t.Run(challenge, func(t *testing.T) {
			t.Parallel()
			d := newTestServer(t, challenge)
			require.Contains(t, d.Problem(), "no certificate for clients yet")
			require.Nil(t, d.servedCertificate("call.example.org"))
			stop := d.run(t)
			require.Eventually(t, func() bool { return d.servedCertificate("call.example.org") != nil }, patience, 20*time.Millisecond)
			first := d.servedCertificate("us-east-1.example.org")
			require.NotNil(t, first, "the certificate contains all names")
			require.Empty(t, d.Problem())
			stop()

			// After a restart the node serves the stored certificate, and asks the authority whether to renew it.
			d.newManager(t, d.challenges)
			require.Equal(t, first.SerialNumber, d.servedCertificate("call.example.org").SerialNumber)
			d.authority.WantsRenewed(t, first)
			defer d.run(t)()
			require.Eventually(t, func() bool {
				c := d.servedCertificate("call.example.org")
				return c != nil && c.SerialNumber.Cmp(first.SerialNumber) != 0
			}, patience, 20*time.Millisecond)
		})
	}
}

func TestRenewalBeforeExpiry(t *testing.T) {
	t.Parallel()
	d := newTestServer(t, HTTP01)
	stop := d.run(t)
	require.Eventually(t, func() bool { return d.servedCertificate("call.example.org") != nil }, patience, 20*time.Millisecond)
	stop()
	old := *d.current.Load()
	leaf := *old.Leaf
	leaf.NotBefore, leaf.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(5*time.Minute) // only the Manager sees these times
	old.Leaf = &leaf
	d.current.Store(&old)
	defer d.run(t)()
	require.Eventually(t, func() bool {
		c := d.servedCertificate("call.example.org")
		return c != nil && c.SerialNumber.Cmp(leaf.SerialNumber) != 0
	}, patience, 20*time.Millisecond)
}

func TestFailedChallenge(t *testing.T) {
	t.Parallel()
	d := newTestServer(t, DNS01)
	d.challenges = SharedChallenges(nil, testLog(t)) // the resolver does not know these
	defer d.run(t)()
	require.Eventually(t, func() bool { return strings.Contains(d.Problem(), "TXT") }, patience, 20*time.Millisecond, "%s", d.Problem())
	require.Contains(t, d.Problem(), "example.org")
}

func TestRenewAt(t *testing.T) {
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	c := &tls.Certificate{Leaf: &x509.Certificate{DNSNames: []string{"b.org", "a.org"}, NotBefore: begin, NotAfter: begin.Add(90 * time.Hour)}}
	require.Equal(t, begin.Add(60*time.Hour), renewAt(c, []string{"a.org", "b.org", "a.org"}, acme.RenewalInfo{}))
	require.Zero(t, renewAt(c, []string{"a.org"}, acme.RenewalInfo{}), "other names")
	require.Zero(t, renewAt(nil, nil, acme.RenewalInfo{}))
	info := acme.RenewalInfo{SelectedTime: begin.Add(time.Hour)}
	info.SuggestedWindow.Start, info.SuggestedWindow.End = begin, begin.Add(2*time.Hour)
	require.Equal(t, begin.Add(time.Hour), renewAt(c, []string{"a.org", "b.org"}, info))
	info.SelectedTime = begin.Add(89 * time.Hour)
	require.Equal(t, begin.Add(75*time.Hour), renewAt(c, []string{"a.org", "b.org"}, info), "leaves time for failures")
}

func TestRetriesObeyRateLimit(t *testing.T) {
	var at time.Duration
	within := 0
	for failures := 1; at < time.Hour; failures++ {
		within++
		at += retryAfter(failures)
	}
	require.LessOrEqual(t, within, 4, "Let's Encrypt allows five failures an hour")
	require.GreaterOrEqual(t, retryAfter(1000), time.Hour)
}
