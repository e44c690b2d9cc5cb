package directory

import (
	"net/http"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file refuses a write for which the room's project has no space in the ownership table, before it takes
// effect. Of concurrent writes that each seem to fit, the table refuses some. Those are undone, repeated, and then
// refused here.

// SpaceChecker is an optional extension of Owners: a table that limits what a project stores.
type SpaceChecker interface {
	// CheckSpace returns the reason why the table would not take these settings, as far as this node knows. It must not
	// block.
	CheckSpace(room mesh.RoomName, settings string) error
}

// noSpace returns the error of a write that was refused for a reason of the table. It has changed nothing.
func noSpace(reason string) error {
	return &project.Refusal{
		Status: http.StatusTooManyRequests, Code: "limit", Text: reason, Hint: "delete rooms, or shorten their metadata",
	}
}

// checkSpace returns the reason why the table would not take the settings of a record, or nil.
func (d *Directory) checkSpace(m mesh.Room, visited bool) error {
	if table, ok := d.deps.Owners.(SpaceChecker); ok {
		return table.CheckSpace(m.Name, encodeSettings(m, visited))
	}
	return nil
}

func (r *room) checkSpace(m mesh.Room) error {
	return r.d.checkSpace(m, !r.sequencer.occupiedAt.IsZero())
}

// performWrite is perform for a request that changes the settings.
func (r *room) performWrite(req *pb.Request) answer {
	next := r.meta
	if set := req.GetSetMetadata(); set != nil {
		next.Metadata = set.GetMetadata()
		next.Version++
	} else {
		next = r.configured(wire.DecodeRoom(req.GetCreate()))
	}
	if r.currentRole() != RoleEdge && !r.over() {
		if err := r.checkSpace(next); err != nil {
			return answer{status: pb.Status_STATUS_FULL, outcome: Outcome{Text: err.Error()}}
		}
	}
	return r.perform(req)
}

// undoUnsaved takes the record back to the settings in the table if that has no space for it, and has the writes to it
// repeated. It returns false if writes have to wait for a call to the table, which may yet save the record.
func (r *room) undoUnsaved() bool {
	switch {
	case r.currentRole() == RoleEdge, r.over(), r.sequencer.behind: // This node does not write.
		return true
	case r.claim.known && r.saved.kept == settingsOf(r.meta), r.checkSpace(r.meta) == nil:
		return true
	case r.saved.saving, r.claim.calling:
		return false
	}
	r.repeatWrites()
	kept := r.saved.kept
	if r.meta.Regions != "" { // The table has no content of a pinned room.
		kept.Metadata, kept.AskedMetadata = r.meta.Metadata, r.meta.AskedMetadata
	}
	if meta := withSettings(r.meta, kept); r.claim.known && meta != r.meta {
		meta.Version++
		r.setMeta(meta)
	}
	return true
}

// claimedSettings returns the settings for the room's claim. People may join a room for whose metadata there is no
// space: that lasts only as long as they are in it.
func (r *room) claimedSettings() string {
	r.mu.Lock()
	visited, creating := r.roster.PeopleHere(), r.usage.creating > 0
	r.mu.Unlock()
	m := r.meta
	if !creating && len(m.Metadata)+len(m.Agents) > 0 && r.d.checkSpace(m, visited) != nil {
		m.Metadata, m.AskedMetadata, m.Agents = "", 0, ""
	}
	return encodeSettings(m, visited)
}
