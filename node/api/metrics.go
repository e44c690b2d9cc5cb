package api

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/metric"
)

// routes holds the values of the label route.
var routes = []string{"healthz", "readyz", "edges", "edge", "regions", "status", "mesh", "room", "metrics", "twirp", "recordings", "recording_file", "hls", "sessions", "other"}

var statusClasses = []string{"2xx", "3xx", "4xx", "5xx"}

type metrics struct {
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
	places   *prometheus.CounterVec
	tokens   *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "meridian_api_requests_total", Help: "HTTP requests answered, by route and class of status code.",
		}, []string{"route", "class"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "meridian_api_request_duration_seconds", Help: "HTTP request latency, from the request's headers to the end of the response.",
			Buckets: []float64{.001, .005, .01, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"route"}),
		places: metric.Counters("meridian_api_client_places_total", "Requests for ranked edges, by whether the client's location is known.", "known", "true", "false"),
		tokens: metric.Counters("meridian_api_tokens_total", "Requests for access tokens at POST /v1/edge, by result.", "result", "issued", "refused", "invalid", "failed"),
	}
	for _, r := range routes {
		m.duration.WithLabelValues(r)
		for _, c := range statusClasses {
			m.requests.WithLabelValues(r, c)
		}
	}
	return m, metric.Register(reg, m.requests, m.duration, m.places, m.tokens)
}

func (m *metrics) request(route string, status int, took time.Duration) {
	class := "2xx"
	if i := status/100 - 2; i > 0 && i < len(statusClasses) {
		class = statusClasses[i]
	}
	m.requests.WithLabelValues(route, class).Inc()
	m.duration.WithLabelValues(route).Observe(took.Seconds())
}

// recorder is a ResponseWriter that records the status code of a response, and adds Retry-After where that calls for it.
type recorder struct {
	http.ResponseWriter
	status int
}

func (r *recorder) WriteHeader(status int) {
	if r.status == 0 {
		r.status = status
	}
	httpapi.SetRetryAfter(r.Header(), status)
	r.ResponseWriter.WriteHeader(status)
}

func (r *recorder) Write(b []byte) (int, error) {
	if r.status == 0 {
		r.status = http.StatusOK
	}
	return r.ResponseWriter.Write(b)
}

// Unwrap lets an http.ResponseController reach the connection.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }
