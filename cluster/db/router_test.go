package db

import (
	"context"
	"encoding/json"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/clustertest"
)

const (
	placed           = `"keeper":{"node":"b","since":"2026-12-01T00:00:00Z"},"adopted":3,"checkpoint":7,"had_database":true`
	usageRequest     = `{"database":{"now":"0001-01-01T00:00:00Z","usage":{"fold":"2026-01-01"}},"known":{` + placed + `},"wait_ms":5}`
	timelinesRequest = `{"database":{"now":"0001-01-01T00:00:00Z","project":"shop","sessions":{"project":"shop"}},"known":{"interim":{"node":"a"}}}`
)

func TestMessagesKeepTheirJSON(t *testing.T) {
	same := func(text string, message any) {
		require.NoError(t, json.Unmarshal([]byte(text), message))
		got, err := json.Marshal(message)
		require.NoError(t, err)
		require.JSONEq(t, text, string(got))
	}
	same(usageRequest, new(request[bulkRequest]))
	same(timelinesRequest, new(request[bulkRequest]))
	same(`{"database":{"unconfirmed":true,"sessions":{},"usage":{}},"problem":"full",`+placed+`}`, new(answer[bulkResponse]))
}

// noQuorum is a Raft group that takes no record.
type noQuorum struct{}

func (noQuorum) View() *RaftView { return &RaftView{CaughtUp: true} }

func (noQuorum) Put(context.Context, string, RaftRecord) (bool, error) { return false, errNotCaughtUp }

// No request of another node crashes this one.
func FuzzRequests(f *testing.F) {
	for _, seed := range []string{usageRequest, timelinesRequest, `{}`, `{"database":{}}`, `{"database":{"sessions":{"write":[{}]}}}`} {
		f.Add(seed)
	}
	dir, log, no := f.TempDir(), slog.New(slog.DiscardHandler), func() bool { return false }
	f.Fuzz(func(t *testing.T, text string) {
		var q request[bulkRequest]
		if json.Unmarshal([]byte(text), &q) != nil {
			return
		}
		d := New(Config{Dir: dir}, Deps{Cluster: clustertest.Alone("a"), Raft: noQuorum{}, Joined: no}, log)
		q.Seeks = true
		d.stop() // No file is opened.
		a, err := d.bulk.answer(t.Context(), "b", &q)
		require.NoError(t, err)
		require.False(t, a.Body != nil && a.Problem != "")
	})
}
