package room

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The LiveKit DisconnectReason numbers that this package uses itself.
const (
	reasonDuplicateIdentity int32 = 2
	reasonStateMismatch     int32 = 6
)

// member is a participant and, if it is connected to this node, its subscriptions.
type member struct {
	record        mesh.Participant
	number        uint64 // counts the joins of the room
	local         bool
	auto          bool
	announced     bool                   // others have received its record
	served        bool                   // it had the permission to subscribe, so its subscriptions end when it loses that, even if it then looks like one that rings
	requests      map[mesh.SourceID]bool // explicit requests: true subscribes, false unsubscribes
	requestOrder  []mesh.SourceID        // keys of requests, oldest first
	subscriptions map[mesh.SourceID]bool // sources attached to it
	denied        map[mesh.SourceID]bool // requested sources for which it was sent a refusal

	postponed map[mesh.SourceID]uint64 // sources above the limit of subscriptions, with their place in the queue; nil before the first
}

// storeRequest stores an explicit request to subscribe or unsubscribe. When MaxSubscriptionRequests is reached, it replaces the oldest request for
// a source that does not exist, or reports false if there is none.
func (m *member) storeRequest(id mesh.SourceID, want bool, known func(mesh.SourceID) bool) bool {
	if _, again := m.requests[id]; again {
		m.requests[id] = want
		return true
	}
	if len(m.requestOrder) >= MaxSubscriptionRequests {
		i := slices.IndexFunc(m.requestOrder, func(o mesh.SourceID) bool { return !known(o) })
		if i < 0 {
			return false
		}
		delete(m.requests, m.requestOrder[i])
		m.requestOrder = slices.Delete(m.requestOrder, i, i+1)
	}
	m.requests[id] = want
	m.requestOrder = append(m.requestOrder, id)
	return true
}

// wants reports whether the member requested a source or subscribes to it automatically.
func (m *member) wants(id mesh.SourceID) bool {
	if want, explicit := m.requests[id]; explicit {
		return want
	}
	return m.auto
}

// isVisible reports whether others may see the participant: it must be active or publish, and not be hidden. Once visible, it stays so until it
// leaves or becomes hidden, so that clients do not remove and add it repeatedly.
func (m *member) isVisible() bool {
	p := &m.record
	return !p.Permission.Hidden && (m.announced || p.State == mesh.StateActive || p.Publisher || len(p.Sources) > 0)
}

// allows reports whether the member, as a publisher, lets an identity subscribe to a source.
func (m *member) allows(identity mesh.Identity, source mesh.SourceID) bool {
	acl := m.record.Subscribers
	if acl == nil {
		return true
	}
	sources, named := acl.Identities[identity]
	return named && (len(sources) == 0 || slices.Contains(sources, source))
}

// departed returns the record that informs others that a participant left.
func departed(p mesh.Participant, reason int32) *mesh.Participant {
	p.State = mesh.StateDisconnected
	p.DisconnectReason = reason
	p.Sources = nil
	return &p
}
