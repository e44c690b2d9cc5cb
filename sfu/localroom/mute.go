package localroom

import "github.com/meridian-sfu/meridian/internal/mesh"

// This file mutes sources. Media of a muted source does not leave the publisher's node, even if the client keeps sending, whether the
// participant or the server API muted it.

// applyMute applies the mute states of a participant's record. It is called before the record is sent to the room, so that a source is
// silent before clients learn that it is muted.
func (r *Room) applyMute(p *mesh.Participant) {
	for i := range p.Sources {
		r.mutes.note(&p.Sources[i])
		if source := &p.Sources[i]; source.ForwardedFrom == "" || p.Node != r.rooms.cfg.Node { // else its own room has done so
			r.muteSource(p, source.ID, source.Muted)
		}
	}
	for i := range p.Backups {
		if of, ok := p.Source(p.Backups[i].Of); ok {
			r.muteSource(p, p.Backups[i].ID, of.Muted)
		}
	}
}

func (r *Room) muteSource(p *mesh.Participant, id mesh.SourceID, muted bool) {
	media := r.knownMedia(*p, id)
	switch {
	case media == nil:
	case p.Node == r.rooms.cfg.Node:
		media.SetMuted(muted)
	case muted: // the publisher's node stops sending; new subscribers must not get the packets kept from before
		media.Forget()
	}
}
