package localroom

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file handles sources with two codecs. The publisher announces a second codec (the backup) and sends it only on request:
//
//  1. A subscriber's client cannot decode the first codec (CodecRefused). Its participant record lists the source in BackupsWanted.
//  2. The publisher's node requests the backup from the publisher (sendSubscribedQualities) and lists it in the publisher's record (Backups).
//  3. The subscriber's node subscribes to the backup and forwards it under the ID of the first codec (seat.subscribe).
//
// The room and the clients see one source. A publisher may prefer to send a single codec. Then all subscribers get the backup as soon as one of
// them needs it (shouldRegress).

// backups is the state of a participant for second codecs.
type backups struct {
	received  map[mesh.SourceID]mesh.SourceID    // by source: the backup that this client receives instead
	refused   map[mesh.SourceID]bool             // sources whose backup this client cannot decode
	primary   map[mesh.SourceID]mesh.SourceID    // by backup of this client, announced or published: the source that it belongs to
	requested map[mesh.SourceID]bool             // this client's sources whose backup a subscriber needs
	demands   map[mesh.SourceID]rtpstream.Demand // latest demand for each of this client's sources and backups
}

func newBackups() backups {
	return backups{
		received: map[mesh.SourceID]mesh.SourceID{}, refused: map[mesh.SourceID]bool{}, primary: map[mesh.SourceID]mesh.SourceID{},
		requested: map[mesh.SourceID]bool{}, demands: map[mesh.SourceID]rtpstream.Demand{},
	}
}

// CodecRefused implements sfu.Handler.
func (s *Session) CodecRefused(id mesh.SourceID) {
	s.room.postWait(func() {
		if s.ended || !s.media[id] {
			return
		}
		source, _ := s.room.state.Source(id)
		needs := slices.Contains(s.record.BackupsWanted, id)
		switch second := s.backups.received[id] != ""; {
		case second && !needs: // the client receives the backup because all subscribers do
			s.backups.refused[id] = true
			s.room.reconcileCodec(s.seat, id)
			return
		case !second && source.Backup != "":
			if !needs {
				s.record.BackupsWanted = append(slices.Clone(s.record.BackupsWanted), id)
				s.publish()
			}
			return
		}
		if s.conn != nil {
			s.conn.SendSubscriptionResponse(id, signal.SubscriptionCodecUnsupported)
		}
	})
}

// regressionThreshold applies if the publisher leaves the choice to the server: in rooms with at least this many participants, only those
// subscribers get the backup that need it. The others gain more from the better codec than the publisher saves by sending one. LiveKit's server
// has the same default (codec_regression_threshold).
const regressionThreshold = 5

// shouldRegress reports, for a backup that begins, whether all subscribers get it. The result is kept until the source ends, so that the codec
// does not change with each participant who joins or leaves.
func (s *Session) shouldRegress(id mesh.SourceID) bool {
	source, ok := s.record.Source(id)
	if !ok || !s.backups.requested[id] {
		return false
	}
	return source.BackupPolicy == mesh.Regression || source.BackupPolicy == mesh.PreferRegression && s.room.state.Len() < regressionThreshold
}

// addBackup handles the announcement of a second codec for a source.
func (s *Session) addBackup(a *signal.AddTrack) (reason signal.RequestReason, why string) {
	source, ok := s.record.Source(a.SourceID)
	if !ok {
		return signal.RequestNotFound, "this participant does not publish the source"
	}
	a.Kind, a.Type = source.Kind, source.Type // some clients omit these for a second codec
	backup := a.Source(mesh.SourceID(mesh.NewID(signal.SourceIDPrefix(source.Kind, source.Type))))
	if backup.Backup = ""; backup.Width == 0 {
		backup.Width, backup.Height = source.Width, source.Height
	}
	if backup.MIMEType == "" || backup.MIMEType != source.Backup {
		return signal.RequestUnsupportedType, "the source was announced without this codec"
	}
	for _, of := range s.backups.primary {
		if of == source.ID {
			return signal.RequestQueued, "the codec was announced already"
		}
	}
	s.backups.primary[backup.ID] = source.ID
	s.announced.pending[a.ClientID] = backup
	s.endpoint.Expect(backup)
	if s.conn != nil {
		s.conn.SendTrackPublished(a.ClientID, *source)
	}
	return signal.RequestOK, ""
}

// unpublishBackup ends a backup. It reports false if the source is not a backup.
func (s *Session) unpublishBackup(id mesh.SourceID) bool {
	of, ok := s.backups.primary[id]
	if !ok {
		return false
	}
	delete(s.backups.primary, id)
	delete(s.backups.demands, id)
	s.record.Backups = slices.DeleteFunc(slices.Clone(s.record.Backups), func(b mesh.Backup) bool { return b.Of == of })
	s.publish()
	s.room.rooms.media.remove(id)
	return true
}

// reconcileBackups switches clients to the codecs they should receive, and requests the necessary backups from the publishers. changed are
// the records that were just applied or removed. That of a listener concerns only itself and the publishers.
func (r *Room) reconcileBackups(changed ...mesh.Participant) {
	if !r.secondCodecs {
		return
	}
	var backedUp []mesh.SourceID
	for p := range r.state.Publishers() {
		for i := range p.Backups {
			backedUp = append(backedUp, p.Backups[i].Of)
		}
		if s := r.sessions[p.ID]; s != nil && s.endpoint != nil {
			s.requestBackups()
		}
	}
	switchCodecs := func(s *seat) {
		if s == nil {
			return
		}
		for _, id := range backedUp {
			r.reconcileCodec(s, id)
		}
		for id := range s.backups.received { // the backup may have ended
			r.reconcileCodec(s, id)
		}
	}
	if onlyListeners(changed) {
		for i := range changed {
			switchCodecs(r.seats[changed[i].ID])
		}
		return
	}
	for _, s := range r.seats {
		switchCodecs(s)
	}
}

// requestBackups tells a publisher which of its second codecs are needed, if that has changed.
func (s *Session) requestBackups() {
	for i := range s.record.Sources {
		id := s.record.Sources[i].ID
		if wanted := s.room.state.BackupWanted(id); s.record.Sources[i].Backup != "" && wanted != s.backups.requested[id] {
			s.backups.requested[id] = wanted
			s.sendSubscribedQualities(id)
		}
	}
}

// reconcileCodec switches a client to another codec of a source if it should receive a different one now.
func (r *Room) reconcileCodec(s *seat, id mesh.SourceID) {
	if !s.media[id] {
		return
	}
	if publisher, source, ok := r.state.Publisher(id); ok {
		if codec := s.codecFor(publisher, source); codec.ID != s.receivedMedia(id) {
			s.subscribe(publisher, id, codec)
		}
	}
}

// codecFor returns the codec of a source that the client should receive: the backup if it needs that or all subscribers get it, else the first.
func (s *seat) codecFor(publisher mesh.Participant, source mesh.Source) mesh.Source {
	for i := range publisher.Backups {
		b := &publisher.Backups[i]
		if b.Of == source.ID && (slices.Contains(s.record.BackupsWanted, source.ID) || b.ForAll && !s.backups.refused[source.ID]) {
			return b.Source
		}
	}
	return source
}

// receivedMedia returns the ID of the media that the client receives for a source: the source's own or that of its backup.
func (s *seat) receivedMedia(id mesh.SourceID) mesh.SourceID {
	if backup := s.backups.received[id]; backup != "" {
		return backup
	}
	return id
}

// forgetBackup withdraws the request for a source's backup after the client's subscription ended.
func (s *seat) forgetBackup(id mesh.SourceID) {
	delete(s.backups.received, id)
	delete(s.backups.refused, id)
	if !slices.Contains(s.record.BackupsWanted, id) {
		return
	}
	s.room.post(func() { // posted, because the caller may be removing the participant
		if s.ended || s.media[id] || !slices.Contains(s.record.BackupsWanted, id) {
			return
		}
		s.record.BackupsWanted = slices.DeleteFunc(slices.Clone(s.record.BackupsWanted), func(o mesh.SourceID) bool { return o == id })
		s.publish()
	})
}

// DemandChanged implements sfu.Handler. It tells the publisher which encodings of each codec have subscribers anywhere in the mesh.
func (s *Session) DemandChanged(id mesh.SourceID, d rtpstream.Demand) {
	s.room.postWait(func() {
		if s.ended {
			return
		}
		s.backups.demands[id] = d
		if of, ok := s.backups.primary[id]; ok {
			id = of
		}
		s.sendSubscribedQualities(id)
	})
}

// Wanted returns the demand for a source or backup of this client, as last sent to it. It returns false if there is none: then the client
// should send everything.
func (s *Session) Wanted(id mesh.SourceID) (demand rtpstream.Demand, known bool) {
	s.room.call(func() { demand, known = s.backups.demands[id] })
	return demand, known
}

// sendSubscribedQualities tells the publisher which qualities of a source have subscribers: all of them until the demand is known.
func (s *Session) sendSubscribedQualities(id mesh.SourceID) {
	source, ok := s.record.Source(id)
	if !ok || s.conn == nil {
		return
	}
	if source.Kind == mesh.Audio {
		if source.Backup != "" {
			s.conn.SendSubscribedAudioCodecs(id, []signal.SubscribedAudioCodec{{Codec: source.MIMEType, Enabled: true}, {Codec: source.Backup, Enabled: s.backups.requested[id]}})
		}
		return
	}
	demand, known := s.backups.demands[id]
	if !known {
		demand = rtpstream.Everything(rtpstream.AllEncodings)
	}
	codecs := []signal.SubscribedCodec{{Codec: source.MIMEType, Enabled: qualities(source, demand)}}
	if source.Backup != "" {
		on := s.backups.requested[id]
		backup := signal.SubscribedCodec{Codec: source.Backup, Enabled: [3]bool{on, on, on}}
		for i := range s.record.Backups {
			b := &s.record.Backups[i]
			if d, known := s.backups.demands[b.ID]; known && b.Of == id {
				backup.Enabled = qualities(&b.Source, d)
			}
		}
		codecs = append(codecs, backup)
	}
	s.conn.SendSubscribedQuality(id, codecs)
}

func qualities(source *mesh.Source, d rtpstream.Demand) (enabled [3]bool) {
	if len(source.Encodings) <= 1 { // clients disagree on the quality of a single encoding
		on := d.Encodings != 0
		return [3]bool{on, on, on}
	}
	for i := range source.Encodings {
		if d.Encodings.Has(uint8(i)) {
			enabled[signal.QualityOf(source.Encodings, i)] = true
		}
	}
	return enabled
}
