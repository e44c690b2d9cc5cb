package certificate

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testacme"
)

// obtain runs the Manager until it has a new certificate, and fails if an order does.
func (d *testServer) obtain(t *testing.T) {
	t.Helper()
	before := d.current.Load()
	defer d.run(t)()
	require.Eventually(t, func() bool { return d.current.Load() != before || d.problem.Load() != nil }, patience, 20*time.Millisecond)
	if p := d.problem.Load(); p != nil {
		t.Fatal(*p)
	}
}

// RFC 9773 §5: an order may replace only a certificate with which it shares a name.
func TestChangedDomain(t *testing.T) {
	t.Parallel()
	d := newTestServer(t, HTTP01)
	d.obtain(t)
	d.acme.Domains = []string{"us-east-1.example.com"}
	d.newManager(t, d.challenges)
	require.True(t, d.Covers("us-east-1.example.com"), "the one that is ordered counts")
	require.False(t, d.Covers("call.example.org"))
	t.Run("not ready", func(t *testing.T) { require.Contains(t, d.Problem(), "not for us-east-1.example.com") })
	d.obtain(t)
	require.NotNil(t, d.servedCertificate("us-east-1.example.com"))
	require.Empty(t, d.Problem())
}

// RFC 9773 §5: an order may replace only a certificate of the same account.
func TestRenewalWithAnotherAccount(t *testing.T) {
	t.Parallel()
	d := newTestServer(t, HTTP01)
	d.obtain(t)
	require.NoError(t, os.Remove(filepath.Join(d.acme.Dir, accountFile)))
	d.authority.WantsRenewed(t, d.current.Load().Leaf)
	d.newManager(t, d.challenges)
	d.obtain(t)
}

// Operators try with a staging authority first, whose certificates no client trusts.
func TestChangedAuthority(t *testing.T) {
	t.Parallel()
	d := newTestServer(t, DNS01)
	d.obtain(t)
	d.authority = testacme.New(t, testacme.Config{DNS: resolver(t, d.challenges)})
	d.acme.Directory, d.acme.Roots = d.authority.Directory, d.authority.Roots
	d.newManager(t, d.challenges)
	require.Nil(t, d.servedCertificate("call.example.org"))
	require.True(t, newOrders(d.Manager).due().IsZero())
	d.obtain(t)
	require.NotNil(t, d.servedCertificate("call.example.org"))
	d.newManager(t, d.challenges)
	require.True(t, newOrders(d.Manager).due().After(time.Now()), "a restart orders no further one")
}

func TestAddedDomain(t *testing.T) {
	t.Parallel()
	d := newTestServer(t, HTTP01)
	d.obtain(t)
	d.acme.Domains = append(d.acme.Domains, "new.example.org")
	d.newManager(t, d.challenges)
	d.cfg.Host = "us-east-1.example.org"
	require.Empty(t, d.Problem(), "clients still reach the node by its own name")
	warning, _ := d.Warning(time.Now())
	require.Contains(t, warning, "lacks new.example.org")
	d.cfg.Host = "new.example.org"
	require.Contains(t, d.Problem(), "not for new.example.org")
}

// RFC 8555 §6.6: an authority says in Retry-After when a rate limit ends.
func TestRetryAfterOfTheAuthority(t *testing.T) {
	authority := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "7200")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer authority.Close()
	d := &testServer{acme: ACME{
		Domains: []string{"a.example.org"}, Directory: authority.URL, Dir: t.TempDir(), Roots: authority.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs,
	}}
	d.newManager(t, SharedChallenges(nil, testLog(t)))
	o := newOrders(d.Manager)
	defer o.client.HTTPClient.CloseIdleConnections()
	require.Error(t, o.renew(t.Context()))
	require.Equal(t, 2*time.Hour, o.pause(1))
	require.Less(t, o.pause(1), 2*time.Minute, "it holds for one pause")
}
