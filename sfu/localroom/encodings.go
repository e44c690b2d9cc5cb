package localroom

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
)

var _ sfu.EncodingsHandler = (*Session)(nil)

// EncodingsMeasured implements sfu.EncodingsHandler: the record gets the order and the sizes that the publisher really sends.
func (s *Session) EncodingsMeasured(id mesh.SourceID, measured []mesh.Encoding) {
	s.room.postWait(func() {
		source, ok := s.record.Source(id)
		if !ok || s.ended || len(source.Encodings) != len(measured) {
			return
		}
		source.Encodings = slices.Clone(source.Encodings)
		for i, m := range measured {
			e := &source.Encodings[i]
			if e.RID = m.RID; m.Width > 0 {
				e.Width, e.Height = m.Width, m.Height
			}
		}
		if best := measured[len(measured)-1]; best.Width > 0 {
			source.Width, source.Height = best.Width, best.Height
		}
		if s.observer != nil {
			s.observer.Received(*source, s.room.rooms.media.find(id))
		}
		s.publish()
	})
}
