package token

import (
	"net/http"
	"strings"
)

// FromRequest returns the bearer's token: from the Authorization header, else from the query or form value "access_token" (browsers
// cannot set headers on a WebSocket). It returns false if there is none. A form body is read only from a POST of type
// application/x-www-form-urlencoded, and only slightly beyond MaxTokenBytes.
func FromRequest(r *http.Request) (string, bool) {
	if raw, ok := Bearer(r); ok {
		return raw, true
	}
	if raw := r.URL.Query().Get("access_token"); raw != "" {
		return raw, true
	}
	if r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded") && r.Body != nil {
		r.Body = http.MaxBytesReader(nil, r.Body, 2*MaxTokenBytes)
		if raw := r.PostFormValue("access_token"); raw != "" {
			return raw, true
		}
	}
	return "", false
}

// Bearer returns the token of the Authorization header.
func Bearer(r *http.Request) (string, bool) {
	scheme, raw, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	raw = strings.TrimSpace(raw)
	return raw, ok && raw != "" && strings.EqualFold(scheme, "Bearer")
}
