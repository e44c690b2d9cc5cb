package sfu

import (
	"slices"

	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
)

// sectionState is the state of the m-lines of a single peer connection, on which only the client offers.
type sectionState struct {
	dirty   bool                // a change needs an offer from the client
	asked   bool                // the client was asked for an offer and has not sent one since
	offered bool                // the client has sent an offer
	waiting int                 // subscriptions without an m-line when it was asked
	free    [mesh.Video + 1]int // unused recvonly m-lines, by kind

	resumed map[string]mesh.SourceID // until the first answer: what the client received from another node, by MID
	slots   []*slot                  // of a client with a single offer
	unsent  *Description             // the answer to such a client while the node's candidates are unknown
}

// bindSections assigns waiting subscriptions to the recvonly m-lines of an offer.
func (e *Endpoint) bindSections(sections []description.Section) {
	for _, s := range sections {
		if s.Kind() == 0 || s.Direction != "recvonly" || s.Rejected {
			continue
		}
		t := e.transceiver(s.MID)
		if t == nil || t.Sender() != nil || slices.Contains(e.offers.released, t) {
			continue
		}
		i := slices.IndexFunc(e.subscriptions, func(x *subscription) bool {
			return x.transceiver == nil && x.Source.Kind == s.Kind() && e.sections.resumes(s.MID, x.Source.ID)
		})
		if i < 0 {
			continue
		}
		if err := e.bind(e.subscriptions[i], t); err != nil {
			e.h.NegotiationFailed(Publisher, err)
		}
		e.subscriptions[i].sender.SendsBeforeAnswer = e.sections.offered // a client cannot connect before it has read the first answer
	}
}

// resumes reports whether an m-line may get a source, although the client has come from another node: a source that it received there stays on
// its m-line, and an m-line whose source is gone must become inactive before it gets another.
func (st *sectionState) resumes(mid string, id mesh.SourceID) bool {
	if was, used := st.resumed[mid]; used {
		return was == id
	}
	for _, kept := range st.resumed {
		if kept == id {
			return false
		}
	}
	return true
}

// sectionsAnswered updates the state after an answer was sent.
func (e *Endpoint) sectionsAnswered(sections []description.Section) {
	st := &e.sections
	e.offers.released = nil // the client sees them inactive in this answer
	st.offered, st.resumed = true, nil
	st.free = [mesh.Video + 1]int{}
	for _, s := range sections {
		if s.Kind() == 0 || s.Direction != "recvonly" || s.Rejected {
			continue
		}
		if t := e.transceiver(s.MID); t != nil && t.Sender() == nil {
			st.free[s.Kind()]++
		}
	}
	waiting := e.unboundSubscriptions()
	// A client whose offer lacks the requested m-lines is not asked again until something changes. Changes made since
	// the request count, as the client did not know of them.
	st.dirty = waiting > 0 && (st.dirty || !st.asked || waiting < st.waiting)
	st.asked = false
}

// askSections asks the client for an offer if one is needed, with or without more m-lines.
func (e *Endpoint) askSections() {
	st := &e.sections
	if !st.dirty || st.asked || !st.offered {
		return
	}
	need := [mesh.Video + 1]int{}
	for _, s := range e.subscriptions {
		if s.transceiver == nil {
			need[s.Source.Kind]++
		}
	}
	// M-lines that were just released do not count: they are free after the next offer at the earliest.
	st.dirty, st.asked, st.waiting = false, true, e.unboundSubscriptions()
	e.h.NeedSections(max(0, need[mesh.Audio]-st.free[mesh.Audio]), max(0, need[mesh.Video]-st.free[mesh.Video]))
}

// unboundSubscriptions returns the number of subscriptions without an m-line.
func (e *Endpoint) unboundSubscriptions() (n int) {
	for _, s := range e.subscriptions {
		if s.transceiver == nil {
			n++
		}
	}
	return n
}

func (e *Endpoint) transceiver(mid string) *webrtc.RTPTransceiver {
	for _, t := range e.sub.pc.GetTransceivers() {
		if t.Mid() == mid {
			return t
		}
	}
	return nil
}
