package sfu

import (
	"iter"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// maxExpected bounds the sources that a client has announced but not negotiated.
const maxExpected = mesh.MaxSourcesPerMember

// publication is a source that a client publishes.
type publication struct {
	*media.Receiver
	track    string // the client's name of the track in its offer
	demand   demandTracker
	ssrcs    [rtpstream.MaxEncodings]uint32 // as last reported
	measured []mesh.Encoding                // the same
}

// SSRCHandler is a Handler that keeps the SSRCs of simulcast encodings. A node needs them in Source.Encodings if the client resumes there.
type SSRCHandler interface {
	// SSRCsChanged passes those of a source, by encoding; 0 for one that has not begun.
	SSRCsChanged(id mesh.SourceID, ssrcs []uint32)
}

// reportSSRCs tells the handler of simulcast encodings that have begun.
func (e *Endpoint) reportSSRCs(r *publication) {
	h, wanted := e.h.(SSRCHandler)
	if now := r.SSRCs(); wanted && now != r.ssrcs && r.Source.Encodings[0].RID != "" {
		r.ssrcs = now
		h.SSRCsChanged(r.Source.ID, now[:])
	}
}

// publishing is the state of the sources that a client publishes. Owned by the endpoint's loop.
type publishing struct {
	expected []mesh.Source           // announced, but not negotiated yet
	byMID    map[string]*publication // by MID of the m-line
	bySource map[mesh.SourceID]*publication
	list     []*publication                    // in the order in which they were published
	open     []description.Section             // m-lines in the latest offer on which the client sends, without a source yet
	answer   map[string]description.Negotiated // the latest answer, by MID
	retired  map[string]string                 // MID → track name of sources that were unpublished but may still be sent
}

func newPublishing() *publishing {
	return &publishing{
		byMID: map[string]*publication{}, bySource: map[mesh.SourceID]*publication{},
		retired: map[string]string{}, answer: map[string]description.Negotiated{},
	}
}

// expect handles the announcement of a source.
func (e *Endpoint) expect(src mesh.Source) {
	p := e.publishing
	known := slices.ContainsFunc(p.expected, func(o mesh.Source) bool { return o.ID == src.ID })
	if !e.cfg.CanPublish || known || p.bySource[src.ID] != nil || len(p.expected) >= maxExpected {
		return
	}
	p.expected = append(p.expected, src)
	e.matchSources()
}

// updatePublished ends and begins sources according to the m-lines of an offer that was answered.
func (e *Endpoint) updatePublished(sections []description.Section, answer map[string]description.Negotiated) {
	p := e.publishing
	p.answer, p.open = answer, nil
	e.pub.receive(sections, answer)
	for _, s := range sections {
		if s.Kind() == 0 {
			continue
		}
		sends := s.Sends() && !s.Rejected
		if r := p.byMID[s.MID]; r != nil {
			if sends && !e.replaces(r, s) {
				continue
			}
			e.removeReceiver(r)
			e.h.Unpublished(r.Source.ID)
		}
		if name, ok := p.retired[s.MID]; ok {
			if sends && name == s.Track {
				continue // the client still sends an unpublished source
			}
			delete(p.retired, s.MID)
		}
		if sends {
			p.open = append(p.open, s)
		}
	}
	e.matchSources()
}

// receive tells the Uplink what an offer and its answer say about the client's streams.
func (c *connection) receive(offer []description.Section, answer map[string]description.Negotiated) {
	var declared []media.DeclaredSSRC
	for _, s := range offer {
		declared = append(declared, s.Ssrcs...)
	}
	var extensions []mesh.HeaderExtension
	repairs := map[uint8]uint8{}
	for _, n := range answer {
		maps.Copy(repairs, n.Repairs)
		extensions = append(extensions, n.Extensions...)
	}
	c.up.Negotiated(declared, repairs, extensions)
}

// replaces reports whether an m-line in use now has another announced source.
func (e *Endpoint) replaces(r *publication, s description.Section) bool {
	return s.Track != "" && s.Track != r.track && slices.ContainsFunc(e.publishing.expected, func(o mesh.Source) bool {
		return o.ClientID == s.Track
	})
}

// pairs yields m-lines with the announced source of each: by track name, or else the first announced source of the
// same kind, because some clients rename their tracks, and browsers rename one that they publish again.
func pairs(open []description.Section, expected []mesh.Source) iter.Seq2[description.Section, mesh.Source] {
	return func(yield func(description.Section, mesh.Source) bool) {
		open, expected := slices.Clone(open), slices.Clone(expected)
		for _, byName := range []bool{true, false} {
			for i := 0; i < len(open); i++ {
				s := open[i]
				j := slices.IndexFunc(expected, func(o mesh.Source) bool {
					return o.Kind == s.Kind() && (!byName || o.ClientID != "" && o.ClientID == s.Track)
				})
				if j < 0 {
					continue
				}
				if !yield(s, expected[j]) {
					return
				}
				open, expected = slices.Delete(open, i, i+1), slices.Delete(expected, j, j+1)
				i--
			}
		}
	}
}

// matchSources publishes the announced sources that have an answered m-line.
func (e *Endpoint) matchSources() {
	p := e.publishing
	answered := slices.DeleteFunc(slices.Clone(p.open), func(s description.Section) bool { _, ok := p.answer[s.MID]; return !ok })
	for s, src := range pairs(answered, p.expected) {
		p.expected = slices.DeleteFunc(p.expected, func(o mesh.Source) bool { return o.ID == src.ID })
		p.open = slices.DeleteFunc(p.open, func(o description.Section) bool { return o.MID == s.MID })
		e.publish(src, p.answer[s.MID], s.Track)
	}
}

// publish begins to receive a source.
func (e *Endpoint) publish(src mesh.Source, n description.Negotiated, track string) {
	src.MID, src.MIMEType, src.FMTP, src.ClockRate, src.Extensions = n.MID, n.Mime, n.Fmtp, n.ClockRate, n.Extensions
	src.RED = n.RED
	newReceiver := e.pub.up.NewReceiver
	var known bool
	if src.Encodings, known = rankEncodings(src, n.Rids, !e.cfg.OneOffer); !known && src.Kind == mesh.Video {
		newReceiver = e.pub.up.NewMeasuringReceiver
	}
	r := &publication{Receiver: newReceiver(src, ridsOf(src.Encodings), n.Offered), track: track}
	// Initially the client sends all encodings.
	r.demand = demandTracker{delay: e.sfu.cfg.DowngradeDelay, reported: rtpstream.Everything(1<<r.Media.Info.Encodings - 1)}
	if e.cfg.Resumed != nil && src.Encodings[0].SSRC != 0 { // its former node may have stopped any of them
		r.demand.reported = rtpstream.Demand{}
	}
	p := e.publishing
	p.byMID[n.MID], p.bySource[src.ID] = r, r
	p.list = append(p.list, r)
	e.log.Debug("source published", "source", string(src.ID))
	e.h.Published(src, r.Media)
}

// mergeEncodings combines the announced encodings with the negotiated RIDs.
func mergeEncodings(src mesh.Source, rids []string) []mesh.Encoding {
	n := max(len(rids), 1)
	out := make([]mesh.Encoding, n)
	if announced := len(src.Encodings); announced >= n {
		copy(out, src.Encodings[announced-n:]) // if fewer are negotiated, these are the largest
	} else {
		copy(out, src.Encodings)
	}
	sides := layers.LongSides(src, n)
	for i := range out {
		out[i].RID = ""
		if i < len(rids) {
			out[i].RID = rids[i]
		}
		if out[i].Width == 0 && src.Kind == mesh.Video && max(src.Width, src.Height) > 0 {
			out[i].Width = src.Width * sides[i] / max(src.Width, src.Height)
			out[i].Height = src.Height * sides[i] / max(src.Width, src.Height)
		}
	}
	return out
}

// unpublish stops receiving a source. Packets that the client still sends are dropped.
func (e *Endpoint) unpublish(id mesh.SourceID) {
	p := e.publishing
	p.expected = slices.DeleteFunc(p.expected, func(o mesh.Source) bool { return o.ID == id })
	r := p.bySource[id]
	if r == nil {
		return
	}
	p.retired[r.Source.MID] = r.track
	e.removeReceiver(r)
}

// removeReceiver removes a receiver and closes it.
func (e *Endpoint) removeReceiver(r *publication) {
	p := e.publishing
	delete(p.byMID, r.Source.MID)
	delete(p.bySource, r.Source.ID)
	p.list = slices.DeleteFunc(p.list, func(o *publication) bool { return o == r })
	r.Close()
}

// sendingSources returns the sources of a kind that the client sends or is about to send, by MID. The answer depends on
// their parameters.
func (e *Endpoint) sendingSources(sections []description.Section, kind mesh.MediaKind) map[string]mesh.Source {
	p, out := e.publishing, map[string]mesh.Source{}
	var open []description.Section
	for _, s := range sections {
		if s.Kind() != kind || !s.Sends() {
			continue
		}
		if r := p.byMID[s.MID]; r != nil && !e.replaces(r, s) {
			out[s.MID] = r.Source
		} else if name, retired := p.retired[s.MID]; !s.Rejected && (!retired || name != s.Track) {
			open = append(open, s)
		}
	}
	for s, src := range pairs(open, p.expected) {
		if src.MIMEType == "" && kind == mesh.Audio { // clients announce no codec unless there are two
			src.MIMEType = s.Codec
		}
		out[s.MID] = src
	}
	return out
}
