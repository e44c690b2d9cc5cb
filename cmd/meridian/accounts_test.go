package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

// command runs a command against the probe's node, and returns its output or its error.
func (p *accessProbe) command(args ...string) string {
	out, err := run(append(args, "--url", p.base, "--admin-token", accessAdminToken)...)
	if err != nil {
		return err.Error()
	}
	return out
}

func TestUsersCommands(t *testing.T) {
	p := newAccessProbe(t, false)
	p.must(p.signInUser("pia"), http.MethodPut, "/v1/users/me", `{"name":"Pia Example"}`)
	require.Regexp(t, `pia +Pia Example +1 +1 +-`, p.command("users", "list"), "the name that she has chosen")
	require.Contains(t, p.command("users", "invite", "pia"), "add --replace")
	require.Contains(t, p.command("users", "invite", "pia", "--replace", "--json"), `"Pia Example"`)
	require.Contains(t, p.command("users", "remove", "pia"), "signed out")
	require.Contains(t, p.command("users", "remove", "pia"), "'meridian users list'")

	_, support := p.signInOperator("support", "")
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodDelete, p.base+"/v1/accounts/pia?project=default", nil)
	req.Header.Set("Authorization", "Bearer "+support)
	res, err := p.client.Do(req)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var log struct{ Lines []audit.Line }
		require.NoError(c, json.Unmarshal([]byte(p.must(accessAdminToken, http.MethodGet, "/v1/audit", "")), &log))
		require.True(c, slices.ContainsFunc(log.Lines, func(l audit.Line) bool {
			return l.Action == audit.AccountDelete && strings.HasPrefix(l.Actor, "operator:") && l.Outcome == "forbidden"
		}))
		for _, l := range log.Lines {
			if l.Action == audit.AccountDelete || l.Action == audit.PasskeyAdd {
				require.Equal(c, "127.0.0.1", l.Address, l)
			}
		}
	}, time.Minute, 20*time.Millisecond)
}

func TestOperatorsCommands(t *testing.T) {
	p := newAccessProbe(t, false)
	p.must(accessAdminToken, http.MethodPost, "/v1/projects", `{"id":"shop"}`)
	require.Contains(t, p.command("operators", "invite", "Sam Example"), "--role is missing")
	require.Contains(t, p.command("operators", "invite", "Sam Example", "--role", "support", "--project", "shop"), "#invite=")
	require.Contains(t, p.command("operators", "invite", "SAM EXAMPLE", "--role", "administrator"), "invited already")
	require.Contains(t, p.command("operators", "invite", "sam-example", "--replace"), "#invite=", "an unused invitation has its role")
	require.Contains(t, p.command("operators", "set", "sam-example"), "--role is missing")
	require.Regexp(t, `sam-example +Sam Example +support +shop +invitation, until`, p.command("operators", "list"))
	require.NotContains(t, p.command("projects", "delete", "shop", "--yes"), "unknown")
	require.Contains(t, p.command("operators", "list"), "shop (deleted)")
}

func TestProjectWithPasskeysKeepsItsLastKey(t *testing.T) {
	p := newAccessProbe(t, false)
	var made api.ProjectAnswer
	require.NoError(t, json.Unmarshal([]byte(p.command("projects", "create", "shop", "--passkeys-url", passkeysOrigin, "--json")), &made))
	require.Contains(t, p.command("projects", "keys", "withdraw", made.Key.ID), "add another first")
	p.command("projects", "keys", "add", "shop")
	require.Contains(t, p.command("projects", "keys", "withdraw", made.Key.ID), "is withdrawn")
}

func TestLinksWithAPathLeadToTheirPages(t *testing.T) {
	n := newNode(t, testnode.NewCA(t), "us-east", func(c *node.Config) { c.Auth.Passkeys.URL = passkeysOrigin + "/app" })
	n.Start(t)
	require.Eventually(t, func() bool { return len(n.NotReady()) == 0 }, onlyAHang, 20*time.Millisecond)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for asked, reached := range map[string]string{"/app?x=1": "200 /?x=1", "/app/": "200 /", "/app/console": "200 /console", "/other": "404 /other"} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Config.HTTP.Listen.String()+asked, nil)
		res, err := client.Do(req)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		require.Equal(t, reached, fmt.Sprint(res.StatusCode, " ", res.Request.URL.RequestURI()))
	}
}
