package sfu

import (
	"cmp"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// EncodingsHandler is a Handler that keeps the order and sizes of simulcast encodings that a client has not announced.
type EncodingsHandler interface {
	// EncodingsMeasured passes the RIDs of a source from the lowest to the highest encoding, with their sizes where these are known.
	EncodingsMeasured(id mesh.SourceID, encodings []mesh.Encoding)
}

// rankEncodings returns the negotiated encodings of a source from the lowest to the highest. If the client has not said which RID
// has which size, the order is a guess and has to be measured.
func rankEncodings(src mesh.Source, rids []string, signalled bool) (encodings []mesh.Encoding, known bool) {
	var named []mesh.Encoding
	for _, e := range src.Encodings {
		if slices.Contains(rids, e.RID) && !slices.ContainsFunc(named, func(o mesh.Encoding) bool { return o.RID == e.RID }) {
			named = append(named, e)
		}
	}
	if len(rids) > 1 && len(named) == len(rids) {
		src.Encodings, rids = named, ridsOf(named)
		known = true
	}
	encodings = mergeEncodings(src, rids)
	if len(src.Encodings) >= len(rids) && !slices.ContainsFunc(src.Encodings, func(e mesh.Encoding) bool { return e.Width == 0 }) {
		pixels := func(e mesh.Encoding) uint64 { return uint64(e.Width) * uint64(e.Height) }
		slices.SortStableFunc(encodings, func(a, b mesh.Encoding) int { return cmp.Compare(pixels(a), pixels(b)) })
	}
	// In LiveKit's protocol the usual RIDs stand for the qualities under which a client announces its sizes.
	return encodings, known || len(rids) < 2 || signalled && mesh.NamesQualities(encodings)
}

// ridsOf returns nil for a single encoding without a RID.
func ridsOf(encodings []mesh.Encoding) (rids []string) {
	for _, e := range encodings {
		if e.RID != "" {
			rids = append(rids, e.RID)
		}
	}
	return rids
}

// reportEncodings tells the handler what has been measured of a source.
func (e *Endpoint) reportEncodings(r *publication) {
	h, wanted := e.h.(EncodingsHandler)
	if now := r.Measured(); wanted && !slices.Equal(now, r.measured) {
		r.measured = now
		h.EncodingsMeasured(r.Source.ID, now)
	}
}
