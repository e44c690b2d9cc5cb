package api

import (
	"fmt"
	"net/http"
	"net/http/pprof" // #nosec G108 -- no listener serves http.DefaultServeMux
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
)

const (
	pprofRoute        = "/debug/pprof/{profile}"
	maxProfileSeconds = 120
	pprofTimeout      = (maxProfileSeconds + 30) * time.Second
)

// profiles lacks cmdline, which may have secrets, and block and mutex, for which a node takes no samples.
var profiles = []string{"profile", "heap", "allocs", "goroutine", "trace"}

// serveProfile answers as net/http/pprof does.
func serveProfile(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("profile")
	if !slices.Contains(profiles, name) {
		httpapi.JSON.Write(w, httpapi.New(http.StatusNotFound, "no such profile", "use one of "+strings.Join(profiles, ", ")))
		return
	}
	if text := r.URL.Query().Get("seconds"); text != "" {
		if seconds, err := strconv.Atoi(text); err != nil || seconds < 1 || seconds > maxProfileSeconds {
			httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, fmt.Sprintf("seconds must be a whole number from 1 to %d", maxProfileSeconds), "correct the request"))
			return
		}
	}
	switch name {
	case "profile":
		pprof.Profile(w, r)
	case "trace":
		pprof.Trace(w, r)
	default:
		pprof.Handler(name).ServeHTTP(w, r)
	}
}
