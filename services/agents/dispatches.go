package agents

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file changes the dispatches of any room, on behalf of the server API.

// Dispatch sends agents into an open room. It returns dispatch.ErrTooMuch or ErrUnavailable.
func (a *Agents) Dispatch(ctx context.Context, room mesh.RoomName, d dispatch.Dispatch) error {
	text, err := dispatch.List{Dispatches: []dispatch.Dispatch{d}}.Text()
	if err != nil {
		return err
	}
	_, err = a.change(ctx, &pb.Change{Room: string(room), Add: []byte(text)})
	return err
}

// Withdraw deletes a dispatch, and makes its agents leave. It returns the dispatch as it was, ErrNotFound or ErrUnavailable.
func (a *Agents) Withdraw(ctx context.Context, room mesh.RoomName, id string) (dispatch.Dispatch, error) {
	l, err := a.change(ctx, &pb.Change{Room: string(room), Remove: id})
	if err != nil || len(l.Dispatches) == 0 {
		return dispatch.Dispatch{}, errors.Join(err, ErrNotFound)
	}
	return l.Dispatches[0], nil
}

// Dispatches returns the dispatches of a room with their jobs, or ErrUnavailable.
func (a *Agents) Dispatches(ctx context.Context, room mesh.RoomName) ([]dispatch.Dispatch, error) {
	l, err := a.change(ctx, &pb.Change{Room: string(room)})
	return l.Dispatches, err
}

// change asks the owner of the room.
func (a *Agents) change(ctx context.Context, c *pb.Change) (dispatch.List, error) {
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	for {
		owner, ok := a.deps.Rooms.Owner(mesh.RoomName(c.GetRoom()))
		err := errors.New("the room has no owner")
		if ok {
			var out *pb.Outcome
			if out, err = a.call(ctx, owner, &pb.Call{Body: &pb.Call_Change{Change: c}}); err == nil {
				return dispatch.Parse(string(out.GetList())), nil
			}
		}
		for _, known := range []error{ErrNotFound, dispatch.ErrTooMuch} {
			if err.Error() == known.Error() {
				return dispatch.List{}, known
			}
		}
		if !wait.For(ctx, 200*time.Millisecond) { // the owner may be changing
			return dispatch.List{}, errors.Join(ErrUnavailable, err)
		}
	}
}

// changeOwn executes a change of a room that this node owns.
func (a *Agents) changeOwn(c *pb.Change) (dispatch.List, error) {
	room := mesh.RoomName(c.GetRoom())
	meta, people, ok := a.deps.Rooms.View(room)
	if !ok {
		return dispatch.List{}, errors.New("this node does not own the room")
	}
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	p := a.planLocked(meta, now)
	a.due[room] = time.Time{}
	wait.Wake(a.wake)
	switch {
	case len(c.GetAdd()) > 0:
		l := dispatch.Parse(string(c.GetAdd()))
		for _, d := range l.Dispatches {
			if err := p.add(d); err != nil {
				return dispatch.List{}, dispatch.ErrTooMuch
			}
		}
		return l, nil
	case len(c.GetSummon()) > 0:
		for _, d := range dispatch.Parse(string(c.GetSummon())).Dispatches {
			if err := p.summon(now, d); err != nil {
				return dispatch.List{}, dispatch.ErrTooMuch
			}
		}
		return dispatch.List{}, nil
	case c.GetRemove() != "":
		d, orders, ok := p.remove(now, c.GetRemove())
		if !ok {
			return dispatch.List{}, ErrNotFound
		}
		a.doLocked(orders, view{meta, people})
		return dispatch.List{Dispatches: []dispatch.Dispatch{d}}, nil
	}
	return p.current(), nil
}
