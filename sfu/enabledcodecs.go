package sfu

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
)

// AdaptCodecs changes an announced source so that it names only codecs that the client may publish. It reports false if none is of its kind.
func (e *Endpoint) AdaptCodecs(src *mesh.Source) bool { return e.codecs.Adapt(src) }

// enabledCodecs returns the codecs that a new client may publish. The node's call to itself always uses Opus.
func (s *SFU) enabledCodecs(client *EndpointConfig) description.Enabled {
	switch {
	case client.ID == selfCallID:
		return nil
	case s.cfg.CodecsOf != nil:
		return s.cfg.CodecsOf(client.Project)
	}
	return s.cfg.Codecs
}
