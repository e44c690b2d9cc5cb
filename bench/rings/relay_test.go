package rings

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

func TestRelayLeadsToTheDatabase(t *testing.T) {
	const rtt = 20 * time.Millisecond
	relay, err := NewRelay(t.Context(), testdb.Postgres(t), rtt)
	require.NoError(t, err)
	defer relay.Close()
	db, err := store.OpenPostgres(t.Context(), relay.URL)
	require.NoError(t, err)
	defer func() { _ = db.Close() }()

	began := time.Now()
	found, err := db.Do(t.Context(), &store.Request{Now: began, Update: &store.Update{User: "alice"}})
	require.NoError(t, err)
	require.Len(t, found.Users, 1)
	require.GreaterOrEqual(t, time.Since(began), 2*rtt, "no machine is faster than the delay")
}

func TestRelayRefusesSeveralHosts(t *testing.T) {
	_, err := NewRelay(t.Context(), "postgres://me:hunter2@/x?host=a,b", 0)
	require.ErrorContains(t, err, "one host")
	require.NotContains(t, err.Error(), "hunter2")
}
