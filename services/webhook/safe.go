package webhook

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Safe reports whether an event that was added would outlive this node: for every receiver it waits no longer, or another node has it too.
func (w *Webhooks) Safe(room mesh.RoomName, id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.receivers[room.Project()] {
		if q := r.rooms[room]; q != nil && slices.ContainsFunc(q.events, func(e *event) bool { return e.id == id && e.home == w.self && e.keeper == "" }) {
			return false
		}
	}
	return true
}
