package localroom

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// seat is a participant of any kind on this node: it is the only way into a room and out of it. The room's goroutine owns it, and calls its
// methods.
type seat struct {
	room *Room
	req  signal.JoinRequest
	log  *slog.Logger

	// These four fields are set before the participant enters.
	who     participant.Participant
	watches mesh.Identity      // the only publisher that it receives; empty: all
	records mesh.ConsentPolicy // policy of this node's recorder; empty for others
	fixed   string             // why the server API may only mute and remove it; empty: no restriction

	record  mesh.Participant
	media   map[mesh.SourceID]bool // sources that it is subscribed to
	backups backups
	profile profile
	consent consent
	place   place
	shownIn map[mesh.RoomName]*forwarded

	dataPace      *ratelimit.Limiter // of the data messages that it sends; for any goroutine
	unwaitedBytes int                // reliable data sent since it last waited for slow readers

	timeline timeline
	visit    visit          // guarded by Registry.tallies
	counted  bool           // whether the visit has begun
	traffic  trafficCounter // nil unless its media is metered

	ended       bool
	leaveReason signal.LeaveReason // set with ended
}

func newSeat(r *Room, req signal.JoinRequest, who participant.Participant) *seat {
	s := &seat{
		room: r, req: req, who: who, media: map[mesh.SourceID]bool{}, backups: newBackups(),
		dataPace: ratelimit.New(ratelimit.PerSecond(r.rooms.cfg.DataRate, dataPaceBurst)),
		record: mesh.Participant{
			ID: mesh.ParticipantID(mesh.NewID("PA_")), Identity: req.Identity, Kind: cmp.Or(req.Claims.Kind, "standard"), State: mesh.StateActive,
			Name: req.Claims.Name, Metadata: req.Metadata, Attributes: map[string]string{}, Permission: req.Permission,
			JoinedAt: time.Now(), Version: 1, Node: r.rooms.cfg.Node, Region: r.rooms.cfg.Region,
			ClientProtocol: req.Client.ClientProtocol, Capabilities: req.Client.Capabilities, Token: req.Claims.Date(),
		},
	}
	s.setRecord(s.record)
	maps.Copy(s.record.Attributes, req.Attributes)
	s.record.Attributes[regionAttribute] = s.regionAttribute()
	s.markGuest()
	s.markAnswerOfToken()
	return s
}

// setRecord says whose seat it is. The log names the session and never the person, because no erasure reaches it.
func (s *seat) setRecord(record mesh.Participant) {
	s.record, s.log = record, s.room.log.With("participant", record.ID)
}

// enter adds the participant to the room. welcome, if not nil, is called with its record before it gets any other event.
func (s *seat) enter(welcome func(mesh.Participant)) {
	r := s.room
	s.removeNamesake()
	s.noteRecording()
	record, join := s.record.Clone(), r.state.Attach
	if s.arriving() {
		join = r.state.TakeOver
	}
	r.seats[record.ID], r.dataIndex = s, nil
	s.count()
	effects := join(record, room.Options{AutoSubscribe: s.req.AutoSubscribe})
	if !s.arriving() { // before the welcome, so that the server API finds a client as soon as that has joined
		s.put(record)
	}
	if welcome != nil {
		welcome(record)
	}
	r.apply(effects)
	r.reconcileRecording(record)
	if r.handle.Ended() { // since the participant was admitted
		s.leave(signal.LeaveRoomClosed)
	}
	s.noteRecord()
}

// removeNamesake removes the participant of this node that has the same identity.
func (s *seat) removeNamesake() {
	if old, ok := s.room.state.ByIdentity(s.record.Identity); ok && s.room.seats[old.ID] != nil {
		s.room.seats[old.ID].leave(signal.LeaveDuplicateIdentity)
	}
}

// arriving reports whether the participant comes from another node, which its record still names.
func (s *seat) arriving() bool { return s.record.Node != s.room.rooms.cfg.Node }

// publish applies the changed record, and sends it to the other nodes.
func (s *seat) publish() {
	if s.ended || s.arriving() {
		return // settle publishes all changes
	}
	r := s.room
	s.record.Version++
	s.count()
	s.noteRecording()
	r.dataIndex = nil
	record := s.record.Clone()
	r.applyMute(&record)
	r.apply(r.state.Upsert(record))
	s.put(record)
	for _, f := range s.shownIn {
		f.show(record)
	}
	r.secondCodecs = r.secondCodecs || len(record.Backups)+len(record.BackupsWanted) > 0
	r.reconcileBackups(record)
	r.reconcileRecording(record)
	s.noteRecord()
}

// addSource publishes a source, or replaces one that was published on the participant's former node.
func (s *seat) addSource(source mesh.Source, media *rtpstream.Source) {
	s.room.rooms.media.add(source.ID, s.room.name, media)
	if known, ok := s.record.Source(source.ID); ok {
		*known = source
	} else {
		s.record.Sources = append(s.record.Sources, source)
	}
	s.record.Publisher = true
	s.publish()
}

// removeSource ends a source, if the participant publishes it.
func (s *seat) removeSource(id mesh.SourceID) {
	if _, ok := s.record.Source(id); ok {
		s.record.Sources = slices.DeleteFunc(slices.Clone(s.record.Sources), func(o mesh.Source) bool { return o.ID == id })
		s.publish()
		s.room.rooms.media.remove(id)
	}
}

// setMuted mutes or unmutes a source. A forwarded one follows its own room.
func (s *seat) setMuted(id mesh.SourceID, muted bool) {
	if source, ok := s.record.Source(id); ok && source.Muted != muted && source.ForwardedFrom == "" {
		source.Muted = muted
		s.publish()
	}
}

// attach begins a subscription that package room has decided on.
func (s *seat) attach(publisher mesh.Participant, source mesh.Source) {
	if s.media[source.ID] || s.watches != "" && s.watches != publisher.Identity {
		return
	}
	if from := s.room.sessions[publisher.ID]; from != nil && !from.arriving() && from.awaits(source.ID) {
		return // followSources attaches it
	}
	if !s.subscribe(publisher, source.ID, s.codecFor(publisher, source)) {
		s.room.log.Warn("source without media", "source", source.ID, "participant", publisher.ID)
	} else if s.room.sessions[s.record.ID] == nil { // Without a client it has nothing to negotiate.
		s.room.apply(s.room.state.Receives(s.record.ID, source.ID))
	}
}

// subscribe passes a source to the participant in the given codec, in place of any earlier media of it. It reports whether the source has media.
func (s *seat) subscribe(publisher mesh.Participant, id mesh.SourceID, codec mesh.Source) bool {
	media := s.room.media(publisher, codec)
	if media == nil {
		return false
	}
	if s.media[id] {
		s.room.releaseMedia(s.receivedMedia(id))
	}
	s.media[id] = true
	if s.backups.received[id] = codec.ID; codec.ID == id {
		delete(s.backups.received, id)
	}
	codec.ID = id // participants know every codec of a source by the source's ID
	s.who.Subscribed(publisher.ID, codec, media)
	return true
}

// detach ends a subscription.
func (s *seat) detach(id mesh.SourceID) {
	if !s.media[id] {
		return
	}
	delete(s.media, id)
	s.who.Unsubscribed(id)
	s.room.releaseMedia(s.receivedMedia(id))
	s.forgetBackup(id)
}

// command executes a command of the room's owner.
func (s *seat) command(c directory.Command) {
	switch c := c.(type) {
	case directory.Moved:
		if client := s.room.sessions[s.record.ID]; client != nil {
			s.room.handOver(client)
		}
	case directory.Evict:
		s.leave(signal.LeaveReason(c.Reason))
	case directory.Mute:
		if !c.Muted && !s.room.rooms.cfg.RemoteUnmute {
			s.log.Warn("not unmuted: rooms.remote_unmute is off", "source", string(c.Source))
			return
		}
		if source, ok := s.record.Source(c.Source); ok && c.Muted && !source.Muted {
			s.noteNow(session.MutedByServer, sourceNames[source.Type])
		}
		s.who.Muted(c.Source, c.Muted)
		s.setMuted(c.Source, c.Muted)
	case directory.Change:
		if s.fixed == "" {
			s.change(c)
		}
	case directory.Subscribe:
		s.room.apply(s.room.state.Subscribe(s.record.ID, c.Sources, c.Want))
	}
}

// change applies a change of the server API, for this visit and for the next. Sources that the participant may no longer publish end.
func (s *seat) change(c directory.Change) {
	if err := s.changeProfile(c); err != nil { // An owner of release 0.4 has not asked. A permission still changes.
		s.log.Warn("profile not changed", "err", err)
	}
	var ended []mesh.SourceID
	if c.Permission != nil {
		p := s.record.Permission.Updated(*c.Permission)
		s.req.Claims = s.req.Claims.Clone()
		s.req.Claims.Permit(p)
		ended = s.permit(p, false)
	}
	s.announceChange(ended)
}

// permit sets the permission in the record, and takes out the sources that it forbids: with silenced, also sound of any type. It returns their IDs.
func (s *seat) permit(p mesh.Permission, silenced bool) (ended []mesh.SourceID) {
	s.record.Permission = p
	forbidden := func(source mesh.Source) bool {
		ends := !p.MayPublish(source.Type) || silenced && source.Kind == mesh.Audio
		if ends {
			ended = append(ended, source.ID)
		}
		return ends
	}
	s.record.Backups = slices.DeleteFunc(slices.Clone(s.record.Backups), func(b mesh.Backup) bool { return forbidden(b.Source) })
	s.record.Sources = slices.DeleteFunc(slices.Clone(s.record.Sources), forbidden)
	return ended
}

// announceChange tells the participant and the room of a changed record, and ends the media of the sources that it has lost.
func (s *seat) announceChange(ended []mesh.SourceID) {
	s.who.Changed(&s.record, ended)
	for _, id := range ended {
		s.room.rooms.media.remove(id)
	}
	s.publish()
}

// leave removes the participant from the room, and ends its media.
func (s *seat) leave(reason signal.LeaveReason) {
	r, id := s.room, s.record.ID
	if r.seats[id] != s {
		return
	}
	s.end(reason)
	if s.arriving() { // the participant stays on its former node, and changes of its record were ignored meanwhile
		r.apply(r.state.HandOver(id))
		r.handle.Remove(id, int32(reason))
		_, others := r.handle.Snapshot()
		r.updateRemote(slices.DeleteFunc(others, func(p mesh.Participant) bool { return p.ID != id }))
	} else {
		r.apply(r.state.Remove(id, int32(reason)))
		r.handle.Remove(id, int32(reason))
	}
	for _, source := range s.ownSources() {
		r.rooms.media.remove(source)
	}
	s.vacate()
}

// end ends the participant's subscriptions and its appearances in other rooms, and tells it that it has left. vacate has to follow.
func (s *seat) end(reason signal.LeaveReason) {
	if client := s.room.sessions[s.record.ID]; client != nil { // while it still has its subscriptions
		client.endTimeline(reason)
		s.room.rooms.departures.end(sessionName{s.room.name, s.record.Identity, s.record.ID}, reason, time.Now())
		s.place.returns = s.place.returns || client.askedToMove
	}
	s.closeTimeline(time.Now(), reason, false)
	s.ended, s.leaveReason = true, reason
	if s.counted {
		s.room.rooms.tallies.end(s.room.name.Project(), &s.visit)
	}
	delete(s.room.seats, s.record.ID)
	delete(s.room.inProcess, s.record.ID)
	for id := range s.media {
		s.detach(id)
	}
	s.who.Left(int32(reason))
	if s.traffic != nil { // after Left, which stops the media
		s.room.rooms.tallies.removeEndpoint(s.room.name.Project(), s.traffic)
		s.traffic = nil
	}
	for _, f := range s.shownIn {
		f.seat.room.post(func() { f.seat.leave(signal.LeaveClientInitiated) })
	}
}

// vacate adapts the room to the participant's absence, and releases it.
func (s *seat) vacate() {
	r := s.room
	r.dataIndex = nil
	r.reconcileData()
	r.reconcileBackups(s.record)
	r.reconcileRecording(s.record)
	r.keepLinks()
	s.release()
}

// release gives back the place in the project's quota, and the room.
func (s *seat) release() {
	s.place.free()
	s.room.rooms.release(s.room)
}

// expelled reports whether the participant has lost its right to be in the room.
func (s *seat) expelled() (signal.LeaveReason, bool) {
	if expels := s.room.rooms.deps.Expels; expels != nil && s.fixed == "" {
		return expels(&s.req)
	}
	return 0, false
}

// ownSources returns the sources and backups whose media ends with the participant.
func (s *seat) ownSources() (ids []mesh.SourceID) {
	for _, source := range s.record.Sources {
		if source.ForwardedFrom == "" {
			ids = append(ids, source.ID)
		}
	}
	for _, b := range s.record.Backups {
		ids = append(ids, b.ID)
	}
	return ids
}
