package raft

import (
	"context"
	"errors"
	"fmt"
	"math"
)

// barrier passes through the log of any release and changes nothing, because no room has that epoch.
var barrier = command{kind: opRelease, room: "barrier", epoch: math.MaxUint64}

// Sync returns when this node's view has all that was committed before the call, so that a read after it is linearizable. It costs one
// entry of the log, and returns errors like Claim.
func (o *Ownership) Sync(ctx context.Context) error {
	_, err := o.sync(ctx)
	return err
}

// CaughtUp reports whether the view has all that was committed before this node started. It stays true without a quorum, and is false
// again only while the node changes to another group. It does not block.
func (o *Ownership) CaughtUp() bool {
	cluster := o.clusterID()
	o.view.mu.Lock()
	defer o.view.mu.Unlock()
	return cluster != "" && o.view.caughtUp == cluster
}

// sync commits a barrier, waits until the view has it, and returns the leader's answer.
func (o *Ownership) sync(ctx context.Context) (answer, error) {
	a, err := o.call(ctx, barrier)
	if err != nil && !errors.Is(err, ErrStaleEpoch) {
		return a, err
	}
	reached, first := false, false
	o.view.waitFor(ctx, func(v *view) bool {
		reached = v.cluster == a.cluster && v.index >= a.index
		if first = reached && v.caughtUp != v.cluster; first {
			v.caughtUp = v.cluster
		}
		return reached
	})
	if first {
		o.records.Wake()
	}
	if !reached {
		return a, fmt.Errorf("%w: %w", ErrNoLeader, ctx.Err())
	}
	return a, nil
}
