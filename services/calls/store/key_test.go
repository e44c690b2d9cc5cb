package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

func TestCallsOfAKey(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		id := call.NewRequestID("alice", "key", nil)
		calls := []*call.Record{talk(1, "alice", "bob"), talk(2, "alice", "bob"), talk(3, "alice", "bob")}
		calls[0].Remember(id)
		calls[1].Remember(id)
		calls[2].Remember(call.NewRequestID("alice", "other", nil))
		d.do(Request{Journal: &Journal{Calls: calls}})
		q := Query{User: "alice", Key: id.Key(), Limit: 9}
		require.Len(t, d.do(Request{Calls: &q}).Calls, 2)
		q.Since = calls[1].StartedAt
		found := d.do(Request{Calls: &q}).Calls
		require.Len(t, found, 1)
		require.Equal(t, calls[1].ID, found[0].ID)
	})
}
