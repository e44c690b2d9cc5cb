package directory

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// This file executes tasks on a participant's node, with a result. Commands of the owner have none:
//
//	server API at node A ── Participants ──▶ owner: the participant is at node B
//	                     ── Perform ───────▶ node B ── Performer.Perform
//	                     ◀─ Outcome ────────

// Task is something that a participant's node does: Call, Move, Forward, or a Change that the node may refuse.
type Task interface{ isTask() }

// Call calls a method that the participant's client has registered.
type Call struct {
	Method  string
	Payload string
	Timeout time.Duration // for the client's answer
}

// Move sends the participant's client to another room.
type Move struct{ To mesh.Room }

// Forward shows the participant's sources in another room, too.
type Forward struct{ To mesh.RoomName }

func (Call) isTask()    {}
func (Move) isTask()    {}
func (Forward) isTask() {}
func (Change) isTask()  {}

// Outcome is the result of a Task.
type Outcome struct {
	Problem uint32 // 0 if the task was successful; for a Call the code of LiveKit's RpcError
	Text    string // about the problem
	Payload string
}

// Performer is an optional extension of Handler: it executes tasks. Perform may take as long as the task needs.
type Performer interface {
	// Perform executes a task for participant id, who is on this node. It returns false if the participant is not.
	Perform(ctx context.Context, room mesh.RoomName, id mesh.ParticipantID, t Task) (Outcome, bool)
}

// ErrUnsupported means that a node of an earlier release would have to execute the task.
var ErrUnsupported = errors.New("directory: the participant's node runs an earlier release, which cannot do this")

// openTime is how long a node may take to open the room of a Forward.
const openTime = 3 * time.Second

// taskMargin is the time for a task's way to another node and back.
const taskMargin = 2 * time.Second

// Perform executes a task on the participant's node, and waits for the outcome. It is not repeated if the answer is lost: the task may have been
// executed. Errors: as Moderate, and ErrUnsupported.
func (d *Directory) Perform(ctx context.Context, room mesh.RoomName, who mesh.Identity, t Task) (Outcome, error) {
	people, err := d.Participants(ctx, room)
	if err != nil {
		return Outcome{}, err
	}
	for i := range people {
		if people[i].Identity == who {
			return d.performAt(ctx, room, &people[i], t)
		}
	}
	return Outcome{}, ErrNoParticipant
}

func (d *Directory) performAt(ctx context.Context, room mesh.RoomName, p *mesh.Participant, t Task) (Outcome, error) {
	if p.Node == d.self {
		if out, here := d.perform(ctx, room, p.ID, t); here {
			return out, nil
		}
		return Outcome{}, ErrNoParticipant
	}
	req := &pb.Request{Ask: &pb.Request_Perform{Perform: taskToWire(p.ID, t)}}
	if err := wire.Check(frameOf(room, req), d.self); err != nil {
		return Outcome{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	a, err := d.callPeer(ctx, p.Node, room, req, timeoutOf(t)+taskMargin)
	switch {
	case err != nil:
		return Outcome{}, err
	case a.status == pb.Status_STATUS_OK:
		return a.outcome, nil
	case a.status == pb.Status_STATUS_NO_PARTICIPANT:
		return Outcome{}, ErrNoParticipant
	case a.status == pb.Status_STATUS_NOT_OWNER:
		return Outcome{}, fmt.Errorf("%w: node %s", ErrUnavailable, p.Node)
	}
	return Outcome{}, ErrUnsupported
}

// RefusedError is the refusal of a Change by the participant's node. Nothing of the change was made.
type RefusedError struct{ Cause string }

func (e *RefusedError) Error() string { return e.Cause }

// enlarges reports whether an order may make a record exceed its limits. Only the participant's node can tell, because
// every other one may lack a change that came just before.
func enlarges(o *pb.Order) bool {
	return len(o.GetChange().GetAttributes()) > 0 || o.GetChange().GetMetadata() != ""
}

// changeAt has the participant's node make a change or refuse it. The owner calls it, so that the change does not
// overtake an earlier command.
func (r *room) changeAt(ctx context.Context, p *mesh.Participant, c Change) answer {
	switch out, err := r.d.performAt(ctx, r.name, p, c); {
	case errors.Is(err, ErrUnavailable):
		return notOwner
	case err != nil: // Its node runs release 0.4, or the participant has just moved or left.
		var a answer
		order := &pb.Moderate{Identity: string(p.Identity), Order: commandToWire(c)}
		if !r.call(ctx, func() { a = r.moderate(order, false) }) {
			return notOwner
		}
		return a
	case out.Problem != 0:
		return answer{status: pb.Status_STATUS_INVALID, outcome: out}
	}
	return answer{status: pb.Status_STATUS_OK}
}

func timeoutOf(t Task) time.Duration {
	if c, ok := t.(Call); ok {
		return c.Timeout
	}
	return openTime
}

func (d *Directory) perform(ctx context.Context, room mesh.RoomName, id mesh.ParticipantID, t Task) (Outcome, bool) {
	if p, ok := d.deps.Handler.(Performer); ok && t != nil {
		return p.Perform(ctx, room, id, t)
	}
	return Outcome{}, false
}

// answerPerform executes a task for another node.
func (d *Directory) answerPerform(ctx context.Context, room mesh.RoomName, w *pb.Perform) answer {
	t := taskFromWire(w)
	if t == nil {
		return answer{status: pb.Status_STATUS_INVALID}
	}
	ctx, cancel := context.WithTimeout(ctx, timeoutOf(t)+taskMargin)
	defer cancel()
	if out, here := d.perform(ctx, room, mesh.ParticipantID(w.GetParticipant()), t); here {
		return answer{status: pb.Status_STATUS_OK, outcome: out}
	}
	return answer{status: pb.Status_STATUS_NO_PARTICIPANT}
}

func taskToWire(id mesh.ParticipantID, t Task) *pb.Perform {
	w := &pb.Perform{Participant: string(id)}
	switch t := t.(type) {
	case Call:
		w.Task = &pb.Perform_Call{Call: &pb.Call{Method: t.Method, Payload: t.Payload, Timeout: int64(t.Timeout)}}
	case Move:
		w.Task = &pb.Perform_Move{Move: &pb.Move{To: wire.EncodeRoom(t.To)}}
	case Forward:
		w.Task = &pb.Perform_Forward{Forward: &pb.Forward{To: string(t.To)}}
	case Change:
		w.Task = &pb.Perform_Change{Change: commandToWire(t).GetChange()}
	}
	return w
}

// taskFromWire returns nil for a task that only later releases know.
func taskFromWire(w *pb.Perform) Task {
	switch t := w.GetTask().(type) {
	case *pb.Perform_Call:
		return Call{Method: t.Call.GetMethod(), Payload: t.Call.GetPayload(), Timeout: min(time.Duration(t.Call.GetTimeout()), maxTaskTime)}
	case *pb.Perform_Move:
		return Move{To: wire.DecodeRoom(t.Move.GetTo())}
	case *pb.Perform_Forward:
		return Forward{To: mesh.RoomName(t.Forward.GetTo())}
	case *pb.Perform_Change:
		c, _ := commandFromWire(&pb.Order{Kind: &pb.Order_Change{Change: t.Change}}).(Change)
		return c
	}
	return nil
}

const maxTaskTime = 10 * time.Minute
