package description

import (
	"slices"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// removeRepeatedRIDs removes repeated RIDs from an m-line (RFC 8851 §4 allows each once). Firefox on Windows repeats one,
// which Pion takes for another encoding. It reports whether it changed anything.
func removeRepeatedRIDs(m *sdp.MediaDescription) (changed bool) {
	seen := map[string]bool{}
	before := len(m.Attributes)
	m.Attributes = slices.DeleteFunc(m.Attributes, func(a sdp.Attribute) bool {
		id, _, _ := strings.Cut(a.Value, " ")
		again := a.Key == "rid" && seen[id]
		seen[id] = seen[id] || a.Key == "rid"
		return again
	})
	changed = len(m.Attributes) != before
	for i, a := range m.Attributes {
		if a.Key != "simulcast" {
			continue
		}
		if once := removeRepeatedNames(a.Value); once != a.Value {
			m.Attributes[i].Value, changed = once, true
		}
	}
	return changed
}

// removeRepeatedNames removes repeated names from each list of a simulcast attribute, such as "send q;q;h recv f" (RFC 8853
// §5.1).
func removeRepeatedNames(simulcast string) string {
	fields := strings.Split(simulcast, " ")
	for i, f := range fields {
		var list []string
		for name := range strings.SplitSeq(f, ";") {
			if !slices.Contains(list, name) {
				list = append(list, name)
			}
		}
		fields[i] = strings.Join(list, ";")
	}
	return strings.Join(fields, " ")
}

// sortRIDs sorts RIDs from the lowest to the highest quality, if all stand for one in LiveKit's protocol. Otherwise they keep their
// order. The ranks of encodings come from their sizes, later.
func sortRIDs(rids []string) []string {
	rank := map[string]int{"q": 0, "h": 1, "f": 2, "2": 0, "1": 1, "0": 2}
	known := !slices.ContainsFunc(rids, func(r string) bool { _, ok := rank[r]; return !ok })
	if known {
		slices.SortFunc(rids, func(a, b string) int { return rank[a] - rank[b] })
	}
	if len(rids) > rtpstream.MaxEncodings {
		rids = rids[:rtpstream.MaxEncodings]
	}
	return rids
}
