package room

import (
	"iter"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Meta returns the record of the room.
func (r *Room) Meta() mesh.Room { return r.meta }

// Visible returns the other participants that a participant can see, in order of joining.
func (r *Room) Visible(subscriber mesh.ParticipantID) []mesh.Participant {
	var out []mesh.Participant
	for _, m := range r.shown {
		if m.record.ID != subscriber && !m.record.Permission.Hidden { // the others may not have been told yet that it is hidden
			out = append(out, m.record)
		}
	}
	return out
}

// Participant returns the record of a participant.
func (r *Room) Participant(id mesh.ParticipantID) (mesh.Participant, bool) {
	if m := r.byID[id]; m != nil {
		return m.record, true
	}
	return mesh.Participant{}, false
}

// ByIdentity returns the record of the participant with an identity.
func (r *Room) ByIdentity(identity mesh.Identity) (mesh.Participant, bool) {
	if m := r.byIdentity[identity]; m != nil {
		return m.record, true
	}
	return mesh.Participant{}, false
}

// IsLocal reports whether the participant is connected to this node.
func (r *Room) IsLocal(id mesh.ParticipantID) bool {
	m := r.byID[id]
	return m != nil && m.local
}

// All iterates over all participants in order of joining. The room must not be changed meanwhile.
func (r *Room) All() iter.Seq[mesh.Participant] { return r.members.records() }

// Publishers is All for the participants that have sources.
func (r *Room) Publishers() iter.Seq[mesh.Participant] { return r.withSources.records() }

// DataPublishers is All for the participants that have data tracks.
func (r *Room) DataPublishers() iter.Seq[mesh.Participant] { return r.withDataTracks.records() }

// Recorders is All for the participants with the permission Recorder.
func (r *Room) Recorders() iter.Seq[mesh.Participant] { return r.recorders.records() }

// Counts are the numbers of a room that clients get. Hidden participants are in neither.
type Counts struct {
	Participants int // without agents and recorders
	Publishers   int // have published at least once
}

// Counts returns the present numbers.
func (r *Room) Counts() Counts { return Counts{r.participants, r.publishing} }

// BackupWanted reports whether a participant needs the second codec of a source.
func (r *Room) BackupWanted(id mesh.SourceID) bool { return r.backupsWanted[id] > 0 }

// DataNodes iterates over the other nodes with subscribers of a data track.
func (r *Room) DataNodes(id mesh.DataTrackID) iter.Seq[mesh.NodeID] {
	return maps.Keys(r.dataWanted[id])
}

// Len returns the number of participants, including hidden ones.
func (r *Room) Len() int { return len(r.members) }

// RemoteNodes returns the other nodes with participants in the room, sorted.
func (r *Room) RemoteNodes() []mesh.NodeID { return slices.Sorted(maps.Keys(r.remoteNodes)) }

// Publisher returns a source and the participant that publishes it.
func (r *Room) Publisher(id mesh.SourceID) (mesh.Participant, mesh.Source, bool) {
	s, ok := r.Source(id)
	if !ok {
		return mesh.Participant{}, mesh.Source{}, false
	}
	return r.publishers[id].record, s, true
}

// Source returns a published source.
func (r *Room) Source(id mesh.SourceID) (mesh.Source, bool) {
	m := r.publishers[id]
	if m == nil {
		return mesh.Source{}, false
	}
	s, _ := m.record.Source(id)
	return *s, true
}

// Wanted returns the sources of other nodes that have subscribers on this node, each with its node.
func (r *Room) Wanted() map[mesh.SourceID]mesh.NodeID {
	wanted := make(map[mesh.SourceID]mesh.NodeID)
	for _, m := range r.locals {
		for id := range m.subscriptions {
			if pub := r.publishers[id]; pub != nil && !pub.local {
				wanted[id] = pub.record.Node
			}
		}
	}
	return wanted
}

// Subscribers returns the local participants that receive a source, in order of joining.
func (r *Room) Subscribers(id mesh.SourceID) []mesh.ParticipantID {
	var ids []mesh.ParticipantID
	for _, m := range r.locals {
		if m.subscriptions[id] {
			ids = append(ids, m.record.ID)
		}
	}
	return ids
}

// Subscriptions returns the sources that a local participant receives, sorted.
func (r *Room) Subscriptions(id mesh.ParticipantID) []mesh.SourceID {
	if m := r.byID[id]; m != nil {
		return r.sortedSubscriptions(m)
	}
	return nil
}

func (r *Room) localIDs() []mesh.ParticipantID { return r.others(nil) }
