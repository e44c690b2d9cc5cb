package sfu

import (
	"encoding/json"
	"net/netip"
	"slices"
	"sync"

	"github.com/pion/ice/v4"
	"github.com/pion/webrtc/v4"
)

// gathered holds the node's own candidates until the last is known. Pion announces them, and their end, from two goroutines
// at once: the one that gathers, and SetLocalDescription (ICEGatherer.flushCandidates).
type gathered struct {
	mu   sync.Mutex
	list []webrtc.ICECandidateInit
}

func (g *gathered) add(c webrtc.ICECandidateInit) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.list = append(g.list, c)
}

func (g *gathered) take() []webrtc.ICECandidateInit {
	g.mu.Lock()
	defer g.mu.Unlock()
	list := g.list
	g.list = nil
	return list
}

// sortCandidates puts the candidates first that a client with the given address most likely reaches. Browsers check
// candidates in the order of arrival, one every 50 ms, so each unreachable one delays the first picture.
func sortCandidates(list []webrtc.ICECandidateInit, client netip.Addr) {
	if !client.IsValid() {
		return
	}
	rank := make(map[string]int, len(list))
	for _, c := range list {
		rank[c.Candidate] = candidateRank(c.Candidate, client)
	}
	slices.SortStableFunc(list, func(a, b webrtc.ICECandidateInit) int { return rank[a.Candidate] - rank[b.Candidate] })
}

// candidateRank returns a lower rank for a candidate that is more likely reachable. 0 is UDP at an address of the same
// family and scope as the client's.
func candidateRank(text string, client netip.Addr) (rank int) {
	c, err := ice.UnmarshalCandidate(text)
	if err != nil {
		return 0
	}
	a, err := netip.ParseAddr(c.Address())
	if err != nil {
		return 0
	}
	a, client = a.Unmap(), client.Unmap()
	if a.Is4() != client.Is4() {
		rank++
	}
	if a.IsPrivate() != client.IsPrivate() {
		rank += 2
	}
	if a.IsLoopback() != client.IsLoopback() {
		rank += 4
	}
	if !c.NetworkType().IsUDP() {
		rank += 8
	}
	return rank
}

// sendCandidates sends the node's candidates to the client.
func (e *Endpoint) sendCandidates(t Target, list []webrtc.ICECandidateInit) {
	if e.cfg.OneOffer {
		e.completeAnswer(list)
		return
	}
	for _, c := range list {
		if t == Subscriber && e.offers.bundleMID != "" {
			c.SDPMid = &e.offers.bundleMID
		}
		if text, err := json.Marshal(c); err == nil {
			e.h.SendCandidate(t, string(text))
		}
	}
}
