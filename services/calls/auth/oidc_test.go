package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// testProvider is an identity provider on the network of a test in virtual time.
type testProvider struct {
	t      *testing.T
	url    string
	client *http.Client

	mu       sync.Mutex
	keys     map[string]*ecdsa.PrivateKey // by ID
	listed   []string                     // the IDs in the key set
	header   http.Header                  // of the key set
	hangs    bool
	fetches  int              // of the key set
	methods  []string         // token_endpoint_auth_methods_supported
	exchange http.HandlerFunc // the token endpoint
}

func newTestProvider(t *testing.T) *testProvider {
	p := &testProvider{t: t, keys: map[string]*ecdsa.PrivateKey{}, listed: []string{"old"}}
	for _, id := range []string{"old", "new"} {
		p.keys[id], _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	server := testbubble.UnstartedServer(t, p)
	server.StartTLS()
	p.url, p.client = server.URL, server.Client()
	p.client.Transport.(*http.Transport).TLSClientConfig.ServerName = "example.com" // the name in httptest's certificate
	p.client.Transport.(*http.Transport).DialContext = testbubble.NewHost(t).DialContext
	t.Cleanup(p.client.CloseIdleConnections)
	return p
}

func (p *testProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	if p.hangs {
		p.mu.Unlock()
		<-r.Context().Done()
		return
	}
	defer p.mu.Unlock()
	switch r.URL.Path {
	case "/token":
		p.exchange(w, r)
	case "/keys":
		p.fetches++
		maps.Copy(w.Header(), p.header)
		var set oidctest.Server
		for _, id := range p.listed {
			set.PublicKeys = append(set.PublicKeys, oidctest.PublicKey{PublicKey: p.keys[id].Public(), KeyID: id, Algorithm: oidc.ES256})
		}
		set.ServeHTTP(w, r)
	default:
		_ = json.NewEncoder(w).Encode(map[string]any{
			"issuer": p.url, "jwks_uri": p.url + "/keys", "token_endpoint": p.url + "/token",
			"id_token_signing_alg_values_supported": []string{oidc.ES256}, "token_endpoint_auth_methods_supported": p.methods,
		})
	}
}

func (p *testProvider) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// identify returns what an Authenticator makes of a new token of a key.
func (p *testProvider) identify(a *Authenticator, key string, claims jwt.MapClaims) (Identity, error) {
	all := jwt.MapClaims{"iss": p.url, "aud": "meridian", "sub": "17", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, claims)
	unsigned := jwt.NewWithClaims(jwt.SigningMethodES256, all)
	unsigned.Header["kid"] = key
	raw, err := unsigned.SignedString(p.keys[key])
	require.NoError(p.t, err)
	return a.Identify(p.t.Context(), raw)
}

func (p *testProvider) check(a *Authenticator, key string) error {
	_, err := p.identify(a, key, nil)
	return err
}

func (p *testProvider) authenticator(cfg OIDCConfig) *Authenticator {
	cfg.Issuer, cfg.ClientID = p.url, "meridian"
	a := New(Config{OIDC: cfg}, keys)
	a.providers.Load().byProject[""].client.Transport = p.client.Transport
	return a
}

// OpenID Connect Core 1.0 §2: a subject has at most 255 ASCII characters.
func TestLongSubjects(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		p := newTestProvider(t)
		a := p.authenticator(OIDCConfig{})
		for length, ok := range map[int]bool{200: true, 255: true, 256: false} {
			_, err := p.identify(a, "old", jwt.MapClaims{"sub": strings.Repeat("x", length)})
			require.Equal(t, ok, err == nil, "%d bytes: %v", length, err)
		}
	})
}

// Microsoft's "Optional claims reference" has xms_edov.
func TestAnAddressCountsIfTheProviderVouchesForIt(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		p := newTestProvider(t)
		a := p.authenticator(OIDCConfig{UserClaim: "email"})
		for text, ok := range map[string]bool{
			`"email_verified":true`: true, `"email_verified":"true"`: true, `"xms_edov":true`: true, `"xms_edov":"1"`: true, `"xms_edov":"True"`: true,
			`"name":"Bob"`: false, `"xms_edov":false`: false, `"xms_edov":"0"`: false, `"xms_edov":{}`: false, `"email_verified":false,"xms_edov":true`: false,
		} {
			var claims jwt.MapClaims
			require.NoError(t, json.Unmarshal([]byte(`{"email":"bob@example.org",`+text+`}`), &claims))
			_, err := p.identify(a, "old", claims)
			require.Equal(t, ok, err == nil, "%s: %v", text, err)
		}
	})
}

// OpenID Connect Core 1.0 §10.2.1, and RFC 9111 §4.2 for the age.
func TestAWithdrawnKeyEndsWithTheKeySet(t *testing.T) {
	for name, c := range map[string]struct {
		header http.Header
		lasts  time.Duration
	}{
		"max-age":    {http.Header{"Cache-Control": {"public, max-age=600, must-revalidate"}}, 10 * time.Minute},
		"from cache": {http.Header{"Cache-Control": {"public", `Max-Age="600"`}, "Age": {"480"}}, 2 * time.Minute},
		"a year":     {http.Header{"Cache-Control": {"max-age=31536000"}}, 24 * time.Hour},
		"none":       {http.Header{"Cache-Control": {"no-cache"}}, 5 * time.Minute},
		"zero":       {http.Header{"Cache-Control": {"max-age=0"}}, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				p := newTestProvider(t)
				p.change(func() { p.header = c.header })
				a := p.authenticator(OIDCConfig{})
				require.NoError(t, p.check(a, "old"))
				p.change(func() { p.listed = []string{"new"} })
				time.Sleep(c.lasts - time.Second)
				require.NoError(t, p.check(a, "old"), "the key set is kept")
				time.Sleep(2 * time.Second)
				require.ErrorContains(t, p.check(a, "old"), "signature")
				require.NoError(t, p.check(a, "new"))
			})
		})
	}
}

func TestANewKeyIsFetchedWithoutFloodingTheProvider(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		p := newTestProvider(t)
		a := p.authenticator(OIDCConfig{})
		require.NoError(t, p.check(a, "old"))
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() {
				if p.check(a, "new") == nil {
					t.Error("a key that is not listed was accepted")
				}
			})
		}
		wg.Wait()
		p.change(func() {
			require.Equal(t, 2, p.fetches)
			p.listed = []string{"old", "new"}
		})
		require.NoError(t, p.check(a, "new"))
	})
}

func TestKeysOutlastAShortOutageOfTheProvider(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		p := newTestProvider(t)
		a := p.authenticator(OIDCConfig{})
		require.NoError(t, p.check(a, "old"))
		p.change(func() { p.hangs = true })
		time.Sleep(6 * time.Minute)
		require.NoError(t, p.check(a, "old"))
		began := time.Now()
		require.NoError(t, p.check(a, "old"))
		require.Zero(t, time.Since(began), "not every request waits for the provider")
		require.ErrorIs(t, p.check(a, "new"), ErrUnavailable)
		time.Sleep(time.Hour)
		require.ErrorIs(t, p.check(a, "old"), ErrUnavailable)
		p.change(func() { p.hangs = false })
		require.NoError(t, p.check(a, "old"))
	})
}
