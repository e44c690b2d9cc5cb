package bridge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/raft"
)

// lateTable catches up, and gets its record, after a number of calls.
type lateTable struct {
	recordTable
	calls   int
	changed chan struct{}
	all     []raft.Record
}

func (l *lateTable) step() {
	if l.calls--; l.calls == 0 {
		close(l.changed)
		l.changed, l.all = make(chan struct{}), []raft.Record{{Key: "revoked"}}
	}
}

func (l *lateTable) CaughtUp() bool {
	defer l.step()
	return l.all != nil
}

func (l *lateTable) Records() ([]raft.Record, bool, <-chan struct{}) {
	defer l.step()
	return l.all, true, l.changed
}

// Whenever the table catches up, a reader either gets all its records or is woken.
func TestReadDoesNotMissTheCatchUp(t *testing.T) {
	for calls := 1; calls <= 4; calls++ {
		table, read := &lateTable{calls: calls, changed: make(chan struct{})}, 0
		caughtUp, changed := Records{table}.Read(func(string, string) { read++ })
		if caughtUp {
			require.Equal(t, 1, read, "after %d calls", calls)
			continue
		}
		for table.calls > 0 {
			table.step()
		}
		select {
		case <-changed:
		default:
			t.Errorf("a catch-up after %d calls wakes nobody", calls)
		}
	}
}
