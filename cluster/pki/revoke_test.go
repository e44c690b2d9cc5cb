package pki

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// tokenList returns a list, as a CA directory without the earlier lists would sign it.
func (m *testMesh) tokenList(token string, at time.Time) []byte {
	return []byte(must(Revoke(m.ca, "", Revocation{Token: token}, at)))
}

func requireRevokedTokens(t *testing.T, cm *CertManager, tokens ...string) {
	t.Helper()
	list := cm.deps.Net.Identity().Revocations()
	require.NotNil(t, list)
	for _, token := range tokens {
		require.Contains(t, list.Tokens, token, "at node %s", cm.cfg.Node)
	}
}

func TestListThatIsCopiedByHandLiftsNoRevocation(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		a, b := m.startTwo()
		now := time.Now()
		for token, at := range map[string]time.Time{
			"first": now, "at once": now, "later": now.Add(time.Hour), "slow clock": now.Add(-time.Hour),
		} {
			require.NoError(t, disk.Replace(a.cfg.RevokedFile, m.tokenList(token, at), 0o600))
			time.Sleep(2 * a.cfg.Interval)
		}
		all := []string{"first", "at once", "later", "slow clock"}
		requireRevokedTokens(t, a.CertManager, all...)
		requireRevokedTokens(t, b.CertManager, all...)

		t.Log("a new node learns of all")
		cfg := m.config("c")
		cfg.TokenFile = m.file("token-c", m.token("eu-west", 1, time.Hour))
		require.NoError(t, Obtain(t.Context(), cfg, slog.New(slog.DiscardHandler)))
		c := m.start(cfg)
		time.Sleep(2 * newsEvery * cfg.Interval)
		requireRevokedTokens(t, c.CertManager, all...)

		t.Log("release 0.4 reads one list, and the command merges them all")
		require.Equal(t, a.list().latest(), a.list().newsFor(revoked{}, 1))
		merged, _, err := Consult(t.Context(), a.net.LocalAddr().String(), m.ca, string(m.tokenList("own", now)), "")
		require.NoError(t, err)
		require.Len(t, must(parseRevoked(a.net.Identity(), merged)).list.Tokens, len(all)+1)

		t.Log("the file is replaced while the node is stopped")
		require.NoError(t, disk.Replace(b.cfg.RevokedFile, m.tokenList("last", now.Add(2*time.Hour)), 0o600))
		requireRevokedTokens(t, m.manager(t, b.cfg), append(all, "last")...)
	})
}
