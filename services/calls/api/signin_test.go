package api

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/auth"
)

func TestTheNodeAddsTheClientSecret(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, secret, _ := r.BasicAuth(); {
		case r.URL.Path != "/token":
			_ = json.NewEncoder(w).Encode(map[string]string{"issuer": "http://" + r.Host, "token_endpoint": "http://" + r.Host + "/token"})
		case secret == "the-secret" && r.FormValue("refresh_token") == "good":
			_, _ = io.WriteString(w, `{"id_token":"id","access_token":"access"}`)
		default:
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	defer provider.Close()
	var limit error
	a := New(auth.Config{OIDC: auth.OIDCConfig{Issuer: provider.URL, ClientID: "meridian", ClientSecret: "the-secret"}}, Deps{Allow: func(*http.Request) error { return limit }})
	post := func(body string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, tokenPath, strings.NewReader(body)))
		require.NotContains(t, w.Body.String(), "the-secret")
		return w
	}
	const refresh = "grant_type=refresh_token&refresh_token="
	require.JSONEq(t, `{"id_token":"id"}`, post(refresh+"good").Body.String())
	for body, status := range map[string]int{"": 400, "%": 400, "grant_type=password": 400, refresh + "other": 503, strings.Repeat("x", maxBody+1): 413} {
		require.Equal(t, status, post(body).Code, "%.40s", body)
	}
	limit = errors.New("too many")
	require.Equal(t, http.StatusTooManyRequests, post(refresh+"good").Code)
}
