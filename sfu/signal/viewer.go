package signal

import (
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps what an application says about its room and its people from those who only have a link to watch.

// watches reports whether a client is the viewer of a link.
func (r *JoinRequest) watches() bool {
	return r.Claims != nil && (&mesh.Participant{Kind: r.Claims.Kind, Attributes: r.Claims.Attributes}).Viewer()
}

// publicRecords returns records without metadata and attributes, and with the names of only those who are broadcast.
// These keep the attributes that say so, which makes a second pass change nothing.
func publicRecords(ps []mesh.Participant) []mesh.Participant {
	ps = slices.Clone(ps)
	for i := range ps {
		p := &ps[i]
		switch {
		case p.Viewer(): // Viewers are hidden, so this is the client's own.
		case p.Broadcast():
			p.Metadata, p.Attributes = "", maps.Clone(p.Attributes)
			maps.DeleteFunc(p.Attributes, func(key, _ string) bool {
				return key != mesh.RecordingAttribute && key != mesh.ConsentAttribute
			})
		default:
			p.Name, p.Metadata, p.Attributes = "", "", nil
		}
	}
	return ps
}

// publicJoin is publicRecords for a JoinResponse, which also loses the metadata of the room.
func publicJoin(r JoinResponse) JoinResponse {
	if r.Room.Metadata, r.Others = "", publicRecords(r.Others); r.Roster != nil {
		r.Roster = r.Roster.public()
	}
	return r
}
