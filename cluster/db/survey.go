package db

import (
	"context"
	"net"
	"os"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file has what the replicas say to each other, and to nodes that have none.

const (
	replicationService = "database.raft"
	standingTimeout    = 3 * time.Second
)

// standing is a node's answer about its copy.
type standing struct {
	raft.Standing
	Undecided bool      `json:"undecided,omitzero"` // it has a file that it has not opened yet
	Damaged   bool      `json:"damaged,omitzero"`
	Closing   bool      `json:"closing,omitzero"` // it writes nothing more
	Known     Placement `json:"known,omitzero"`
}

func (d *DB) addReplication() {
	service := d.cluster.Service(d.cfg.named(replicationService), cluster.Limits{
		RequestBytes: 2 * cluster.ChunkBytes, AnswerBytes: 2 * cluster.ChunkBytes, Parallel: 64, WindowBytes: 16 << 20,
	})
	d.streams = cluster.NewConnMethod(service, "raft", d.accept)
	d.standing = cluster.NewMethod(service, "standing", standingTimeout, d.answerStanding)
}

func (d *DB) accept(peer mesh.NodeID, stream net.Conn) {
	if c := d.local.Load(); c != nil {
		c.replica.Accept(peer, stream)
		return
	}
	_ = stream.Close() // The leader dials again.
	if !d.invited.Swap(true) {
		wait.Wake(d.changed)
	}
}

func (d *DB) answerStanding(ctx context.Context, peer mesh.NodeID, q *raft.Question) (*standing, error) {
	s := &standing{Closing: d.closing.Load(), Known: d.Placement()}
	if c := d.local.Load(); c != nil {
		s.Standing, s.Damaged = c.replica.Answer(ctx, peer, *q), c.file.Damaged()
	} else {
		s.Undecided = !d.IsPostgres() && !d.offers.Load() && hasContent(d.cfg.file())
	}
	return s, nil
}

func hasContent(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Size() > 0
}

// askReplica is raft.ReplicaDeps.Ask.
func (d *DB) askReplica(ctx context.Context, node mesh.NodeID, q raft.Question) (raft.Standing, error) {
	s, err := d.standing.Call(ctx, node, &q)
	if err != nil {
		return raft.Standing{}, err
	}
	return s.Standing, nil
}

// survey asks some nodes, and returns the answers. A replica of another group counts as none.
func (d *DB) survey(ctx context.Context, nodes []mesh.NodeID, group string) map[mesh.NodeID]*standing {
	answers := map[mesh.NodeID]*standing{}
	for _, r := range d.standing.CallAll(ctx, nodes, new(raft.Question)) {
		if r.Err != nil {
			continue
		}
		if d.learn(r.Answer.Known); r.Answer.Group != group {
			r.Answer.Standing = raft.Standing{}
		}
		answers[r.Node] = r.Answer
	}
	return answers
}
