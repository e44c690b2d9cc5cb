package localroom

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// Peer is a client without a signalling connection. It makes one offer, and hears nothing of the room (WHIP, WHEP). Its methods are called
// from several goroutines and must not block.
type Peer interface {
	// Answered passes the answer to the latest offer. It contains the node's candidates.
	Answered(sdp string)
	// Refused says why the latest offer cannot be answered.
	Refused(err error)
	// Connected reports that media can flow.
	Connected()
	// Ended reports that the participant left the room or was removed.
	Ended()
}

// PeerTerms says what a Peer does in its room.
type PeerTerms struct {
	Publish []sfu.OfferedMedia // m-lines of its offer that it publishes
	Watch   mesh.Identity      // it receives the sources of this participant only; empty: everybody's

	Audio, Video PeerTrack
	Observer     PeerObserver // may be nil
	// Withhold keeps the media from the room. The Observer publishes what it makes of it, through PeerSession.Member.
	Withhold bool
}

// PeerTrack describes a source that a Peer publishes.
type PeerTrack struct {
	Name   string
	Stereo bool
	Type   mesh.SourceType // default: a camera or microphone, or a shared screen if the participant may publish only that
}

// PeerObserver follows a Peer that publishes. The room's goroutine calls it, so it must not block.
type PeerObserver interface {
	// Received passes a source when it is negotiated, and again when its encodings are measured.
	Received(mesh.Source, *rtpstream.Source)
	// Left reports the participant's end, with a number of LiveKit's DisconnectReason.
	Left(reason int32)
}

// PeerSession is the participant of a Peer. Its methods are safe for concurrent use.
type PeerSession struct {
	Peer
	session *Session
}

// peerClient is a client whose negotiation and end are reported to a Peer.
type peerClient struct {
	client
	peer Peer
}

func (p peerClient) SendDescription(_ sfu.Target, d sfu.Description) { p.peer.Answered(d.SDP) }

func (p peerClient) NegotiationFailed(t sfu.Target, err error) {
	if p.client.NegotiationFailed(t, err); !errors.Is(err, sfu.ErrCandidate) {
		p.peer.Refused(err)
	}
}

func (p peerClient) StateChanged(state sfu.State) {
	if p.client.StateChanged(state); state == sfu.Connected {
		p.peer.Connected()
	}
}

func (p peerClient) Left(reason int32) {
	if p.observer != nil { // before the media ends
		p.observer.Left(reason)
	}
	p.client.Left(reason)
	p.peer.Ended()
}

// JoinPeer admits a client without a signalling connection, as a participant. An offer has to follow. The errors are those of
// signal.Joiner.
func (g *Registry) JoinPeer(ctx context.Context, req signal.JoinRequest, terms PeerTerms, peer Peer) (*PeerSession, error) {
	tracks := make([]signal.AddTrack, len(terms.Publish))
	for i, m := range terms.Publish {
		var ok bool
		track := terms.Video
		if m.Kind == mesh.Audio {
			track = terms.Audio
		}
		if tracks[i], ok = announcementOf(m, track, req.Permission); !ok {
			return nil, &signal.RefusedError{Status: http.StatusForbidden, Text: "the token does not allow to publish this kind of media"}
		}
	}
	s, err := g.Join(ctx, req)
	if err != nil {
		return nil, err
	}
	defer s.endTurn()
	who := peerClient{client{s}, peer}
	s.who, s.offerOnly, s.watches = who, true, terms.Watch
	if s.observer = terms.Observer; terms.Withhold {
		s.withheld = map[mesh.SourceID]mesh.Source{}
	}
	s.room.call(func() { s.join(nil) }) // the queue is open for as long as the room is acquired
	if err := s.connectMedia(who, nil); err != nil {
		if errors.Is(err, sfu.ErrFull) || errors.Is(err, sfu.ErrClosed) {
			err = &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "this node is full"}
		}
		return nil, err
	}
	for _, t := range tracks {
		s.AddTrack(t)
	}
	return &PeerSession{peer, s}, nil
}

// announcementOf returns the announcement of a source that a client offers without one.
func announcementOf(m sfu.OfferedMedia, track PeerTrack, p mesh.Permission) (a signal.AddTrack, ok bool) {
	types := []mesh.SourceType{mesh.SourceCamera, mesh.SourceScreenShare}
	if m.Kind == mesh.Audio {
		types = []mesh.SourceType{mesh.SourceMicrophone, mesh.SourceScreenShareAudio}
	}
	if track.Type != mesh.SourceUnknown {
		types = []mesh.SourceType{track.Type}
	}
	_, codec, _ := strings.Cut(strings.ToLower(m.Codec), "/")
	for _, t := range types {
		if p.MayPublish(t) {
			return signal.AddTrack{
				ClientID: m.Track, Kind: m.Kind, Type: t, Name: track.Name, Stereo: track.Stereo, StreamName: "camera",
				Codecs: []signal.AddTrackCodec{{Codec: codec, ClientID: m.Track}},
			}, true
		}
	}
	return a, false
}

// findSource returns a source of the room, or one that the client sends and the room does not get.
func (s *Session) findSource(id mesh.SourceID) (mesh.Source, bool) {
	if source, ok := s.withheld[id]; ok {
		return source, true
	}
	return s.room.state.Source(id)
}

// Offer handles the client's offer, or the same offer with new ICE credentials. The result goes to the Peer.
func (p *PeerSession) Offer(sdp string) {
	p.session.Offer(signal.SessionDescription{Type: "offer", SDP: sdp})
}

// Candidate adds a candidate of the client, an RTCIceCandidateInit in JSON.
func (p *PeerSession) Candidate(json string) {
	p.session.Trickle(signal.Target(sfu.Publisher), json, false)
}

// ICEServers returns the TURN servers for the client, with new credentials.
func (p *PeerSession) ICEServers() []signal.ICEServer { return p.session.iceServers() }

// ID returns the ID of the participant.
func (p *PeerSession) ID() mesh.ParticipantID { return p.session.Participant() }

// Member returns the participant's seat, to publish other sources than the client's. Only the client's bytes are metered.
func (p *PeerSession) Member() participant.Member { return &member{seat: p.session.seat} }

// Leave removes the participant from the room.
func (p *PeerSession) Leave() { p.session.Leave(signal.LeaveClientInitiated) }
