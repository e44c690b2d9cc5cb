package certificate

import (
	"net"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/httpapi"
)

// Redirect returns the handler for port 80. It serves HTTP-01 challenges, and redirects other GET requests to the same URL over TLS. port
// is the HTTPS port, usually "443". It refuses other methods, so that clients do not keep sending data without encryption.
func Redirect(challenges http.Handler, port string) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET "+Path, challenges)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}
		if r.Method != http.MethodGet && r.Method != http.MethodHead || host == "" {
			httpapi.TextLine.Write(w, httpapi.New(http.StatusBadRequest, "use https://", ""))
			return
		}
		if port != "443" {
			host = net.JoinHostPort(host, port)
		}
		w.Header().Set("Connection", "close")
		http.Redirect(w, r, "https://"+host+r.URL.RequestURI(), http.StatusMovedPermanently)
	})
	return mux
}
