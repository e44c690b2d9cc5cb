package cluster

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// messageMetric counts what feeds and records send.
type messageMetric struct{ messages, bytes *prometheus.CounterVec }

func newMessageMetric(reg prometheus.Registerer) messageMetric {
	counter := func(name, help string) *prometheus.CounterVec {
		return promauto.With(reg).NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"service"})
	}
	return messageMetric{
		counter("meridian_cluster_messages_total", "One-way messages between nodes, such as the versions of a call."),
		counter("meridian_cluster_message_bytes_total", "Bytes of one-way messages between nodes."),
	}
}

// messageCounters are those of one service.
type messageCounters struct{ messages, bytes prometheus.Counter }

func (m messageMetric) of(service string) messageCounters {
	return messageCounters{m.messages.WithLabelValues(service), m.bytes.WithLabelValues(service)}
}

func (c messageCounters) add(bytes int) {
	c.messages.Inc()
	c.bytes.Add(float64(bytes))
}
