package previous

import (
	"context"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// A response of the previous release comes in parts. A part ends when it has partBytes, or partRecords participants or rooms.
const (
	partBytes   = 256 << 10
	partRecords = 4096
)

// directoryRequest is the pipe of a request to a node of the previous release. The streams keep the order, so it needs no position in the feed.
type directoryRequest struct {
	ctx     context.Context //nolint:containedctx // It ends the request.
	streams *directoryStreams
	peer    mesh.NodeID
	id      uint64
	space   int          // It is the number of bytes that further parts may have.
	got     *pb.Response // It has the parts so far.
	done    chan struct{}
}

func (d *directoryStreams) open(ctx context.Context, peer mesh.NodeID, r cluster.Route) (cluster.Pipe, error) {
	if r.Method != "request" {
		return nil, fmt.Errorf("%w: upgrade it", cluster.ErrUnknown)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lastID++
	q := &directoryRequest{ctx: ctx, streams: d, peer: peer, id: d.lastID, space: r.Limits.AnswerBytes, got: new(pb.Response), done: make(chan struct{})}
	d.pending[q.id] = q
	context.AfterFunc(ctx, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.pending, q.id)
	})
	return q, nil
}

func (q *directoryRequest) Send(b []byte) error {
	var req pb.Request
	if err := unwrapOrdered(b, &req); err != nil {
		return err
	}
	return q.streams.sendFrame(q.peer, &pb.Frame{Room: req.GetRoom(), Body: &pb.Frame_Request{Request: &pb.Request{Id: q.id, Ask: req.GetAsk()}}})
}

func (q *directoryRequest) Receive() ([]byte, error) {
	select {
	case <-q.done:
	case <-q.ctx.Done():
		return nil, context.Cause(q.ctx)
	}
	if q.space < 0 {
		return nil, fmt.Errorf("%w: the response is too large", cluster.ErrLimit)
	}
	return wrapOrdered(q.got)
}

func (*directoryRequest) CloseSend() error { return nil }

// collect takes a part of a response.
func (d *directoryStreams) collect(peer mesh.NodeID, part *pb.Response, bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	q := d.pending[part.GetId()]
	if q == nil || q.peer != peer {
		return
	}
	q.got.Participants, q.got.Rooms = append(q.got.Participants, part.GetParticipants()...), append(q.got.Rooms, part.GetRooms()...)
	part.Participants, part.Rooms = q.got.Participants, q.got.Rooms
	if q.got, q.space = part, q.space-bytes; !part.GetMore() || q.space < 0 {
		delete(d.pending, q.id)
		close(q.done)
	}
}

func (d *directoryStreams) handle(r cluster.Route, h cluster.Handler) {
	if r.Method == "request" {
		d.route, d.serve = r, h
	}
}

// answer serves a request in the background. One that the service refuses gets no response, and its sender repeats it.
func (d *directoryStreams) answer(peer mesh.NodeID, room string, req *pb.Request) {
	b, err := wrapOrdered(&pb.Request{Room: room, Ask: req.GetAsk()})
	if err != nil || d.serve == nil {
		return
	}
	d.feed.Spawn(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, d.route.Timeout)
		defer cancel()
		_ = d.serve(ctx, peer, received{directoryResponse{d, peer, req.GetId()}, b})
	})
}

// directoryResponse is the pipe of a request from a node of the previous release.
type directoryResponse struct {
	streams *directoryStreams
	peer    mesh.NodeID
	id      uint64
}

func (r directoryResponse) Send(b []byte) error {
	var whole pb.Response
	if err := unwrapOrdered(b, &whole); err != nil {
		return err
	}
	for more := true; more; {
		part := &pb.Response{Id: r.id, Status: whole.GetStatus()}
		part.Participants, whole.Participants = cutPart(whole.GetParticipants())
		part.Rooms, whole.Rooms = cutPart(whole.GetRooms())
		if more = len(whole.GetParticipants())+len(whole.GetRooms()) > 0; !more {
			part.Room, part.Outcome = whole.GetRoom(), whole.GetOutcome()
		}
		part.More = more
		if err := r.streams.sendFrame(r.peer, &pb.Frame{Body: &pb.Frame_Response{Response: part}}); err != nil {
			return err
		}
	}
	return nil
}

func (directoryResponse) Receive() ([]byte, error) { return nil, io.EOF }
func (directoryResponse) CloseSend() error         { return nil }

func cutPart[M proto.Message](records []M) (part, rest []M) {
	n := 0
	for size := 0; n < min(len(records), partRecords); n++ {
		if size += proto.Size(records[n]); size > partBytes && n > 0 {
			break
		}
	}
	return records[:n], records[n:]
}

func (d *directoryStreams) sendFrame(peer mesh.NodeID, f *pb.Frame) error {
	f.Version = frameVersion
	b, err := proto.Marshal(f)
	if err == nil {
		d.Send(peer, b, "")
	}
	return err
}

func wrapOrdered(m proto.Message) ([]byte, error) {
	b, err := proto.Marshal(m)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&clusterpb.Ordered{Message: b})
}

func unwrapOrdered(b []byte, m proto.Message) error {
	var ordered clusterpb.Ordered
	if err := proto.Unmarshal(b, &ordered); err != nil {
		return err
	}
	return proto.Unmarshal(ordered.GetMessage(), m)
}
