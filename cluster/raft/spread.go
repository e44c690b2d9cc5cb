package raft

import "context"

// spreadLoop informs followers of a commit at once if no further log entry does so. Raft by itself informs them only with the next
// entry or after Config.CommitTimeout, but a node that is asked about a new room must know it without delay.
func (o *Ownership) spreadLoop(ctx context.Context) {
	r, _, err := o.running()
	if err != nil {
		return
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.news:
			_ = r.Barrier(barrierTimeout).Error() // writes an empty entry; if it fails, CommitTimeout applies
		}
	}
}

// spread is called after each commit.
func (o *Ownership) spread() {
	if len(o.committed) > 0 {
		return // the next commit informs them
	}
	select {
	case o.news <- struct{}{}:
	default:
	}
}
