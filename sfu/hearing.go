package sfu

import (
	"net/netip"
	"sync"
	"time"
)

// This file notes when nothing comes from a client on any of its connections, and when its address changes.

const (
	// MinSilence is the shortest silence that is noted. A client without media has longer ones between the checks of ICE.
	MinSilence = time.Second
	// pairSettling is how long ICE may still change to a better pair of candidates after the first.
	pairSettling = 5 * time.Second
)

// Silence is a time in which nothing came from a client. From is up to a quarter of a second early.
type Silence struct {
	From, To time.Time
	Lasted   time.Duration // leaves out the time for which this node did not run
}

// Hearing says when a client was not heard.
type Hearing struct {
	Past    [4]Silence // latest silences that lasted MinSilence, oldest first; unused entries are zero
	Present Silence    // ends now, and may be short; zero before the first packet
	MovedAt time.Time  // The client's media changed to another IP address then. It is zero if it never did.
}

// hearing keeps the Hearing of an endpoint. It is safe for concurrent use.
type hearing struct {
	mu        sync.Mutex
	Hearing                 // guarded by mu
	stalled   time.Duration // guarded by mu; SFU.Stalled at Present.From
	client    netip.Addr    // guarded by mu
	firstPath time.Time     // guarded by mu
}

// Hearing returns when the client was not heard. It does not wait.
func (e *Endpoint) Hearing() Hearing {
	h := &e.hearing
	h.mu.Lock()
	defer h.mu.Unlock()
	h.extendLocked(time.Now(), e.sfu.Stalled())
	return h.Hearing
}

// LatestStall returns the latest time in which the client was heard but received nothing, or zeros. It does not wait.
func (e *Endpoint) LatestStall() (from, to time.Time) { return e.down.LatestStall() }

func (h *hearing) extendLocked(now time.Time, stalled time.Duration) {
	if p := &h.Present; !p.From.IsZero() {
		p.To, p.Lasted = now, now.Sub(p.From)-(stalled-h.stalled)
	}
}

// hear notes a packet. stalled is SFU.Stalled.
func (h *hearing) hear(now time.Time, stalled time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.extendLocked(now, stalled); h.Present.Lasted >= MinSilence {
		h.Past[copy(h.Past[:], h.Past[1:])] = h.Present
	}
	h.Present, h.stalled = Silence{From: now, To: now}, stalled
}

// useAddress notes where the client gets its media.
func (h *hearing) useAddress(client netip.Addr, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case !h.client.IsValid():
		h.firstPath = now
	case client != h.client && (now.Sub(h.firstPath) >= pairSettling || h.wasSilentLocked(now)):
		h.MovedAt = now
	}
	h.client = client
}

// wasSilentLocked reports whether the first path has had a silence. ICE needs none to settle on a better pair.
func (h *hearing) wasSilentLocked(now time.Time) bool {
	return h.Past[len(h.Past)-1].From.After(h.firstPath) || h.Present.From.After(h.firstPath) && now.Sub(h.Present.From) >= MinSilence
}
