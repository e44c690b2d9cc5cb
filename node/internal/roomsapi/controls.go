package roomsapi

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

var _ api.Controls = (*Rooms)(nil)

// UpdateSubscriptions implements api.Controls.
func (ra *Rooms) UpdateSubscriptions(
	ctx context.Context, room mesh.RoomName, id mesh.Identity, sources []mesh.SourceID, subscribe bool,
) error {
	people, err := ra.deps.Directory.Participants(ctx, room)
	if err != nil {
		return apiError(err)
	}
	known := map[mesh.SourceID]bool{}
	for i := range people {
		for _, s := range people[i].Sources {
			known[s.ID] = true
		}
		if people[i].Identity == id {
			if err := refuseForwarded(&people[i]); err != nil {
				return err
			}
		}
	}
	if subscribe && len(sources) > 0 && !slices.ContainsFunc(sources, func(s mesh.SourceID) bool { return known[s] }) {
		return api.Fail(api.ErrNotFound, api.ErrNoTrack.Error()+": no participant of this room publishes "+join(sources))
	}
	return apiError(ra.deps.Directory.Moderate(ctx, room, id, directory.Subscribe{Sources: sources, Want: subscribe}))
}

// refuseForwarded returns an error if a participant is only shown in this room. Changes have to be made where its
// client is.
func refuseForwarded(p *mesh.Participant) error {
	for _, s := range p.Sources {
		if s.ForwardedFrom != "" {
			return api.Fail(api.ErrConflict, "the participant is forwarded from another room: do this there")
		}
	}
	return nil
}

// PerformRPC implements api.Controls.
func (ra *Rooms) PerformRPC(ctx context.Context, room mesh.RoomName, id mesh.Identity, c api.RPC) (string, error) {
	out, err := ra.deps.Directory.Perform(ctx, room, id, directory.Call(c))
	if err != nil {
		return "", apiError(err)
	}
	if out.Problem != 0 {
		return "", &api.RPCError{Code: out.Problem, Text: out.Text}
	}
	return out.Payload, nil
}

// MoveParticipant implements api.Controls.
func (ra *Rooms) MoveParticipant(ctx context.Context, room mesh.RoomName, id mesh.Identity, to mesh.RoomName) error {
	if err := ra.mayReach(ctx, room, id, to, false); err != nil {
		return err
	}
	pin, err := ra.deps.Pins.WithProjectPin(to, ra.deps.Pins.Of(room))
	if err != nil {
		return api.Fail(api.ErrConflict, err.Error())
	}
	dest, err := ra.deps.Quotas.CreateRoom(ctx, mesh.Room{Name: to, CreatedAt: time.Now(), Regions: pin})
	if err != nil {
		return apiError(err)
	}
	return ra.deps.Quotas.Move(ctx, to, id, func() error { return ra.perform(ctx, room, id, directory.Move{To: dest}) })
}

// ForwardParticipant implements api.Controls.
func (ra *Rooms) ForwardParticipant(ctx context.Context, room mesh.RoomName, id mesh.Identity, to mesh.RoomName) error {
	if err := ra.mayReach(ctx, room, id, to, true); err != nil {
		return err
	}
	from := ra.deps.Pins.Of(room) // The other room opens with this pin.
	if pin, err := ra.deps.Pins.WithProjectPin(to, from); err != nil || pin != from && !ra.deps.Directory.Knows(to) {
		return api.Fail(api.ErrConflict,
			"the participant's room was opened outside the regions that its project has now: move the participant instead")
	}
	return ra.deps.Quotas.Opening(ctx, to, func() error { return ra.perform(ctx, room, id, directory.Forward{To: to}) })
}

// mayReach checks that a participant can get into a second room: there is a seat, and nobody else has its identity. A
// participant that may have been forwarded there already is checked by its own node.
func (ra *Rooms) mayReach(
	ctx context.Context, room mesh.RoomName, id mesh.Identity, to mesh.RoomName, forwarded bool,
) error {
	p, err := ra.GetParticipant(ctx, room, id)
	if err != nil {
		return err
	}
	switch other, err := ra.GetParticipant(ctx, to, id); {
	case err == nil && forwarded && other.Node == p.Node:
		return nil
	case err == nil:
		return api.Fail(api.ErrConflict, "the destination room has a participant with this identity")
	case !errors.Is(err, api.ErrNotFound):
		return err
	}
	if errors.Is(ra.deps.Directory.MayJoin(ctx, to, directory.Newcomer{Identity: id, Helper: p.Helper()}),
		directory.ErrFull) {
		return api.Fail(api.ErrConflict, "the destination room is full")
	}
	return nil
}

func (ra *Rooms) perform(ctx context.Context, room mesh.RoomName, id mesh.Identity, t directory.Task) error {
	out, err := ra.deps.Directory.Perform(ctx, room, id, t)
	if err == nil && out.Problem != 0 {
		return api.Fail(api.ErrConflict, out.Text)
	}
	return apiError(err)
}

// join lists IDs, the first ten at most.
func join[T ~string](ids []T) string {
	const most = 10
	names := make([]string, 0, most+1)
	for _, id := range ids[:min(len(ids), most)] {
		names = append(names, string(id))
	}
	if len(ids) > most {
		names = append(names, "…")
	}
	return strings.Join(names, ", ")
}
