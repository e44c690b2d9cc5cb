package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/directory/wire"
)

// Create opens a room without joining it, and returns as soon as the room has an owner. If the room is open already, for example because a
// participant has joined it, the settings in meta that are not zero are applied. It returns the record with the current settings. Errors:
// ErrInvalid, ErrUnavailable, and ErrPinned if the room is open with a pin that does not satisfy the one in meta.
func (d *Directory) Create(ctx context.Context, meta mesh.Room) (mesh.Room, error) {
	m, err := d.create(ctx, meta)
	if err == nil {
		err = CheckPin(m.Regions, meta.Regions)
	}
	if err == nil && (meta.Metadata != "" || meta.Regions != "") {
		d.awaitMetadata(ctx, m)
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
			}
			wait.For(ctx, retryInterval)
			continue
		}
		r, _ := d.enterRoomFor(nil, meta.Name, meta, toCreate)
		if r == nil {
			return mesh.Room{}, fmt.Errorf("%w: too many rooms", ErrUnavailable)
		}
		p := pendingCreate{asked: meta, done: make(chan answer, 1)}
		if !r.post(ctx, func() { r.creates = append(r.creates, p) }) {
			continue // the room has just ended: try again
		}
		select {
		case a := <-p.done:
			if a.status == pb.Status_STATUS_OK {
				return a.room, nil
			}
		case <-r.done:
		case <-ctx.Done():
		}
	}
	return mesh.Room{}, fmt.Errorf("%w: %w", ErrUnavailable, context.Cause(ctx))
}

// createAt sends the request to the room's owner on another node.
func (d *Directory) createAt(ctx context.Context, meta mesh.Room) (mesh.Room, error) {
	a, err := d.call(ctx, meta.Name, &pb.Request{Ask: &pb.Request_Create{Create: wire.EncodeRoom(meta)}})
	return a.room, err
}

// pendingCreate is a call of Create that waits until the room has an owner.
type pendingCreate struct {
	asked mesh.Room
	done  chan answer // capacity 1
}

// answerCreates completes the waiting calls of Create as soon as the room has an owner.
func (r *room) answerCreates() {
	if len(r.creates) == 0 || r.sequencer.releasing {
		return
	}
	if r.currentRole() == RoleProvisional && !r.over() {
		r.claim.try(time.Now())
		return
	}
	creates := r.creates
	r.creates = nil
	for _, p := range creates {
		p.done <- r.perform(&pb.Request{Ask: &pb.Request_Create{Create: wire.EncodeRoom(p.asked)}})
	}
	if r.currentRole() == RoleEdge { // another node became the owner first
		r.mu.Lock()
		r.usage.reserved = false
		r.mu.Unlock()
	}
}
