package localroom

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// This file handles the events of the directory. It posts them to the room, because the directory must not block.

var _ directory.Handler = (*Registry)(nil)

func (g *Registry) toRoom(name mesh.RoomName, f func(*Room)) {
	if r := g.Find(name); r != nil {
		r.post(func() { f(r) })
	}
}

// RoomChanged implements directory.Handler.
func (g *Registry) RoomChanged(meta mesh.Room) {
	g.toRoom(meta.Name, func(r *Room) {
		r.apply(r.state.SetMeta(meta))
		r.keepLinks()
	})
}

// Participants implements directory.Handler.
func (g *Registry) Participants(room mesh.RoomName, changed []mesh.Participant) {
	g.toRoom(room, func(r *Room) { r.updateRemote(changed) })
}

// Data implements directory.Handler.
func (g *Registry) Data(room mesh.RoomName, m mesh.DataMessage) {
	g.toRoom(room, func(r *Room) { r.deliverFrom(m) })
}

// Ended implements directory.Handler.
func (g *Registry) Ended(room mesh.RoomName, reason int32) {
	g.toRoom(room, func(r *Room) { r.endForAll(reason) })
}

// Command implements directory.Handler: it executes a command of the room's owner for a participant on this node.
func (g *Registry) Command(room mesh.RoomName, id mesh.ParticipantID, c directory.Command) {
	g.toRoom(room, func(r *Room) {
		if s := r.seats[id]; s != nil {
			s.command(c)
		}
	})
}
