package api

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRoleThatWasChangedMeanwhileIsNotOverwritten(t *testing.T) {
	c := newConsoleAPI(t)
	c.join("Sam", RoleAdministrator, "")
	const was = `"was":{"role":"administrator"}`
	c.want(http.StatusOK, c.admin, `PUT /v1/operators/sam {"role":"support",%s}`, was)
	c.want(http.StatusOK, c.admin, `PUT /v1/operators/sam {"role":"support",%s}`, was)
	c.want(http.StatusConflict, c.admin, `PUT /v1/operators/sam {"role":"project-administrator","project":"shop",%s}`, was)
	require.Contains(t, string(c.want(http.StatusOK, c.admin, "GET /v1/operators")["operators"]), `"role":"support"`)
}

func TestNamesakeDoesNotTakeOverAnOperatorsInvitation(t *testing.T) {
	c := newConsoleAPI(t)
	first := c.want(http.StatusCreated, c.admin, `POST /v1/operators {"name":"Alex Kim","role":"support"}`)["invitation"]
	for _, fields := range []string{
		`"name":"ALEX KIM","role":"administrator"`,
		`"name":"Alex Kim","role":"support"`,
		`"name":"Alex Kim","user":"alex-kim","role":"administrator"`,
	} {
		refusal := c.want(http.StatusConflict, c.admin, `POST /v1/operators {%s}`, fields)
		require.Equal(t, "exists", unquoted(refusal["code"]))
	}
	c.want(http.StatusCreated, c.admin, `POST /v1/operators {"name":"ALEX KIM","user":"alex-2","role":"administrator"}`)
	me := c.want(http.StatusOK, c.register(first, "laptop").token, "GET /v1/console/me")
	require.Equal(t, RoleSupport, unquoted(me["role"]))
}

func TestInvitationsOfAnAdministratorEndWithTheRole(t *testing.T) {
	for request, status := range map[string]int{
		"DELETE /v1/operators/eve":                 http.StatusNoContent,
		`PUT /v1/operators/eve {"role":"support"}`: http.StatusOK,
	} {
		c := newConsoleAPI(t)
		olga, eve := c.join("Olga", RoleAdministrator, "").token, c.join("Eve", RoleAdministrator, "").token
		invite := func(by, fields string) string {
			return codeOf(c.want(http.StatusCreated, by, `POST /v1/operators {%s}`, fields)["invitation"])
		}
		ofEve := []string{invite(eve, `"name":"Spare","role":"administrator"`), invite(eve, `"user":"olga","replace":true`)}
		ofOlga := invite(olga, `"name":"Ben","role":"support"`)
		c.want(status, olga, "%s", request)
		for _, code := range ofEve {
			c.want(http.StatusNotFound, "", `POST /v1/console/sign-in/invitation {"code":%q}`, code)
		}
		c.want(http.StatusOK, "", `POST /v1/console/sign-in/invitation {"code":%q}`, ofOlga)
	}
}

func codeOf(link []byte) string {
	_, code, _ := strings.Cut(string(link), "#invite=")
	code, _, _ = strings.Cut(code, `"`)
	return code
}
