package survey

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/surveypb"
)

const (
	service          = "survey"
	maxQuestionBytes = 1 << 10
	maxAnswerBytes   = 1 << 20
	questionTimeout  = 5 * time.Second // for receiving a question and sending its answer
	maxParallel      = 64              // questions of one node at a time
)

// Config configures a Survey.
type Config struct {
	// Timeout limits the time that Ask waits for answers. Default 2 s: enough to connect across an ocean and to send the question.
	Timeout time.Duration
	// Keep is how long answers are reused for further calls of Ask. Default 1 s.
	Keep time.Duration
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return Config{Timeout: 2 * time.Second, Keep: time.Second} }

// Deps holds the functions of the node that a Survey uses. They are called concurrently.
type Deps struct {
	Cluster *cluster.Cluster
	// View returns this node's view of itself and, unless room is empty, of that room. At most 1 MiB.
	View func(room mesh.RoomName) []byte
	// Usage returns the history of this node's load. At most 1 MiB. Nil: the node has none.
	Usage func() ([]byte, error)
}

// Answer contains the view of one node, or the reason why there is none.
type Answer struct {
	Node    mesh.NodeID
	View    []byte
	Problem string
}

// Survey queries other nodes and answers their queries. It is safe for concurrent use.
type Survey struct {
	cfg         Config
	deps        Deps
	log         *slog.Logger
	view, usage *cluster.Method[pb.Question, pb.Answer]

	mu      sync.Mutex
	queries map[question]*query // guarded by mu
}

// question is what a query asks for.
type question struct {
	method *cluster.Method[pb.Question, pb.Answer]
	room   mesh.RoomName
}

// query is one request to all nodes.
type query struct {
	done     chan struct{} // closed when answers is complete
	finished time.Time     // when answers was complete; written before done is closed
	answers  []Answer
}

// New returns a Survey. It answers other nodes as soon as the network runs.
func New(cfg Config, deps Deps, log *slog.Logger) *Survey {
	s := &Survey{cfg: cfg, deps: deps, log: log, queries: map[question]*query{}}
	limits := cluster.Limits{RequestBytes: maxQuestionBytes, AnswerBytes: maxAnswerBytes, Parallel: maxParallel}
	served := s.deps.Cluster.Service(service, limits)
	s.view = cluster.NewMethod(served, "view", max(questionTimeout, cfg.Timeout), s.answer)
	s.usage = cluster.NewMethod(served, "usage", max(questionTimeout, cfg.Timeout), s.answerUsage)
	return s
}

// Ask returns the views of all nodes including this one, sorted by node. Nodes that are down or silent have a problem instead. room may
// be empty. The result is shared, so it must not be changed. Ask fails only if ctx ends.
func (s *Survey) Ask(ctx context.Context, room mesh.RoomName) ([]Answer, error) {
	return s.ask(ctx, question{s.view, room})
}

// AskUsage is Ask for what Deps.Usage returns on each node.
func (s *Survey) AskUsage(ctx context.Context) ([]Answer, error) {
	return s.ask(ctx, question{method: s.usage})
}

func (s *Survey) ask(ctx context.Context, what question) ([]Answer, error) {
	q, started := s.findOrStart(what, time.Now())
	if started {
		// Other calls may wait for the same answers, so the query continues if ctx ends.
		all, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.Timeout)
		defer cancel()
		q.answers = s.queryAll(all, what)
		q.finished = time.Now()
		close(q.done)
	}
	select {
	case <-q.done:
		return q.answers, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// findOrStart returns a query for the question: one that is in progress or recent enough, or a new one that the caller has to execute.
func (s *Survey) findOrStart(what question, now time.Time) (q *query, started bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, old := range s.queries {
		select {
		case <-old.done:
			if now.Sub(old.finished) >= s.cfg.Keep {
				delete(s.queries, name)
			}
		default:
		}
	}
	if q = s.queries[what]; q != nil {
		return q, false
	}
	q = &query{done: make(chan struct{})}
	s.queries[what] = q
	return q, true
}

func (s *Survey) queryAll(ctx context.Context, what question) (answers []Answer) {
	answered, missing := what.method.Gather(ctx, &pb.Question{Room: string(what.room)})
	for _, r := range answered {
		answers = append(answers, Answer{Node: r.Node, View: r.Answer.GetView()})
	}
	for _, m := range missing {
		answers = append(answers, Answer{Node: m.Node, Problem: m.Problem})
	}
	slices.SortFunc(answers, func(a, b Answer) int { return cmp.Compare(a.Node, b.Node) })
	return answers
}

// answer returns the view that a node asks for.
func (s *Survey) answer(_ context.Context, peer mesh.NodeID, q *pb.Question) (_ *pb.Answer, err error) {
	defer func() {
		if err != nil {
			s.log.Warn("query of another node not answered", "node", string(peer), "err", err)
		}
	}()
	var room mesh.RoomName
	if q.GetRoom() != "" {
		if room, err = mesh.ParseQualifiedRoom(q.GetRoom()); err != nil {
			return nil, err
		}
	}
	view := s.deps.View(room)
	if len(view) > maxAnswerBytes-16 { // This leaves room for the encoding.
		return nil, fmt.Errorf("survey: the view has %d bytes: %w", len(view), cluster.ErrLimit)
	}
	return &pb.Answer{View: view}, nil
}

func (s *Survey) answerUsage(context.Context, mesh.NodeID, *pb.Question) (*pb.Answer, error) {
	if s.deps.Usage == nil {
		return nil, cluster.ErrUnknown
	}
	history, err := s.deps.Usage()
	return &pb.Answer{View: history}, err
}
