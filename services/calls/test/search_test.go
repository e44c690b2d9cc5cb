package test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestPeopleAreFoundByName(t *testing.T) {
	for directory, want := range map[bool]string{false: `{"users":[]}`, true: `{"users":[{"user":"bob","name":"BOB"}]}`} {
		testbubble.Run(t, func(t *testing.T) {
			m := newCluster(t, func(c *calls.Config) { c.Directory = directory })
			m.b.as("bob").ok("PUT", "/v1/users/me", `{}`)
			for _, n := range m.all() {
				require.JSONEq(t, want, n.as("alice").ok("GET", "/v1/users?name=bo", "").text)
			}
			eve := m.a.as("eve")
			for _, query := range []string{"", "?name=+-", "?name=%00", "?name=%ff"} {
				eve.refused(http.StatusBadRequest, "invalid", "GET", "/v1/users"+query, "")
			}
			status := http.StatusOK
			for n := 0; n < 200 && status == http.StatusOK; n++ {
				status = eve.do("GET", "/v1/users?name=a", "").status
			}
			require.Equal(t, http.StatusTooManyRequests, status)
		})
	}
}

func TestRecordingsTokenIsForThoseWhoTookPart(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newCluster(t)
		alice, bob, carol := m.a.as("alice"), m.b.as("bob"), m.c.as("carol")
		bob.connect("1")
		carol.connect("1")
		c := alice.call("bob", "carol")
		tokenOf := func(who client) string {
			return decode[struct {
				Token string `json:"recordings_token"`
			}](t, who.ok("GET", "/v1/calls/"+c.ID, "").text).Token
		}
		require.Empty(t, tokenOf(bob), "it only rings")
		bob.act(c.ID, "accept")
		carol.act(c.ID, "decline")
		bob.act(c.ID, "leave")
		require.Empty(t, tokenOf(carol))
		require.Empty(t, tokenOf(m.a.as("")))

		raw := tokenOf(bob)
		claims := m.join(raw)
		require.Equal(t, token.Grant{Room: c.Room}, claims.Grant)
		require.NoError(t, m.c.Allows(t.Context(), claims, claims.Identity, token.Review))
		client{t, m.a, raw}.refused(http.StatusUnauthorized, "unauthorized", "GET", "/v1/calls", "")
	})
}
