package localroom

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file takes over participants of other nodes, whose clients resume here because their node died, drains or is far away:
//
//	Registry.TakeOver  finds the participant's record, and checks that it is the client's
//	Session.arrive     answers the client. The record keeps its node for the others, so that nobody looks for media that is not here yet
//	Session.SyncState  creates the endpoint, on which the client goes on with its peer connections; with their keys if its node lives (move.go)
//	Session.settle     once the media is here: the record names this node, and everybody continues with the media from here
//
// A client that cannot go on with its peer connection (sdks.go) is asked to join again. Its token names its participant, so that the
// join is a takeover, too: the participant and its sources keep their IDs.

const (
	findTimeout  = 3 * time.Second // for the record, if this node has to open the room: after that the record of a dead node is gone, too
	newsTimeout  = time.Second     // for a change of the record that the client knows of: its former node may have died before it reported that
	settleAfter  = 2 * time.Second // the record names this node after this time even without media: its former node may be dead
	reclaimAfter = 5 * time.Second // sources that the client has not published again by then have ended
	handOverTime = 2 * time.Second // how long the media of a participant that moved away goes on here
)

// arrival is the state of a session whose participant comes from another node.
type arrival struct {
	at         time.Time
	joins      bool                        // the client has new peer connections
	synced     bool                        // the client has stated its session, or joined
	handover   bool                        // its former node serves it until it is connected here, or the handover fails
	connected  bool                        // its peer connection is up
	announced  bool                        // the other nodes accept its data
	settled    bool                        // the record names this node
	forwarding bool                        // resumeForwarding has begun
	missing    map[mesh.SourceID]time.Time // sources that are not published here yet, and since when
}

// Results of resuming, for the metric.
const (
	resumedHere    = "same_node"
	resumedMoved   = "other_node"
	resumeRejoined = "joined_again"
	resumeUnknown  = "unknown"
	resumeForeign  = "foreign_participant"
	resumeOldToken = "old_token"
	resumeNewPeers = "new_connections"
)

var errForeignParticipant = &signal.RefusedError{
	Status: http.StatusForbidden, Text: "the participant to resume belongs to another identity: join without reconnect",
}

// TakeOver returns a session for a client whose participant is on another node, or nil if there is none. The client resumes, or joins with the
// token that it got for its next connection. The errors are those of signal.Joiner, and *DismissedError.
func (g *Registry) TakeOver(ctx context.Context, req signal.JoinRequest) (*Session, error) {
	id := continuedBy(req).Participant
	if isOldToken(req) {
		g.metrics.resumes.WithLabelValues(resumeOldToken).Inc()
		g.log.Info("session not resumed: the token belongs to an earlier one", "room", req.Room, "participant", id)
		return nil, nil
	}
	if err := g.refuseDismissed(req); err != nil || id == "" {
		return nil, err
	}
	if !g.deps.Directory.Knows(req.Room) {
		return nil, g.refuseDismissedElsewhere(ctx, req)
	}
	r, asking := g.acquire(ctx, &req), ctx
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	record, ok := r.handle.Find(ctx, id)
	if ok && record.Version < req.Claims.Version { // the client was faster than the latest change of its record
		ctx, cancel := context.WithTimeout(ctx, newsTimeout)
		defer cancel()
		record, ok = r.handle.FindVersion(ctx, id, req.Claims.Version)
	}
	if ok && !r.refreshInAudience(record) { // the client's first offer has an m-line for every source that it received, and the next offer comes only seconds later
		_, others := r.handle.Snapshot()
		r.call(func() { r.updateRemote(others) })
	}
	s, err := g.takeOver(r, req, record, ok)
	if s == nil {
		g.release(r)
	}
	if !ok {
		return nil, g.refuseDismissedElsewhere(asking, req)
	}
	return s, err
}

// isOldToken reports whether a client resumes a session with the token of an earlier one.
func isOldToken(req signal.JoinRequest) bool {
	return req.Reconnect && req.Claims.Participant != "" && req.Claims.Participant != req.ParticipantID
}

func (g *Registry) takeOver(r *Room, req signal.JoinRequest, record mesh.Participant, ok bool) (*Session, error) {
	refuse := func(result string, err error) (*Session, error) {
		if req.Reconnect {
			g.metrics.resumes.WithLabelValues(result).Inc()
			r.log.Info("session not resumed", "participant", req.ParticipantID, "err", result)
		}
		return nil, err
	}
	switch {
	case !ok:
		return refuse(resumeUnknown, nil)
	case record.Identity != req.Identity:
		return refuse(resumeForeign, errForeignParticipant)
	case record.Node == g.cfg.Node: // the session has ended
		return refuse(resumeUnknown, nil)
	case req.Reconnect && (needsNewConnections(req) || needsFormerNode(req) && !req.Claims.Moves):
		return refuse(resumeNewPeers, nil)
	}
	s := newSession()
	s.bind(newSeat(r, req, client{s}))
	s.setRecord(record)
	if req.Denied != 0 { // The change may not have reached the former node.
		s.permit(record.Permission.Without(req.Denied), false)
	}
	s.comesFrom(&record)
	s.record.FirstNode = cmp.Or(record.FirstNode, record.Node)
	s.timeline.moved = true
	s.record.Version += directory.MoveVersions
	s.arrival = &arrival{at: time.Now(), joins: !req.Reconnect, missing: map[mesh.SourceID]time.Time{}}
	for _, source := range s.record.Sources {
		s.arrival.missing[source.ID] = s.arrival.at
	}
	s.record.Backups, s.record.BackupsWanted = nil, nil // the client publishes them again if somebody needs them
	return s, nil
}

// mayArriveElsewhere reports whether the client may be resuming at another node. If its keys are not handed over, it closes its media here before
// that node has reported it.
func (s *Session) mayArriveElsewhere() bool {
	return s.conn == nil && !s.askedToMove && !s.offerOnly && !needsNewConnections(s.req)
}

// SSRCsChanged implements sfu.SSRCHandler. Only the records of clients that can resume at another node need them.
func (s *Session) SSRCsChanged(id mesh.SourceID, ssrcs []uint32) {
	s.room.postWait(func() {
		source, ok := s.record.Source(id)
		if !ok || s.ended || s.offerOnly || needsNewConnections(s.req) {
			return
		}
		encodings := slices.Clone(source.Encodings)
		for i := range encodings[:min(len(encodings), len(ssrcs))] {
			encodings[i].SSRC = cmp.Or(ssrcs[i], encodings[i].SSRC)
		}
		if !slices.Equal(encodings, source.Encodings) {
			source.Encodings = encodings
			s.publish()
		}
	})
}

var _ sfu.SSRCHandler = (*Session)(nil)

// arrive adds a client that resumes to the room. It gets no media before SyncState.
func (s *Session) arrive(c *signal.Conn) {
	r := s.room
	if earlier := r.seats[s.record.ID]; earlier != nil { // that attempt to resume broke off before it had an endpoint
		earlier.leave(signal.LeaveDuplicateIdentity)
	}
	s.conn = c
	r.seats[s.record.ID], r.sessions[s.record.ID] = s.seat, s
	r.apply(r.state.TakeOver(s.record.Clone(), room.Options{}))
	for _, source := range s.record.Sources {
		s.announced.pending[source.ClientID] = source
	}
	s.holdData()
	r.post(s.followRevocations)
	r.rooms.metrics.resumes.WithLabelValues(resumedMoved).Inc()
	s.log.Info("participant resumes from another node")
}

// resumeMedia creates the endpoint of a client that resumes from another node, and has just stated its session.
func (s *Session) resumeMedia(state signal.SyncState) {
	first, from := false, mesh.NodeID("")
	s.room.call(func() {
		if first = s.arrival != nil && !s.arrival.synced && !s.ended; !first { // it has settled already if its former node was found dead
			return
		}
		s.arrival.synced, from = true, s.record.Node
		s.messages.held.had = map[mesh.ParticipantID]uint32{}
		for _, x := range state.ReceiveStates {
			s.messages.held.had[x.Sender] = x.LastSequence
		}
		s.record.Sources = slices.DeleteFunc(s.record.Sources, func(o mesh.Source) bool { // ended meanwhile
			gone := !slices.ContainsFunc(state.Published, func(p signal.PublishedSource) bool { return p.ID == o.ID })
			if gone {
				delete(s.arrival.missing, o.ID)
				delete(s.announced.pending, o.ClientID)
			}
			return gone
		})
	})
	if !first {
		return
	}
	resumed := &sfu.Resumed{}
	ofNode := state.Answer
	if !s.req.SinglePC {
		ofNode = state.Offer
	}
	if ofNode != nil {
		resumed.Answer = ofNode.SDP
	}
	for _, c := range state.DataChannels {
		if c.Target == signal.TargetPublisher {
			resumed.Channels = append(resumed.Channels, sfu.Channel{Label: c.Label, ID: uint16(c.ID)}) // #nosec G115 -- checked by sfu
		}
	}
	s.askHandovers(from, resumed)
	if s.connectMedia(s, resumed) != nil { // the client was told of the error
		dropHandovers(resumed)
	}
	s.room.post(func() {
		if s.arrival != nil {
			s.arrival.handover = resumed.Handover != nil || resumed.SubscriberHandover != nil
		}
		for _, source := range s.record.Sources {
			if s.endpoint != nil {
				s.endpoint.Expect(source)
			}
		}
	})
}

// awaits reports whether the client has not published a source again yet, after it came from another node.
func (s *Session) awaits(id mesh.SourceID) bool {
	if s.arrival == nil {
		return false
	}
	_, missing := s.arrival.missing[id]
	return missing
}

// arrived records that a source is published here. If it was the last one, the record can name this node.
func (s *Session) arrived(id mesh.SourceID) {
	if s.arrival == nil {
		return
	}
	delete(s.arrival.missing, id)
	if s.arriving() {
		s.settleIfComplete()
	} else {
		s.room.followSources(s.record)
	}
}

// settleIfComplete settles the participant if its media is here.
func (s *Session) settleIfComplete() {
	if s.arriving() && s.arrival.connected && s.arrival.synced && len(s.arrival.missing) == 0 {
		s.settle()
	}
}

// settle makes this node the one of the participant's record, for all nodes.
func (s *Session) settle() {
	if !s.arriving() {
		return
	}
	s.arrival.settled = true
	s.record.Node, s.record.Region = s.room.rooms.cfg.Node, s.room.rooms.cfg.Region
	attributes := map[string]string{}
	maps.Copy(attributes, s.record.Attributes)
	attributes[regionAttribute] = s.regionAttribute()
	s.record.Attributes = attributes
	s.publish()
	s.room.followSources(s.record)
	s.room.keepLinks()
	s.releaseData()
	s.log.Info("participant moved to this node", "since", time.Since(s.arrival.at).Round(time.Millisecond).String())
}

// tickArrival settles participants without media, and ends sources that did not come.
func (s *Session) tickArrival(now time.Time) {
	if now.Sub(s.arrival.at) > settleAfter && (!s.arrival.handover || s.arrival.connected) {
		if !s.arrival.synced {
			s.evict(signal.LeaveStateMismatch, signal.ActionReconnect)
			return
		}
		s.settle()
	}
	if s.arrival == nil || !s.arrival.settled {
		return
	}
	if len(s.arrival.missing) == 0 {
		s.resumeForwarding()
	}
	if now.Sub(s.arrival.at) < reclaimAfter {
		return
	}
	if len(s.arrival.missing) > 0 {
		s.record.Sources = slices.DeleteFunc(slices.Clone(s.record.Sources), func(o mesh.Source) bool {
			_, missing := s.arrival.missing[o.ID]
			return missing
		})
		s.publish()
	}
	s.resumeForwarding()
	s.arrival = nil
}

// reclaim returns the source of a participant that joined again, which the client announces as a new one.
func (s *Session) reclaim(a signal.AddTrack) (mesh.SourceID, bool) {
	if s.arrival == nil || !s.arrival.joins {
		return "", false
	}
	for _, source := range s.record.Sources {
		_, missing := s.arrival.missing[source.ID]
		announced := false
		for _, p := range s.announced.pending {
			announced = announced || p.ID == source.ID
		}
		if missing && !announced && source.Kind == a.Kind && source.Type == a.Type && source.Name == a.Name {
			return source.ID, true
		}
	}
	return "", false
}

// followSources continues with the media of a participant that moved to another node, for all its subscribers here.
func (r *Room) followSources(p mesh.Participant) {
	for _, source := range p.Sources {
		r.followSource(p, source, source)
	}
	for _, b := range p.Backups {
		if source, ok := p.Source(b.Of); ok {
			r.followSource(p, *source, b.Source)
		}
	}
	for _, source := range p.Sources { // who subscribed between the record and the media has none yet
		for _, id := range r.state.Subscribers(source.ID) {
			if s := r.seats[id]; s != nil {
				s.attach(p, source)
			}
		}
	}
}

// followSource does so for one codec of a source.
func (r *Room) followSource(p mesh.Participant, source, codec mesh.Source) {
	before := r.remotes[codec.ID]
	if before != nil && before.key.Origin == p.Node || p.Node == r.rooms.cfg.Node && r.rooms.media.find(codec.ID) == nil {
		return // the media is the present one, or not here yet
	}
	delete(r.remotes, codec.ID)
	shown := codec
	shown.ID = source.ID
	for _, s := range r.seats {
		if s.media[source.ID] && s.receivedMedia(source.ID) == codec.ID {
			s.who.Subscribed(p.ID, shown, r.media(p, codec))
		}
	}
	if before != nil {
		r.rooms.deps.Upstreams.Unwatch(before.key)
	}
}

// handOver ends the session of a participant that has moved to another node. For the room it stays. Its media goes on for a moment, because
// subscribers change to that of the other node.
func (r *Room) handOver(s *Session) {
	s.endTimeline(signal.LeaveMigration)
	r.apply(r.state.HandOver(s.record.ID))
	if s.conn != nil {
		s.conn.Close(signal.CloseGoingAway, "resumed on another node")
	}
	endpoint := s.endpoint
	s.conn, s.endpoint, s.traffic = nil, nil, nil // the endpoint is metered until it closes
	s.end(signal.LeaveMigration)
	ending := map[mesh.SourceID]*rtpstream.Source{}
	for _, id := range s.ownSources() {
		ending[id] = r.rooms.media.find(id)
	}
	closeMedia := func() {
		if endpoint != nil {
			endpoint.Close()
			r.rooms.tallies.removeEndpoint(r.name.Project(), endpoint)
		}
		for id, media := range ending {
			r.rooms.media.retire(id, media)
		}
	}
	r.rooms.handingOver.Add(1)
	go func() {
		defer r.rooms.handingOver.Add(-1)
		if endpoint != nil {
			endpoint.AwaitHandovers() // a client's second connection may follow seconds after its first
		}
		time.AfterFunc(handOverTime, closeMedia)
	}()
	s.log.Info("participant moved to another node")
	s.vacate()
}
