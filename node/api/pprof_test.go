package api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProfilesNeedTheAdminToken(t *testing.T) {
	a, _ := newTestAPI(t, newStub(), func(c *Config) { c.OpenStatus = true })
	auth := []string{"Authorization", "Bearer " + adminToken}
	require.Equal(t, http.StatusUnauthorized, ask(a, "GET", "/debug/pprof/heap", "").status)
	got := ask(a, "GET", "/debug/pprof/goroutine?debug=1", "", auth...)
	require.Equal(t, http.StatusOK, got.status)
	require.Contains(t, got.body, "TestProfilesNeedTheAdminToken")
	require.Equal(t, http.StatusNotFound, ask(a, "GET", "/debug/pprof/cmdline", "", auth...).status)
	for _, seconds := range []string{"0", "121", "1.5", "x"} {
		require.Equal(t, http.StatusBadRequest, ask(a, "GET", "/debug/pprof/profile?seconds="+seconds, "", auth...).status, seconds)
	}
}
