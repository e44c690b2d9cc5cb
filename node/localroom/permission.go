package localroom

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/directory"
)

// applyChange applies a change of the participant's record that was requested through the server API.
func (s *Session) applyChange(c directory.Change) {
	s.changeProfile(c)
	if c.Permission != nil {
		s.setPermission(*c.Permission)
	}
	s.room.publish(s)
	s.updateData()
	if s.conn != nil {
		s.refreshToken()
	}
}

// setPermission changes the participant's permissions, for this connection and for the next. Sources that it may no longer publish end, and
// the client is informed. The subscriptions are updated when the record is published.
func (s *Session) setPermission(p mesh.Permission) {
	s.record.Permission = p
	s.req.Claims = s.req.Claims.Clone()
	s.req.Claims.Permit(p)
	s.room.whenReady(s.record.ID, func(s *Session) { s.endpoint.SetPermission(p.CanPublish, p.CanSubscribe) })

	forbidden := func(source mesh.Source) bool {
		if p.MayPublish(source.Type) {
			return false
		}
		s.endpoint.Unpublish(source.ID)
		s.room.rooms.media.remove(source.ID)
		if _, backup := s.backups.primary[source.ID]; backup {
			delete(s.backups.primary, source.ID)
			delete(s.backups.demands, source.ID)
		} else if s.conn != nil {
			s.conn.SendTrackUnpublished(source.ID)
		}
		return true
	}
	for clientID, source := range s.announced.pending {
		if forbidden(source) {
			delete(s.announced.pending, clientID)
		}
	}
	s.record.Backups = slices.DeleteFunc(slices.Clone(s.record.Backups), func(b mesh.Backup) bool { return forbidden(b.Source) })
	s.record.Sources = slices.DeleteFunc(slices.Clone(s.record.Sources), forbidden)
	for _, a := range slices.Clone(s.announced.deferred) {
		if !s.published(a.ClientID) { // the earlier source with this ID has just ended
			s.addDeferred(a.ClientID)
		}
	}
}
