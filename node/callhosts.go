package node

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/directory"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file mutes the participants of a call for its hosts.

// muteInCall is calls.Deps.Mute. It leaves the sound of a shared screen.
func (n *Node) muteInCall(ctx context.Context, room mesh.RoomName, identities []string) error {
	people, err := n.directory.Participants(ctx, room)
	if errors.Is(err, directory.ErrNoRoom) {
		return nil
	}
	errs := make([]error, len(people))
	var wg sync.WaitGroup
	for k := range people {
		if p := &people[k]; slices.Contains(identities, string(p.Identity)) {
			wg.Go(func() { errs[k] = n.muteMicrophones(ctx, room, p) })
		}
	}
	wg.Wait()
	return errors.Join(append(errs, err)...)
}

func (n *Node) muteMicrophones(ctx context.Context, room mesh.RoomName, p *mesh.Participant) error {
	for k := range p.Sources {
		if s := &p.Sources[k]; s.Kind == mesh.Audio && s.Type != mesh.SourceScreenShareAudio {
			if err := n.directory.Moderate(ctx, room, p.Identity, directory.Mute{Source: s.ID, Muted: true}); errors.Is(err, directory.ErrUnavailable) {
				return err // After other errors the participant has left.
			}
		}
	}
	return nil
}

// silences is localroom.Deps.Silences.
func (n *Node) silences(req *signal.JoinRequest) (silenced, known bool) {
	return n.calls.Silences(req.Claims, req.Identity)
}
