package testacme_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testacme"
)

// A client deactivates the other authorizations of an order as soon as one fails.
func TestDeactivationDuringValidation(t *testing.T) {
	slow := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(300 * time.Millisecond) }))
	defer slow.Close()
	authority := testacme.New(t, testacme.Config{HTTPPort: slow.Listener.Addr().(*net.TCPAddr).Port})
	client := acme.Client{
		Directory:  authority.Directory,
		HTTPClient: &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authority.Roots}}},
	}
	ctx := t.Context()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	account, err := client.NewAccount(ctx, acme.Account{PrivateKey: key, TermsOfServiceAgreed: true})
	require.NoError(t, err)
	order, err := client.NewOrder(ctx, account, acme.Order{Identifiers: []acme.Identifier{{Type: "ip", Value: "127.0.0.1"}}})
	require.NoError(t, err)
	authz, err := client.GetAuthorization(ctx, account, order.Authorizations[0])
	require.NoError(t, err)
	for _, challenge := range authz.Challenges {
		if challenge.Type == acme.ChallengeTypeHTTP01 {
			_, err = client.InitiateChallenge(ctx, account, challenge)
			require.NoError(t, err)
		}
	}

	authz, err = client.DeactivateAuthorization(ctx, account, authz.Location)
	require.NoError(t, err)
	require.Equal(t, acme.StatusDeactivated, authz.Status)

	require.Eventually(t, func() bool {
		got, err := client.GetOrder(ctx, account, order)
		return err == nil && got.Error != nil
	}, 10*time.Second, 10*time.Millisecond, "the validation does not end")
}
