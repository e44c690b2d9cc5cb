package agents

import (
	"context"
	"errors"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
)

// This file exchanges jobs with other nodes.

const (
	service     = "agents"
	version     = 1
	callWait    = 5 * time.Second
	maxCallSize = 2 << 20 // bytes: metadata of a room, a participant and a dispatch
	maxGroups   = 4096    // in one Supply
)

// news is what a worker's node tells the owner of a room.
type news uint8

const (
	newsGone news = iota // the worker or its process is gone
	newsDone             // the job is done
)

// register adds the calls between nodes, and the feed that tells them of each other's workers.
func (a *Agents) register() {
	s := a.cluster.Service(service, cluster.Limits{RequestBytes: maxCallSize, AnswerBytes: maxCallSize, Parallel: 2 * maxCalls, WindowBytes: 256 << 10})
	a.method = cluster.NewMethod(s, "call", offerWait, func(ctx context.Context, _ mesh.NodeID, c *pb.Call) (*pb.Outcome, error) {
		return a.execute(ctx, c), nil
	})
	a.supplies = cluster.NewFeed(s, "supply", cluster.FeedConfig[pb.Supply]{
		Messages: 64, Bytes: 2 * maxCallSize, Resync: a.announceAgain, Lost: a.forget,
		Receive: func(_ context.Context, peer mesh.NodeID, s *pb.Supply) { a.heard(peer, s) },
	})
	a.cluster.Subscribe(func(c cluster.Change) {
		if !c.Live {
			a.forget(c.Node)
		}
	})
}

// call executes a call at a node, which may be this one. Errors of the other side are returned with its text, beside its outcome.
func (a *Agents) call(ctx context.Context, node mesh.NodeID, c *pb.Call) (*pb.Outcome, error) {
	c.Version = version
	if c.GetOffer() == nil { // Workers may think about an offer for longer.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callWait)
		defer cancel()
	}
	ask := a.method.CallPatiently
	if c.GetOffer() != nil || c.GetChange() != nil { // Another node can take the job, or the room.
		ask = a.method.Call
	}
	out, err := ask(ctx, node, c)
	if out.GetProblem() != "" {
		err = errors.New(out.GetProblem())
	}
	return out, err
}

// execute does what a node asks for.
func (a *Agents) execute(ctx context.Context, c *pb.Call) *pb.Outcome {
	out := new(pb.Outcome)
	var err error
	switch body := c.GetBody().(type) {
	case *pb.Call_Offer:
		var job livekit.Job
		if err = proto.Unmarshal(body.Offer.GetJob(), &job); err == nil {
			out.Worker, out.Identity, err = a.employ(ctx, &job, body.Offer)
			out.Terminated, out.PassedOver = errors.Is(err, errTerminated), errors.Is(err, errPassedOver)
		}
	case *pb.Call_Joined:
		a.joined(body.Joined.GetWorker())
	case *pb.Call_Stop:
		a.dismiss(body.Stop)
	case *pb.Call_News:
		a.learn(body.News)
	case *pb.Call_Change:
		var l dispatch.List
		var text string
		if l, err = a.changeOwn(body.Change); err == nil {
			text, err = l.Text()
			out.List = []byte(text)
		}
	default:
		err = errors.New("this release does not know the call")
	}
	if err != nil {
		out.Problem = err.Error()
	}
	return out
}

// learn takes news of a job in a room that this node owns.
func (a *Agents) learn(n *pb.News) {
	room := mesh.RoomName(n.GetRoom())
	a.mu.Lock()
	p := a.plans[room]
	if p != nil {
		what := newsGone
		if !n.GetGone() && livekit.JobStatus(n.GetStatus()) == livekit.JobStatus_JS_SUCCESS { // #nosec G115 -- a small number
			what = newsDone
		}
		p.reported(time.Now(), n.GetJob(), n.GetWorker(), what)
	}
	a.mu.Unlock()
	a.Changed(room)
}
