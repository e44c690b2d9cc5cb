package auth

import (
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const clientSecret = "GOCSPX-a+b/c:d"

// The token endpoint is like Google's, which wants the client's secret besides PKCE.
func TestExchange(t *testing.T) {
	for _, method := range []string{"client_secret_basic", "client_secret_post"} {
		t.Run(method, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				p := newTestProvider(t)
				p.change(func() { p.methods, p.exchange = []string{method}, tokenEndpoint(method) })
				a := p.authenticator(OIDCConfig{ClientSecret: clientSecret})
				exchange := func(a *Authenticator, query string) (Tokens, error) {
					form, err := url.ParseQuery(query)
					require.NoError(t, err)
					return a.Exchange(t.Context(), form)
				}
				const code, refresh = "grant_type=authorization_code&redirect_uri=https://app/&code=", "grant_type=refresh_token&refresh_token="
				for _, query := range []string{code + "good&code_verifier=v&client_id=other&scope=more", refresh + "good"} {
					tokens, err := exchange(a, query)
					require.NoError(t, err)
					require.Equal(t, Tokens{ID: "id", Refresh: "again"}, tokens)
				}
				for query, want := range map[string]string{
					code + "good": "needs code_verifier", "grant_type=client_credentials": "must be", "": "must be", refresh + "spent": "invalid_grant",
					refresh + "busy": ErrUnavailable.Error(), refresh + "moved": "status 307",
				} {
					_, err := exchange(a, query)
					require.ErrorContains(t, err, want)
					require.NotContains(t, err.Error(), "GOCSPX")
				}
				_, err := exchange(p.authenticator(OIDCConfig{ClientSecret: "wrong"}), refresh+"good")
				require.ErrorContains(t, err, "client_secret")
				_, err = exchange(p.authenticator(OIDCConfig{}), refresh+"good")
				require.ErrorContains(t, err, "no auth.oidc.client_secret")
			})
		})
	}
	require.ErrorContains(t, (&Config{OIDC: OIDCConfig{ClientSecret: clientSecret}}).Validate(), "auth.oidc.issuer")
}

func tokenEndpoint(method string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if secret, _ = url.QueryUnescape(secret); method == "client_secret_post" {
			id, secret = r.FormValue("client_id"), r.FormValue("client_secret")
		}
		status, body := http.StatusOK, `{"access_token":"access","id_token":"id","refresh_token":"again"}`
		switch grant := r.FormValue("code") + r.FormValue("refresh_token"); {
		case id != "meridian" || secret != clientSecret:
			status, body = http.StatusUnauthorized, `{"error":"invalid_client"}`
		case grant == "busy":
			status, body = http.StatusTooManyRequests, `{"error":"slow_down"}`
		case grant == "moved":
			w.Header().Set("Location", "/token")
			status = http.StatusTemporaryRedirect
		case grant != "good" || r.Form.Has("scope"):
			status, body = http.StatusBadRequest, `{"error":"invalid_grant","error_description":"`+clientSecret+`"}`
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}
