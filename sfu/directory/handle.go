package directory

import (
	"cmp"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// Handle is this node's access to a room while the room has participants on this node. It is safe for concurrent use and never blocks. After Close, or
// after the room has ended, its methods have no effect.
type Handle struct {
	room   *room
	closed sync.Once
}

// CheckRecord returns why a request must not make a record of this node's participant what p is. It leaves space for
// what the node adds by itself.
func (d *Directory) CheckRecord(p mesh.Participant) error {
	p.Node = d.self // It may still name the node that the participant comes from.
	return cmp.Or(mesh.CheckAttributes(p.Attributes), wire.CheckOwn(p, d.self, wire.MaxRecordBytes-wire.RecordHeadroom))
}

// Put sets the record of a participant on this node. Node must be this node and Version must grow. It returns an error
// if the other nodes would refuse the record. They then keep the former one, so the participant has to be removed.
func (h *Handle) Put(p mesh.Participant) error {
	r := h.room
	if err := wire.CheckOwn(p, r.d.self, wire.MaxRecordBytes); err != nil {
		r.d.metrics.dropped.WithLabelValues(dropInvalid).Inc()
		return err
	}
	if p.State == mesh.StateDisconnected {
		h.Remove(p.ID, p.DisconnectReason)
		return nil
	}
	p = p.Clone() // encoded later, in another goroutine
	r.mu.Lock()
	if _, known := r.roster.Own[p.ID]; !r.ended && (known || len(r.roster.Own) < r.d.cfg.MaxParticipants) {
		r.roster.Put(p)
		delete(r.usage.joining, p.Identity)
	}
	r.mu.Unlock()
	r.wakeUp()
	return nil
}

// Remove removes a participant of this node. reason is the number of a LiveKit DisconnectReason.
func (h *Handle) Remove(id mesh.ParticipantID, reason int32) {
	h.room.mu.Lock()
	h.room.roster.Remove(id, reason)
	h.room.mu.Unlock()
	h.room.wakeUp()
}

// Data sends a message from a participant on this node to all other nodes with one of its destinations, and returns these nodes. Messages of one caller
// arrive in order; those that are not Reliable may be lost.
func (h *Handle) Data(m mesh.DataMessage) []mesh.NodeID { return h.room.messages.send(m) }

// Snapshot returns the record of the room and the participants on other nodes, earliest join first.
func (h *Handle) Snapshot() (mesh.Room, []mesh.Participant) {
	r := h.room
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.meta, r.roster.Except(r.d.self)
}

// Close releases the room after the last participant on this node has left. The node keeps receiving updates for Config.Linger. When it detaches, the
// Handler gets no events for the remaining participants; a later Open starts with a new Snapshot. Close is idempotent.
func (h *Handle) Close() {
	h.closed.Do(func() {
		r := h.room
		r.mu.Lock()
		r.usage.handles--
		if r.usage.handles == 0 {
			r.usage.lastClose = time.Now()
			for id := range r.roster.Own {
				r.roster.Remove(id, 0)
			}
		}
		r.mu.Unlock()
		r.wakeUp()
	})
}
