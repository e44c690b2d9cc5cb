package node

import (
	"net/http"
	"strings"

	"github.com/meridian-sfu/meridian/internal/httpapi"
)

// answeredAsServer answers the requests for / and below that do not come from somebody who wants to see a page: pages of other origins that ask
// for permission, and probes, which expect the answer of LiveKit's server. It reports false if the page is wanted.
func answeredAsServer(w http.ResponseWriter, r *http.Request) bool {
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", "*")
	h.Add("Vary", "Accept")
	switch {
	case r.Method == http.MethodOptions:
		h.Set("Access-Control-Allow-Methods", "GET, HEAD, OPTIONS")
		h.Set("Access-Control-Allow-Headers", "Authorization, *")
		h.Set("Access-Control-Max-Age", "86400")
		w.WriteHeader(http.StatusNoContent)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		h.Set("Allow", "GET, HEAD, OPTIONS")
		httpapi.TextLine.Write(w, httpapi.New(http.StatusMethodNotAllowed, "method not allowed", ""))
	case r.URL.Path == "/" && !strings.Contains(r.Header.Get("Accept"), "text/html"):
		h.Set("Content-Type", "text/plain; charset=utf-8")
		h.Set("Cache-Control", "no-cache")
		_, _ = w.Write([]byte("OK")) // the client may be gone
	default:
		return false
	}
	return true
}
