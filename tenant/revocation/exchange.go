package revocation

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/revocationpb"
)

const (
	service         = "revocation"
	maxMessageBytes = 1 << 20
	batchRecords    = 32768            // in one message
	questionTimeout = 10 * time.Second // for receiving a question and sending its answers
	maxParallel     = 256              // questions of one node at a time
)

// register adds the methods by which nodes exchange revocations.
func (s *Store) register() {
	svc := s.cluster.Service(service, cluster.Limits{RequestBytes: maxMessageBytes, AnswerBytes: maxMessageBytes, Parallel: maxParallel, WindowBytes: maxMessageBytes})
	s.store = cluster.NewMethod(svc, "store", questionTimeout, func(_ context.Context, _ mesh.NodeID, q *pb.Question) (*pb.Answer, error) {
		return nil, s.addEncoded(q.GetRecords())
	})
	s.exchange = cluster.NewTimedStreamMethod(svc, "exchange", questionTimeout, func(_ context.Context, _ mesh.NodeID, stream *cluster.Stream[pb.Answer, pb.Question]) error {
		q, err := stream.Receive()
		if err != nil {
			return err
		}
		return s.answer(q, stream.Send)
	})
}

func (s *Store) addEncoded(records []byte) error {
	list, err := parseRecords(records)
	if err != nil {
		return err
	}
	return s.add(list)
}

// tell sends revocations to nodes, and returns the results of those that have not confirmed them.
func (s *Store) tell(ctx context.Context, nodes []mesh.NodeID, list []record) []cluster.Result[pb.Answer] {
	results := s.store.CallAll(ctx, nodes, &pb.Question{Records: appendRecords(nil, list)})
	return slices.DeleteFunc(results, func(r cluster.Result[pb.Answer]) bool { return r.Err == nil })
}

// fetchFromPartner asks this node's partners in random order, until one answers.
func (s *Store) fetchFromPartner(ctx context.Context) {
	partners := cluster.Partners(s.cluster.Live(), s.cluster.Self())
	for _, i := range rand.Perm(len(partners)) {
		if s.fetch(ctx, partners[i]) {
			ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
			_ = s.deps.Store.Sync(ctx) // for those that it has committed meanwhile
			cancel()
			return
		}
	}
}

// fetch requests the revocations that another node has, and Raft may lack. It reports false if it should be repeated.
func (s *Store) fetch(ctx context.Context, peer mesh.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	stream, err := s.exchange.Open(ctx, peer)
	if err == nil {
		err = stream.Send(&pb.Question{})
	}
	for a := (&pb.Answer{More: true}); err == nil && a.GetMore(); {
		if a, err = stream.Receive(); err == nil {
			err = s.addEncoded(a.GetRecords())
		}
	}
	if err != nil {
		s.log.Debug("could not ask for revocations", "node", string(peer), "err", err)
	}
	return err == nil
}

// answer stores the records of a question, or else sends those that Raft may lack. Release 0.4 sends all.
func (s *Store) answer(q *pb.Question, send func(*pb.Answer) error) error {
	if len(q.GetRecords()) > 0 {
		if err := s.addEncoded(q.GetRecords()); err != nil {
			return err
		}
		return send(&pb.Answer{})
	}
	var list []record
	for r := range s.deps.Store.Pending(keyPrefix) {
		list = append(list, recordOf(r))
	}
	for {
		n := min(len(list), batchRecords)
		a := &pb.Answer{Records: appendRecords(nil, list[:n]), More: len(list) > n}
		if err := send(a); err != nil || !a.More {
			return err
		}
		list = list[n:]
	}
}
