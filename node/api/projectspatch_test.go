package api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/project"
)

func TestTwoWritersKeepEachOthersWebhooks(t *testing.T) {
	c := newConsoleAPI(t)
	patch := func(status int, body string) { c.want(status, c.admin, "PATCH /v1/projects/shop %s", body) }
	has := func(urls ...string) {
		t.Helper()
		var want []project.Webhook
		for _, url := range urls {
			want = append(want, project.Webhook{URL: url})
		}
		require.Equal(t, want, c.deps.Projects.Current().Of("shop").Settings.Webhooks)
	}
	patch(http.StatusOK, `{"settings":{"webhooks":[{"url":"https://old"}]}}`)
	patch(http.StatusOK, `{"add_webhooks":[{"url":"https://a"}]}`)
	patch(http.StatusOK, `{"add_webhooks":[{"url":"https://b"},{"url":"https://a"}]}`)
	has("https://old", "https://a", "https://b")
	require.Equal(t, "admin|project.update|project/shop|settings.webhooks|ok", c.lastLine())

	patch(http.StatusOK, `{"remove_webhooks":[{"url":"https://old"}],"add_webhooks":[{"url":"https://new"}]}`)
	patch(http.StatusConflict, `{"remove_webhooks":[{"url":"https://old"}],"add_webhooks":[{"url":"https://other"}]}`)
	patch(http.StatusConflict, `{"version":1,"settings":{"webhooks":[]}}`)
	has("https://a", "https://b", "https://new")
}

func TestSecondAdministratorsTokenIsRefusedWithTheVersionOfTheFirst(t *testing.T) {
	c := newConsoleAPI(t)
	first := c.want(http.StatusCreated, c.admin, `POST /v1/projects/shop/admin-token {"version":1}`)
	c.want(http.StatusConflict, c.admin, `POST /v1/projects/shop/admin-token {"version":1}`)
	c.want(http.StatusOK, unquoted(first["admin_token"]), "GET /v1/projects/shop")
}

func TestLimitOfZeroIsExplained(t *testing.T) {
	c := newConsoleAPI(t)
	changed := c.want(http.StatusOK, c.admin, `PATCH /v1/projects/shop {"limits":{"recordings":0,"rooms":null}}`)
	require.Contains(t, string(changed["project"]), "limits.recordings: 0 means no limit")
	require.NotContains(t, string(changed["project"]), "limits.rooms")
	created := c.want(http.StatusCreated, c.admin, `POST /v1/projects {"id":"blog","limits":{"participants":0}}`)
	require.Contains(t, string(created["project"]), "limits.participants: 0 means no limit")
}
