package participant

import (
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Recorder is the participant through which this node records a room. Package recording has admitted it, so it is exempt from the node's
// limits, and has neither usage nor a timeline. It takes media with Member.Look.
type Recorder struct {
	Passive
	Policy       mesh.ConsentPolicy // announced to the room
	SceneChanged chan struct{}      // has an element when the scene may have changed
}

// NewRecorder returns a recorder, and the request with which it enters a room.
func NewRecorder(room mesh.RoomName, as mesh.Identity, policy mesh.ConsentPolicy) (*Recorder, Request) {
	return &Recorder{Policy: policy, SceneChanged: make(chan struct{}, 1)},
		Request{Room: room, Identity: as, Kind: "egress", Permission: mesh.Permission{Hidden: true, Recorder: true}}
}

// Wake reports that the scene may have changed. It does not block.
func (r *Recorder) Wake() {
	select {
	case r.SceneChanged <- struct{}{}:
	default:
	}
}

// Left implements Participant.
func (r *Recorder) Left(int32) { r.Wake() }

// Scene is a room as a Recorder sees it. Its records must not be modified.
type Scene struct {
	Room     mesh.Room
	People   []mesh.Participant                  // without hidden ones
	Speakers []mesh.Identity                     // the loudest first
	Media    map[mesh.SourceID]*rtpstream.Source // of the wanted sources that have media
	Ended    bool                                // the recorder is no longer in the room
	Removed  bool                                // because a moderator removed it
	Closed   bool                                // because the room has ended
}
