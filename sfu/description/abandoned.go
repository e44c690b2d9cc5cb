package description

import (
	"slices"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// keptInactive is the number of inactive m-lines of each kind that are not rejected. Without any, some browsers renumber their header
// extensions, which Pion cannot follow (see stopTransceivers in livekit-client).
const keptInactive = 2

// RejectAbandoned rejects, in an answer, m-lines that the offer has made inactive. livekit-client adds a transceiver for each publication and
// never reuses one, so its offers would outgrow MaxBytes. A rejection stops the transceiver, and the browser recycles its m-line
// (RFC 8829 §5.2.2). The tagged m-line of the bundle stays, because it has the transport (RFC 8843 §7.3.3).
func RejectAbandoned(answer *sdp.SessionDescription, offer []Section) {
	var inactive [mesh.Video + 1]int
	rejected := map[string]bool{}
	for _, s := range offer {
		if s.Kind() != 0 && s.Direction == "inactive" && !s.Rejected && !s.tagged {
			inactive[s.Kind()]++
			rejected[s.MID] = inactive[s.Kind()] > keptInactive
		}
	}
	for _, m := range answer.MediaDescriptions {
		if mid, _ := m.Attribute("mid"); rejected[mid] {
			m.MediaName.Port = sdp.RangedPort{}
		}
	}
	for i, a := range answer.Attributes {
		if mids, ok := strings.CutPrefix(a.Value, "BUNDLE "); ok && a.Key == "group" {
			kept := slices.DeleteFunc(strings.Fields(mids), func(mid string) bool { return rejected[mid] })
			answer.Attributes[i].Value = "BUNDLE " + strings.Join(kept, " ")
		}
	}
}
