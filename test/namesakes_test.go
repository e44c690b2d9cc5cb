package test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const invitations = "/v1/invitations?project=default"

func TestNamesakeOfAnErasedMemberIsAStranger(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, withPasskeys, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		member := func(name string) *signedIn { return us.inviteMember(t, "default", `{"name":"`+name+`"}`, "phone") }
		bob, carol, dora := member("Bob"), member("Carol"), member("Dora")
		eu.answers(t, http.StatusOK, bob.Token, "PUT /v1/users/me", `{"contacts":["carol","erik"]}`)
		eu.answers(t, http.StatusOK, dora.Token, "PUT /v1/users/me", `{"blocked":["carol"]}`)
		us.answers(t, http.StatusOK, carol.Token, "DELETE /v1/users/me", "")
		for _, other := range []*signedIn{bob, dora} {
			require.NotContains(t, succeeds[string](t, eu, other.Token, "GET", "/v1/users/me", nil), "carol")
		}

		// Devices remember keys by ID, and a release that has erased Erik has left him in Bob's list.
		for name, id := range map[string]string{"Carol": "carol-2", "Erik": "erik-2"} {
			newcomer := member(name)
			require.Equal(t, id, newcomer.User)
			require.Contains(t, succeeds[string](t, eu, newcomer.Token, "GET", "/v1/presence?of=bob", nil),
				`"status":"unknown"`)
			_, refusal := eu.ask(t, testAdminToken, "POST", invitations, `{"name":"`+name+`"}`)
			require.Contains(t, refusal, id)
		}
		require.Equal(t, "no_account",
			us.refusalCode(t, testAdminToken, "POST", invitations, `{"name":"Carol","replace":true}`))
	})
}

func TestSecondInvitationOfANameIsRefused(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, withPasskeys, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		us.inviteMember(t, "default", `{"name":"Bob"}`, "phone")
		first := succeeds[account.Link](t, us, testAdminToken, "POST", invitations, `{"name":"Alex Kim"}`)
		for _, namesake := range []string{
			`{"name":"ALEX KIM"}`, `{"name":"Alex Kim"}`, `{"name":"Alex Lee","user":"alex-kim"}`,
		} {
			require.Equal(t, "exists", eu.refusalCode(t, testAdminToken, "POST", invitations, namesake), namesake)
		}
		require.Equal(t, "alex-kim", eu.takeInvitation(t, first, "default", "phone").User)

		for _, again := range []string{
			`{"name":"Zoë"}`, `{"name":"Zoë","user":"zoë"}`, `{"name":"Zoë","replace":true}`,
		} {
			require.Equal(t, account.KindNew,
				succeeds[account.Link](t, eu, testAdminToken, "POST", invitations, again).Kind)
		}
	})
}

func TestOperatorErasesNobodyByMistake(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		us := startMeshWith(t, withPasskeys, "us-east")[0]
		us.inviteMember(t, "default", `{"name":"Carol King"}`, "phone")
		erase := func(id string) string {
			return us.refusalCode(t, testAdminToken, "DELETE", "/v1/users/"+id+"?project=default", nil)
		}
		for range 2 {
			require.Equal(t, "no_user", erase("Carol%20King"))
			require.Equal(t, "no_user", erase("carol-kign"))
		}
		for range 2 {
			require.Empty(t, erase("carol-king"))
		}
	})
}
