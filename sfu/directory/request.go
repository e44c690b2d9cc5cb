package directory

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

const (
	answerTimeout = time.Second            // until a request without an answer is repeated
	retryInterval = 100 * time.Millisecond // until a request is repeated that did not reach the owner
)

// answer is the owner's response to a request.
type answer struct {
	status       pb.Status
	room         mesh.Room
	participants []mesh.Participant
	rooms        []RoomFigures
	outcome      Outcome
	commanded    mesh.NodeID       // got a command for the request; not sent to peers
	toChange     *mesh.Participant // has yet to get the request's Change, by changeAt; not sent to peers
}

// notOwner is the answer after which a request is repeated.
var notOwner = answer{status: pb.Status_STATUS_NOT_OWNER}

// call sends a request to the room's owner, wherever it is, and repeats it until there is an answer or ctx ends.
func (d *Directory) call(ctx context.Context, name mesh.RoomName, req *pb.Request) (answer, error) {
	if err := name.Check(); err != nil {
		return answer{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := wire.Check(frameOf(name, req), d.self); err != nil {
		return answer{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	for {
		a, err := d.callOnce(ctx, name, req)
		switch {
		case err != nil:
			return answer{}, err
		case a.status == pb.Status_STATUS_OK:
			return a, nil
		case a.status == pb.Status_STATUS_NO_PARTICIPANT:
			return answer{}, ErrNoParticipant
		case a.status == pb.Status_STATUS_INVALID && a.outcome.Problem != 0:
			return answer{}, &RefusedError{a.outcome.Text}
		case a.status == pb.Status_STATUS_INVALID:
			return answer{}, ErrInvalid
		case a.status == pb.Status_STATUS_FULL && changesSettings(req):
			return answer{}, noSpace(a.outcome.Text)
		}
		if wait.For(ctx, retryInterval); ctx.Err() != nil {
			return answer{}, fmt.Errorf("%w: %w", ErrUnavailable, context.Cause(ctx))
		}
	}
}

// callOnce sends a request to the owner once. STATUS_NOT_OWNER means that it should be repeated.
func (d *Directory) callOnce(ctx context.Context, name mesh.RoomName, req *pb.Request) (answer, error) {
	o, ok := d.deps.Owners.Lookup(name)
	r := d.find(name)
	if !ok && r == nil {
		a, err := d.callOpener(ctx, name, req)
		if req.GetList() != nil { // A recording may be about to start here.
			d.hear(name, a.room.Regions)
		}
		return a, err
	}
	if ok && !d.cluster.Alive(o.Node) && !d.cluster.Quorum() && moderates(req) {
		return d.callEdges(ctx, name, req), nil
	}
	if ok && r == nil {
		o = d.takeOver(ctx, name, o)
		if pin := pinOf(o); !d.cluster.Alive(o.Node) && !d.cluster.Inside(pin, d.self) {
			var err error
			if o.Node, err = d.deputy(name, pin); err != nil {
				return answer{}, err
			}
		}
	}
	if ok && o.Node != d.self {
		return d.callPeer(ctx, o.Node, name, req, d.timeoutFor(req))
	}
	if r == nil {
		r, _ = d.enterRoom(name)
	}
	return r.request(ctx, req), nil
}

// timeoutFor returns the time after which a request to an owner is repeated. The list of a large room takes a while, and so does a commit.
func (d *Directory) timeoutFor(req *pb.Request) time.Duration {
	order := req.GetModerate().GetOrder()
	if req.GetList() != nil || changesSettings(req) || order.GetEvict() != nil || enlarges(order) {
		return d.cfg.CallTimeout
	}
	return answerTimeout
}

// callPeer sends a request to a node once. It returns STATUS_NOT_OWNER also if no valid answer arrives within timeout.
func (d *Directory) callPeer(ctx context.Context, node mesh.NodeID, name mesh.RoomName, req *pb.Request, timeout time.Duration) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if changesSettings(req) {
		release, err := d.awaitTurn(ctx, node, name, req)
		if err != nil {
			return notOwner, nil
		}
		defer release()
	}
	w, err := d.requests.Call(ctx, node, &pb.Request{Room: string(name), Ask: req.GetAsk()})
	switch {
	case errors.Is(err, cluster.ErrLimit):
		return answer{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	case errors.Is(err, cluster.ErrInvalid):
		return answer{status: pb.Status_STATUS_INVALID}, nil
	case err == nil && d.accepts(node, &pb.Frame{Version: wire.Version, Body: &pb.Frame_Response{Response: w}}):
		return answerFromWire(w), nil
	}
	return notOwner, nil
}

// serveRequest answers the request of a peer.
func (d *Directory) serveRequest(ctx context.Context, peer mesh.NodeID, req *pb.Request) (*pb.Response, error) {
	name := mesh.RoomName(req.GetRoom())
	var a answer
	switch {
	case !d.accepts(peer, frameOf(name, req)):
		a.status = pb.Status_STATUS_INVALID
	case req.GetRooms() != nil:
		a = d.answerRooms(req.GetRooms().GetNames())
	case req.GetConfirm() != nil:
		a = d.answerConfirm(ctx, name, req)
	case req.GetPerform() != nil:
		a = d.answerPerform(ctx, name, req.GetPerform())
	default:
		if a, served := d.serveOutsider(ctx, peer, name, req); served {
			return a.toWire(), nil
		}
		r := d.find(name)
		if r == nil {
			r = d.adopt(name)
		}
		a = r.request(ctx, req)
	}
	return a.toWire(), nil
}

// frameOf returns a request in the form in which package wire checks it.
func frameOf(name mesh.RoomName, req *pb.Request) *pb.Frame {
	return &pb.Frame{Version: wire.Version, Room: string(name), Body: &pb.Frame_Request{Request: req}}
}

func (a *answer) toWire() *pb.Response {
	w := &pb.Response{
		Status: a.status, Room: wire.EncodeRoom(a.room), Outcome: &pb.Outcome{Problem: a.outcome.Problem, Text: a.outcome.Text, Payload: a.outcome.Payload},
	}
	for _, p := range a.participants {
		w.Participants = append(w.Participants, wire.EncodeParticipant(p))
	}
	for _, f := range a.rooms {
		w.Rooms = append(w.Rooms, &pb.RoomFigures{Room: wire.EncodeRoom(f.Room), Participants: f.Participants, Publishers: f.Publishers})
	}
	return w
}

func answerFromWire(w *pb.Response) answer {
	a := answer{
		status: w.GetStatus(), room: wire.DecodeRoom(w.GetRoom()),
		outcome: Outcome{w.GetOutcome().GetProblem(), w.GetOutcome().GetText(), w.GetOutcome().GetPayload()},
	}
	for _, p := range w.GetParticipants() {
		a.participants = append(a.participants, wire.DecodeParticipant(p))
	}
	for _, f := range w.GetRooms() {
		a.rooms = append(a.rooms, RoomFigures{Room: wire.DecodeRoom(f.GetRoom()), Participants: f.GetParticipants(), Publishers: f.GetPublishers()})
	}
	return a
}

// request executes a request in the room's goroutine. Its changes are sent before it returns. r may be nil.
func (r *room) request(ctx context.Context, req *pb.Request) answer {
	if changesSettings(req) {
		return r.commit(ctx, req)
	}
	var a answer
	if !r.call(ctx, func() { a = r.perform(req) }) {
		return notOwner
	}
	switch {
	case a.status != pb.Status_STATUS_OK:
	case a.toChange != nil:
		c, _ := commandFromWire(req.GetModerate().GetOrder()).(Change)
		return r.changeAt(ctx, a.toChange, c)
	case req.GetModerate().GetOrder().GetEvict() != nil && a.commanded != r.d.self: // The command must not be lost with this node.
		if r.d.frames.Sync(ctx, []mesh.NodeID{a.commanded}, 1) == 0 {
			return notOwner
		}
	case req.GetEndRoom() != nil && a.room.ID == "": // A claim in progress must not open the room after the answer.
		select {
		case <-r.done:
		case <-ctx.Done():
			return notOwner
		}
	}
	return a
}

// perform executes a request. Only the owner may do so, or the node with a provisional room; any node lists its mirror, or confirms.
func (r *room) perform(req *pb.Request) answer {
	if req.GetConfirm() != nil && !r.over() {
		return answer{status: pb.Status_STATUS_OK, room: r.meta}
	}
	if req.GetList().GetMirror() && !r.over() {
		return answer{status: pb.Status_STATUS_OK, room: r.meta, participants: r.roster.Except("")}
	}
	if r.attachment.direct && !r.over() && !r.d.cluster.Quorum() {
		return r.standIn(req)
	}
	if r.currentRole() == RoleEdge || r.sequencer.releasing || r.over() {
		return notOwner
	}
	a := answer{status: pb.Status_STATUS_OK}
	switch ask := req.GetAsk().(type) {
	case *pb.Request_Moderate:
		a = r.moderate(ask.Moderate, true)
	case *pb.Request_SetMetadata:
		meta := r.meta
		meta.Metadata = ask.SetMetadata.GetMetadata()
		meta.Version++
		r.setMeta(meta)
	case *pb.Request_Create:
		r.configure(wire.DecodeRoom(ask.Create))
	case *pb.Request_Seat:
		if !r.sequencer.hasSeat(mesh.Identity(ask.Seat.GetIdentity()), ask.Seat.GetTake()) {
			a.status = pb.Status_STATUS_FULL
		}
	case *pb.Request_Recall:
		r.mu.Lock()
		if p, ok := r.rememberedLocked(mesh.Identity(ask.Recall.GetIdentity()), ask.Recall.GetProfile()); ok {
			a.participants = []mesh.Participant{p}
		}
		r.mu.Unlock()
	case *pb.Request_EndRoom:
		r.dissolve()
	case *pb.Request_List:
		a.participants = r.roster.Except("")
	case *pb.Request_Send:
		m := wire.DecodeData(ask.Send)
		r.messages.send(m)
		if r.roster.AddressedAt(r.d.self, m.Destinations) {
			r.d.deps.Handler.Data(r.name, m)
		}
	default:
		a.status = pb.Status_STATUS_INVALID
	}
	a.room = r.meta
	return a
}

// moderate sends a command. With checked, it leaves a Change that may be refused to the caller.
func (r *room) moderate(m *pb.Moderate, checked bool) answer {
	c := commandFromWire(m.GetOrder())
	if c == nil {
		return answer{status: pb.Status_STATUS_INVALID}
	}
	p, ok := r.roster.First(mesh.Identity(m.GetIdentity()))
	if !ok {
		return answer{status: pb.Status_STATUS_NO_PARTICIPANT}
	}
	if checked && enlarges(m.GetOrder()) {
		return answer{status: pb.Status_STATUS_OK, toChange: &p}
	}
	r.command(p.Node, p.ID, c)
	return answer{status: pb.Status_STATUS_OK, commanded: p.Node}
}
