package raft

import (
	"sync"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// pipelineAnswers is far more than Raft leaves unread while it works.
const pipelineAnswers = 128

// raftTransport keeps Raft's pipelines from blocking for ever. In hashicorp/raft v1.7.3 (replication.go) pipelineDecode stops reading answers
// after a refusal, while pipelineSend may wait for one to be read. Then that follower gets no more entries, and Shutdown does not return.
type raftTransport struct {
	*raft.NetworkTransport
	progress *progress // see progress.go
	store    *store
	requests chan raft.RPC                            // see screenLoop
	retry    func(to raft.ServerID, term uint64) bool // see retryAppend
}

// AppendEntriesPipeline implements raft.Transport.
func (t raftTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := &pipeline{AppendPipeline: inner, answers: make(chan raft.AppendFuture, pipelineAnswers), closed: make(chan struct{})}
	go p.read(func(a raft.AppendFuture) { t.progress.answered(mesh.NodeID(id), 0, a.Request(), a.Response()) })
	return p, nil
}

// pipeline reads answers whether or not Raft does.
type pipeline struct {
	raft.AppendPipeline
	answers chan raft.AppendFuture
	closed  chan struct{}
	once    sync.Once
}

func (p *pipeline) read(answered func(raft.AppendFuture)) {
	for {
		select {
		case <-p.closed:
			return
		case answer := <-p.AppendPipeline.Consumer():
			if answer.Error() == nil {
				answered(answer)
			}
			select {
			case p.answers <- answer:
			default:
				_ = p.Close() // Raft's next request fails, and it opens another pipeline
			}
		}
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}
