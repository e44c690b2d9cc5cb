package description

import "github.com/pion/sdp/v3"

// Extensions remembers the header extensions that the node offers on one connection, by the kind of media.
type Extensions map[string][]sdp.Attribute

// Restore adds the remembered extensions to the m-lines of an offer that have none. Pion (v4.2) offers none on an inactive m-line, and afterwards
// only those that the client's answer had there. A reused m-line would have no transport-wide numbers, so its client would send no feedback.
func (x Extensions) Restore(offer *sdp.SessionDescription) {
	for _, m := range offer.MediaDescriptions {
		var has []sdp.Attribute
		for _, a := range m.Attributes {
			if a.Key == sdp.AttrKeyExtMap {
				has = append(has, a)
			}
		}
		if kind := m.MediaName.Media; len(has) > 0 {
			x[kind] = has
		} else {
			m.Attributes = append(m.Attributes, x[kind]...)
		}
	}
}
