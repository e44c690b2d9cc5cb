package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// Create opens a room without joining it, and returns when the room and its settings are committed. If the room is open already, for example because a
// participant has joined it, the settings in meta that are not zero are applied. It returns the record with the current settings. Errors:
// ErrInvalid, ErrUnavailable, a *project.Refusal for want of space, and ErrPinned if the room is open with a pin that does not satisfy the one in meta.
func (d *Directory) Create(ctx context.Context, meta mesh.Room) (mesh.Room, error) {
	m, err := d.create(ctx, meta)
	if err == nil {
		err = CheckPin(m.Regions, meta.Regions)
	}
	if err == nil && (meta.Metadata != "" || meta.Regions != "") {
		d.awaitMetadata(ctx, m)
		err = d.checkKept(ctx, m)
	}
	return m, err
}

func (d *Directory) create(ctx context.Context, meta mesh.Room) (mesh.Room, error) {
	if err := meta.Name.Check(); err != nil {
		return mesh.Room{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := wire.CheckRoom(wire.EncodeRoom(meta)); err != nil {
		return mesh.Room{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	for asked := meta.Regions; ctx.Err() == nil; meta.Regions = asked {
		pin, open := d.Pin(meta.Name)
		if err := CheckPin(pin, asked); open && err != nil {
			if len(d.Figures(ctx, []mesh.RoomName{meta.Name})) > 0 {
				return mesh.Room{}, err
			}
			wait.For(ctx, retryInterval) // The room has just ended.
			continue
		}
		if o, ok := d.deps.Owners.Lookup(meta.Name); ok && o.Node != d.self {
			m, err := d.createAt(ctx, meta)
			if errors.Is(err, ErrNoRoom) {
				continue // the room has just ended: try again
			}
			return m, err
		}
		if meta.Regions = cmp.Or(pin, asked); !d.cluster.Inside(meta.Regions, d.self) {
			a, err := d.createInside(ctx, meta)
			if err != nil || a.status == pb.Status_STATUS_OK {
				return a.room, err
			} else if a.status == pb.Status_STATUS_FULL {
				return mesh.Room{}, noSpace(a.outcome.Text)
			}
			wait.For(ctx, retryInterval)
			continue
		}
		if _, owned := d.deps.Owners.Lookup(meta.Name); !owned {
			if err := d.checkSpace(meta, false); err != nil {
				return mesh.Room{}, noSpace(err.Error())
			}
		}
		r, _ := d.enterRoomFor(nil, meta.Name, meta, toCreate)
		if r == nil {
			return mesh.Room{}, fmt.Errorf("%w: too many rooms", ErrUnavailable)
		}
		if a := r.create(ctx, meta); a.status == pb.Status_STATUS_OK {
			return a.room, nil
		} else if a.status == pb.Status_STATUS_FULL {
			return mesh.Room{}, noSpace(a.outcome.Text)
		}
		wait.For(ctx, findInterval) // The room has just ended, or another node owns it.
	}
	return mesh.Room{}, errNotCommitted
}

// createAt sends the request to the room's owner on another node.
func (d *Directory) createAt(ctx context.Context, meta mesh.Room) (mesh.Room, error) {
	a, err := d.call(ctx, meta.Name, &pb.Request{Ask: &pb.Request_Create{Create: wire.EncodeRoom(meta)}})
	return a.room, err
}

// create executes a Create for which the room was entered. Afterwards the call no longer keeps the room open, so one that has failed cannot
// open it later.
func (r *room) create(ctx context.Context, meta mesh.Room) answer {
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.usage.creating--
	}()
	return r.commit(ctx, &pb.Request{Ask: &pb.Request_Create{Create: wire.EncodeRoom(meta)}})
}
