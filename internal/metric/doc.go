// Package metric has the two steps that packages repeat for Prometheus: [Counters] and [Register]. It has no goroutines.
package metric
