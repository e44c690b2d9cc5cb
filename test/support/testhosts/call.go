package testhosts

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// CallResult is the part of the report of 'meridian bench load --json' that says whether a call worked.
type CallResult struct {
	// SubscribersConnected is the number of subscribers that received media.
	SubscribersConnected int `json:"subscribers_connected"`
	// ForwardedPackets is the number of RTP packets that they received during the measurement.
	ForwardedPackets uint64 `json:"forwarded_packets"`
	// NoFrame is the number of connected subscribers that never received a complete keyframe.
	NoFrame int `json:"no_frame"`
}

// Call connects a publisher and subscribers on the host over real WebRTC ('meridian bench load'): the publisher to the first of the
// nodes, one subscriber to each. It fails the test unless all subscribers get pictures.
func (h *Host) Call(nodes ...*Node) CallResult {
	h.net.t.Helper()
	return h.CallAt(urls(nodes)...)
}

// CallAt is Call with URLs, for a node with several addresses: CallAt("ws://10.1.0.10:7880").
func (h *Host) CallAt(urls ...string) CallResult {
	h.net.t.Helper()
	r, err := h.try(urls, testneed.Patience)
	if err != nil {
		h.net.t.Fatal(err)
	}
	return r
}

// TryCall is Call for a call that is expected to fail: it returns an error if a subscriber got no pictures within ten seconds.
func (h *Host) TryCall(nodes ...*Node) (CallResult, error) {
	h.net.t.Helper()
	return h.try(urls(nodes), 10*time.Second)
}

func urls(nodes []*Node) (out []string) {
	for _, n := range nodes {
		out = append(out, n.URL)
	}
	return out
}

func (h *Host) try(urls []string, patience time.Duration) (CallResult, error) {
	h.net.t.Helper()
	r, err := CallWith(func(args ...string) *exec.Cmd { return h.Meridian(h.net.t.Context(), args...) }, urls, patience)
	if err != nil {
		err = fmt.Errorf("testhosts: on %s: %w", h.name, err)
	}
	return r, err
}

// CallWith is TryCall for a client that the caller starts in its own way: meridian returns the program with the given arguments.
func CallWith(meridian func(args ...string) *exec.Cmd, urls []string, patience time.Duration) (CallResult, error) {
	cmd := meridian("bench", "load", "--json", "--key", Key, "--secret", Secret, "--url", strings.Join(urls, ","),
		"--publishers", "1", "--subscribers", fmt.Sprint(len(urls)), "--rate", "500k", "--warmup", "0s", "--duration", "0s", "--patience", patience.String(), "--strict")
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	var r CallResult
	if err != nil {
		return r, fmt.Errorf("call at %s: %w: %s", strings.Join(urls, ", "), err, problems.String())
	}
	if err := json.Unmarshal(out, &r); err != nil {
		return r, fmt.Errorf("result of a call: %w", err)
	}
	if r.SubscribersConnected < len(urls) || r.ForwardedPackets == 0 || r.NoFrame > 0 {
		return r, fmt.Errorf("call: %d of %d subscribers got media, %d of these no picture", r.SubscribersConnected, len(urls), r.NoFrame)
	}
	return r, nil
}
