package test

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func TestTimelinesStayInTheirProjectAndEndWithIt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var dir string
		n := startProjectMesh(t, func(c *node.Config) { dir = c.DataDir }, "us-east")[0]
		shop, bank := n.newApplication(t, "shop"), n.newApplication(t, "bank")
		for _, a := range []application{defaultApplication, shop, bank} {
			a.join(t, n, "standup", "alice", personOptions{silent: true}).Disconnect()
		}
		bank.join(t, n, "standup", "banker", personOptions{silent: true})
		time.Sleep(12 * time.Second)
		alices := func(a application) int {
			return strings.Count(n.asOperator(t, http.MethodGet, "/v1/sessions?room=standup&user=alice&project="+a.id.String(), ""), `"room":"standup"`)
		}
		require.Equal(t, []int{1, 1, 1}, []int{alices(defaultApplication), alices(shop), alices(bank)})

		t.Log("a deletion reaches the file, and a session that goes on")
		hasBanker := func() bool {
			file, err := os.ReadFile(filepath.Join(dir, "calls", "calls.db"))
			require.NoError(t, err)
			return bytes.Contains(file, []byte("banker"))
		}
		require.True(t, hasBanker())
		n.asOperator(t, http.MethodDelete, "/v1/projects/bank", "")
		time.Sleep(30 * time.Second)
		require.False(t, hasBanker())

		t.Log("an export and an erasure stay in their project")
		jwt := shop.sign(t, token.Claims{Identity: "alice"})
		status, export := n.askWith(t, http.MethodGet, "/v1/users/me/export", jwt)
		require.Equal(t, http.StatusOK, status, export)
		require.Equal(t, 1, strings.Count(export, `"room":"standup"`), export)
		status, receipt := n.askWith(t, http.MethodDelete, "/v1/users/me", jwt)
		require.Equal(t, http.StatusOK, status, receipt)
		require.Equal(t, []int{1, 0}, []int{alices(defaultApplication), alices(shop)})
	})
}
