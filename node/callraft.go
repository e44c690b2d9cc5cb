package node

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/calls"
	"github.com/meridian-sfu/meridian/gossip/ownership"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const callsKeyPrefix = "calls/"

// callRaft gives package calls its records in the ownership group.
type callRaft struct {
	group   *ownership.Ownership
	members func() []mesh.NodeInfo

	mu      sync.Mutex
	view    *calls.RaftView // guarded by mu; nil before the first call
	changed <-chan struct{} // guarded by mu; closed when view is outdated
}

var _ calls.Raft = (*callRaft)(nil)

// View implements calls.Raft.
func (r *callRaft) View() *calls.RaftView {
	r.mu.Lock()
	defer r.mu.Unlock()
	caughtUp := r.group.CaughtUp() // It is read first, so that it never vouches for earlier records.
	select {
	case <-r.changed:
	default:
		if r.view != nil && r.view.CaughtUp == caughtUp {
			return r.view
		}
	}
	all, _, changed := r.group.Records()
	r.view, r.changed = &calls.RaftView{Records: map[string]calls.RaftRecord{}, CaughtUp: caughtUp}, changed
	for _, record := range all {
		if key, ok := strings.CutPrefix(record.Key, callsKeyPrefix); ok {
			r.view.Records[key] = calls.RaftRecord{Version: record.Version, Data: record.Data}
		}
	}
	return r.view
}

// Put implements calls.Raft.
func (r *callRaft) Put(ctx context.Context, key string, record calls.RaftRecord) (bool, error) {
	err := r.group.Put(ctx, ownership.Record{Key: callsKeyPrefix + key, Version: record.Version, Data: record.Data})
	if errors.Is(err, ownership.ErrStaleVersion) {
		return false, nil
	}
	return err == nil, err
}

// Mixed implements calls.Raft.
func (r *callRaft) Mixed() bool {
	return slices.ContainsFunc(r.members(), func(m mesh.NodeInfo) bool { return m.Protocol == 0 })
}
