package test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// forgetAudited drops the lines of the requests by which newCluster has waited for the database.
func (m *cluster) forgetAudited() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.audited = nil
}

func TestAuditLogHasWhatABackendDoesForAUser(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		m.forgetAudited()
		backend := m.b.as("")
		m.b.as("alice").ok("PUT", "/v1/users/me", "")
		m.b.as("alice").ok("GET", "/v1/calls", "")
		for range 2 {
			backend.ok("GET", "/v1/calls?user=alice", "")
			backend.ok("GET", "/v1/users/alice", "")
		}
		backend.ok("PUT", "/v1/presence?user=alice", `{"visible_to":"nobody"}`)
		backend.ok("GET", "/v1/users/alice/export", "")
		backend.refused(404, "no_user", "GET", "/v1/users/erased", "")
		m.mu.Lock()
		defer m.mu.Unlock()
		var lines []string
		for _, e := range m.audited {
			lines = append(lines, strings.Join([]string{e.Actor, e.Action, e.Object, e.Change}, " "))
		}
		require.Equal(t, []string{
			"key:app user.read user/alice GET /v1/calls",
			"key:app user.read user/alice GET /v1/users/{id}",
			"key:app user.act user/alice PUT /v1/presence",
			"key:app user.export user ",
			"key:app user.read users GET /v1/users/{id}",
		}, lines)
	})
}
