package node

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// This file mutes the participants of a call for its hosts.

// mute is calls.Deps.Mute. It leaves the audio of a shared screen.
func (cb *callBridge) mute(ctx context.Context, room mesh.RoomName, identities []string) error {
	people, err := cb.directory.Participants(ctx, room)
	if errors.Is(err, directory.ErrNoRoom) {
		return nil
	}
	errs := make([]error, len(people))
	var wg sync.WaitGroup
	for k := range people {
		if p := &people[k]; slices.Contains(identities, string(p.Identity)) {
			wg.Go(func() { errs[k] = cb.muteMicrophones(ctx, room, p) })
		}
	}
	wg.Wait()
	return errors.Join(append(errs, err)...)
}

func (cb *callBridge) muteMicrophones(ctx context.Context, room mesh.RoomName, p *mesh.Participant) error {
	for k := range p.Sources {
		if s := &p.Sources[k]; s.Kind == mesh.Audio && s.Type != mesh.SourceScreenShareAudio {
			if err := cb.directory.Moderate(ctx, room, p.Identity, directory.Mute{Source: s.ID, Muted: true}); errors.Is(err, directory.ErrUnavailable) {
				return err // After other errors the participant has left.
			}
		}
	}
	return nil
}
