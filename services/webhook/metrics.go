package webhook

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The results of requests, as label values.
const (
	resultTaken      = "taken"
	resultRefused    = "refused"    // a status other than 2xx
	resultSilent     = "no_answer"  // not connected, or no answer in time
	resultRedirected = "redirected" // redirects are not followed: the signature is for one receiver
	resultSelf       = "self"       // the URL is that of this node, or leads to another
	resultUnsigned   = "no_key"     // the API key does not exist any more
)

// The reasons for dropping events, as label values.
const (
	dropFull       = "queue_full"
	dropExpired    = "expired"
	dropUnreadable = "unreadable"  // damaged on disk
	dropUnknown    = "no_receiver" // its URL is no longer in the configuration
)

type metrics struct {
	requests *prometheus.CounterVec
	dropped  *prometheus.CounterVec
	diskErrs prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, w *Webhooks) *metrics {
	opts := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Namespace: "meridian", Subsystem: "webhook", Name: name, Help: help}
	}
	m := &metrics{
		requests: prometheus.NewCounterVec(opts("requests_total", "Webhook requests, by result."), []string{"result"}),
		dropped:  prometheus.NewCounterVec(opts("dropped_total", "Webhook events dropped before delivery, by reason."), []string{"reason"}),
		diskErrs: prometheus.NewCounter(opts("disk_errors_total", "Failed attempts to save waiting webhook events.")),
	}
	for _, r := range []string{resultTaken, resultRefused, resultSilent, resultRedirected, resultSelf, resultUnsigned} {
		m.requests.WithLabelValues(r)
	}
	for _, r := range []string{dropFull, dropExpired, dropUnreadable, dropUnknown} {
		m.dropped.WithLabelValues(r)
	}
	reg.MustRegister(m.requests, m.dropped, m.diskErrs, queueCollector{w})
	return m
}

var (
	queueLength = prometheus.NewDesc("meridian_webhook_queue_length", "Webhook events that wait on this node, by the host of their receiver.", []string{"receiver"}, nil)
	queueAge    = prometheus.NewDesc("meridian_webhook_oldest_seconds", "Age of the oldest waiting webhook event, by the host of its receiver; 0 without one.", []string{"receiver"}, nil)
)

// queueCollector computes the metrics of the queues when they are requested.
type queueCollector struct{ w *Webhooks }

// Describe implements prometheus.Collector.
func (queueCollector) Describe(out chan<- *prometheus.Desc) { out <- queueLength; out <- queueAge }

// Collect implements prometheus.Collector.
func (c queueCollector) Collect(out chan<- prometheus.Metric) {
	length, age := map[string]int{}, map[string]time.Duration{}
	c.w.mu.Lock()
	for r := range c.w.allReceivers() { // several may have the same host
		if r.idle() {
			continue
		}
		host := r.host
		if r.project != mesh.DefaultProject { // By the slash, the page of the metrics leaves it out for strangers.
			host = r.project.String() + "/" + host
		}
		length[host] += r.count
		age[host] = max(age[host], 0)
		for _, q := range r.rooms {
			if e := q.next(c.w.self); e != nil {
				age[host] = max(age[host], time.Since(e.created))
			}
		}
	}
	c.w.mu.Unlock()
	for host, n := range length {
		out <- prometheus.MustNewConstMetric(queueLength, prometheus.GaugeValue, float64(n), host)
		out <- prometheus.MustNewConstMetric(queueAge, prometheus.GaugeValue, age[host].Seconds(), host)
	}
}
