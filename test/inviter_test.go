package test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func invitationCode(link account.Link) map[string]any {
	_, code, _ := strings.Cut(link.URL, "#invite=")
	return map[string]any{"code": code}
}

// newAdministrator returns the token of a named administrator.
func (n *testNode) newAdministrator(t *testing.T, name string) string {
	invited := succeeds[api.InvitedOperator](t, n, testAdminToken, "POST", "/v1/operators",
		map[string]any{"name": name, "role": api.RoleAdministrator})
	body := invitationCode(*invited.Invitation)
	opened := succeeds[passkeyOptions](t, n, "", "POST", "/v1/console/sign-in/invitation", body)
	_, body["credential"] = testpasskey.Create(passkeysPage, opened.Options)
	body["device"] = "laptop"
	return succeeds[account.Tokens](t, n, "", "POST", "/v1/console/sign-in/register", body).Token
}

func TestInvitationsOfUsersEndWithTheRoleOfTheirOperator(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, withPasskeys, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		us.newApplication(t, "shop")
		us.inviteMember(t, "default", `{"name":"Bob"}`, "phone")
		invite := func(by, invitee string) account.Link {
			return succeeds[account.Link](t, us, by, "POST", invitations, invitee)
		}
		refusal := func(link account.Link) string {
			return us.refusalCode(t, "", "POST", "/v1/sign-in/invitation?project=default", invitationCode(link))
		}
		ofOlga := invite(us.newAdministrator(t, "Olga"), `{"name":"Ben"}`)
		for _, c := range []struct {
			name, method, role string
			status             int
			ends               bool
		}{
			{"eve", "DELETE", "", http.StatusNoContent, true},
			{"sam", "PUT", `{"role":"support"}`, http.StatusOK, true},
			{"pia", "PUT", `{"role":"project-administrator","project":"shop"}`, http.StatusOK, true},
			{"dan", "PUT", `{"role":"project-administrator","project":"default"}`, http.StatusOK, false},
		} {
			time.Sleep(10 * time.Second) // Sign-ins are rate-limited.
			operator := us.newAdministrator(t, c.name)
			links := []account.Link{
				invite(operator, `{"name":"Friend of `+c.name+`"}`), invite(operator, `{"user":"bob","replace":true}`),
			}
			eu.answers(t, c.status, testAdminToken, c.method+" /v1/operators/"+c.name, c.role)
			for _, link := range links {
				require.Equal(t, c.ends, refusal(link) != "", "%s has invited %s", c.name, link.User)
			}
		}
		require.Empty(t, refusal(ofOlga))
	})
}

func TestInvitationsEndWithTheirAPIKey(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startProjectMesh(t, withPasskeys, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		old := us.newApplication(t, "shop", `"settings":{"passkeys":{"url":"`+passkeysPage+`"}}`)
		us.asOperator(t, "POST", "/v1/projects/shop/keys", "")
		backend := old.sign(t, token.Claims{Grant: token.Grant{RoomCreate: true}})
		const inShop = "/v1/invitations?project=shop"
		ofKey := succeeds[account.Link](t, us, backend, "POST", inShop, `{"user":"alice"}`)
		ofAdmin := succeeds[account.Link](t, us, testAdminToken, "POST", inShop, `{"user":"bob"}`)
		refusal := func(link account.Link) string {
			return eu.refusalCode(t, "", "POST", "/v1/sign-in/invitation?project=shop", invitationCode(link))
		}
		require.Empty(t, refusal(ofKey))

		us.asOperator(t, "DELETE", "/v1/projects/shop/keys/"+old.key, "")
		require.Equal(t, "no_invitation", refusal(ofKey))
		require.Empty(t, refusal(ofAdmin))
		require.Equal(t, 1, strings.Count(eu.asOperator(t, "GET", "/v1/accounts?project=shop", ""), "invited_until"))
	})
}
