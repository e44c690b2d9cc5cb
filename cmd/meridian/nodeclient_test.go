package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
)

func TestEveryCommandFindsItsNode(t *testing.T) {
	const token = "an-admin-token-of-some-length"
	t.Setenv("MERIDIAN_ADMIN_TOKEN", "")
	for _, withTLS := range []bool{true, false} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if (r.Header.Get("Authorization") == "Bearer "+token) == (r.URL.Path == "/v1/edges") {
				w.WriteHeader(http.StatusUnauthorized)
			}
			_, _ = io.WriteString(w, `{}`)
		}))
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		wrong, advice := "https://", "use http:// in --url"
		if withTLS {
			wrong, advice = "http://", "use https://"
			server.StartTLS()
		} else {
			server.Start()
		}
		t.Cleanup(server.Close)
		file := filepath.Join(t.TempDir(), "node.conf")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `
node: {id: a, region: us-east}
data_dir: data
keys: {app: %s}
mesh: {listen: '127.0.0.1:7946', bootstrap: true}
http: {listen: '%s', admin_token: %s}
`, strings.Repeat("s", 32), server.Listener.Addr(), token), 0o600))

		for _, command := range []string{"status --json", "webhooks --json", "edge --json", "drain", "undrain"} {
			for _, node := range [][]string{{"--config", file}, {file}} {
				_, err := run(append(strings.Fields(command), node...)...)
				require.NoError(t, err, command)
			}
			args := append(strings.Fields(command), "--url", wrong+server.Listener.Addr().String())
			if strings.HasSuffix(command, "drain") {
				args = append(args, "--admin-token", token)
			}
			_, err := run(args...)
			require.ErrorContains(t, err, advice, command)
		}
	}
}

func TestNodeURL(t *testing.T) {
	for text, want := range map[string]string{
		"https://a.org/":               "https://a.org",
		"wss://a.org":                  "https://a.org",
		"WS://a.org:7880":              "http://a.org:7880",
		"a.org":                        "https://a.org",
		"localhost:7880":               "http://localhost:7880",
		"127.0.0.1:7880":               "http://127.0.0.1:7880",
		"[::1]:7880":                   "http://[::1]:7880",
		"https://a.org/console":        "https://a.org",
		"https://a.org/sfu/?room=x#ab": "https://a.org/sfu",
	} {
		got, err := nodeapi.ParseURL(" " + text)
		require.NoError(t, err, text)
		require.Equal(t, want, got)
	}
	for _, text := range []string{"", "node", "ftp://a.org", "a.org, b.org", "https://"} {
		_, err := nodeapi.ParseURL(text)
		require.ErrorContains(t, err, "write it as https://", text)
	}
}

func TestAskingANodeNeedsNoKeysFile(t *testing.T) {
	for _, keys := range []string{"b secret", "b: short"} {
		config := saved(t, "meridian.yaml", "node: {id: a, region: us-east}\ndata_dir: "+t.TempDir()+"\nkeys_file: "+saved(t, "keys.yaml", keys)+
			"\nmesh: {listen: 127.0.0.1:7946, bootstrap: true}\nhttp: {listen: 127.0.0.1:7000, admin_token: sixteen-characters}\n")
		c, err := (&nodeapi.Flags{Config: config}).AdminClient()
		require.NoError(t, err)
		require.EqualValues(t, 7000, c.Local.Port())
	}
}
