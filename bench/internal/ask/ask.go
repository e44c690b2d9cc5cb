// Package ask sends the HTTP requests of benchmarks to servers, and reads their metrics.
package ask

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// ErrNoMetric is wrapped by the error of Metrics.Sum if the server has no such series.
var ErrNoMetric = errors.New("no metric")

// Twirp calls a method of LiveKit's server API with JSON, such as "RoomService/ListRooms", at a server's HTTP address.
func Twirp(ctx context.Context, server, method, token string, request []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(server, "/")+"/twirp/livekit."+method, bytes.NewReader(request))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	return send(http.DefaultClient, req)
}

// Get returns the body of the answer to a GET request. Any status but 200 is an error.
func Get(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	return send(client, req)
}

func send(client *http.Client, req *http.Request) ([]byte, error) {
	res, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s: %.1024s", req.URL, res.Status, bytes.TrimSpace(body))
	}
	return body, err
}

// Metrics are those of a server, in Prometheus's text format.
type Metrics string

// Scrape returns the metrics at a URL.
func Scrape(ctx context.Context, url string) (Metrics, error) {
	text, err := Get(ctx, http.DefaultClient, url)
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
