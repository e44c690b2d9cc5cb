package apiclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// ErrNoMetric is wrapped by the error of Metrics.Sum if the server has no such series.
var ErrNoMetric = errors.New("no metric")

// Metrics are those of a server, in Prometheus's text format.
type Metrics string

// Scrape returns the metrics at a URL.
func Scrape(ctx context.Context, url string) (Metrics, error) {
	var text string
	err := Client{}.Get(ctx, url, &text)
	return Metrics(text), err
}

// Sum adds up the series of a metric that have all the labels, which are written as `direction="out"`. It returns 0 with an error.
func (m Metrics) Sum(name string, labels ...string) (sum float64, err error) {
	err = fmt.Errorf("%w %s", ErrNoMetric, name)
	for line := range strings.Lines(string(m)) {
		lacks := func(label string) bool { return !strings.Contains(line, label) }
		if end := strings.IndexAny(line, "{ "); end < 0 || line[:end] != name || slices.ContainsFunc(labels, lacks) {
			continue
		}
		var value float64
		if value, err = strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' ')+1:]), 64); err != nil {
			return 0, fmt.Errorf("metric %s: %w", name, err)
		}
		sum += value
	}
	return sum, err
}
