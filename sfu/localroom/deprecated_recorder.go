package localroom

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Recorder is a hidden participant without a client, through which this node takes the media of a room. Its methods are safe for concurrent use.
type Recorder struct {
	member  participant.Member
	changed <-chan struct{}
}

// Scene is a room as a Recorder sees it. Its records must not be modified.
type Scene participant.Scene

// JoinRecorder adds a recorder to a room, whose participants are then told that it is recorded under the policy.
//
// Deprecated: record with package recording, whose recorders use Enter.
func (g *Registry) JoinRecorder(ctx context.Context, name mesh.RoomName, identity mesh.Identity, policy mesh.ConsentPolicy) (*Recorder, error) {
	rec, r := participant.NewRecorder(name, identity, policy)
	s, err := g.Enter(ctx, signal.JoinRequest{Room: name, Identity: identity, Permission: r.Permission, Claims: &token.Claims{Kind: r.Kind}}, rec)
	if err != nil {
		return nil, err
	}
	return &Recorder{s.(participant.Member), rec.SceneChanged}, nil
}

// Changed has an element when the scene may have changed.
func (rec *Recorder) Changed() <-chan struct{} { return rec.changed }

// Look returns the scene. The media of the wanted sources flows to this node until a later call no longer wants it. want runs in the room's
// goroutine.
func (rec *Recorder) Look(want func(*mesh.Participant, *mesh.Source) bool) Scene {
	return Scene(rec.member.Look(want))
}

// Leave removes the recorder from the room. It is idempotent.
func (rec *Recorder) Leave() { rec.member.Leave() }
