//go:build linux

package boot

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"database/sql"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/terraform/check/internal/machines"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

// platform is what the operator has besides the mesh: PostgreSQL, a receiver of webhooks, and credentials for push and sign-in.
type platform struct {
	database                                   *url.URL // as the test reaches it
	password, hookToken, clientSecret, apnsKey string

	mu    sync.Mutex
	hooks []hook // guarded by mu
}

type hook struct{ query, authorization, body string }

func newPlatform(t *testing.T, cloud *machines.Cloud) *platform {
	// The client secret has all signs that mean something to systemd or to the shell.
	p := &platform{password: rand.Text(), hookToken: rand.Text(), clientSecret: rand.Text() + " \"$HOME\" \\n `id` %h 'x' #"}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	p.apnsKey = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))

	cloud.Serve("app.example.net", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hooks = append(p.hooks, hook{r.URL.RawQuery, r.Header.Get("Authorization"), string(body)})
	}))

	p.database, err = url.Parse(testdb.Postgres(t))
	require.NoError(t, err)
	listener, err := net.Listen("tcp", machines.Internet+":5432")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go relay(listener, p.database.Query().Get("host")+"/.s.PGSQL.5432")
	return p
}

// relay passes connections to a Unix socket.
func relay(listener net.Listener, socket string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("unix", socket)
		if err != nil {
			client.Close()
			continue
		}
		for to, from := range map[net.Conn]net.Conn{client: server, server: client} {
			go func() {
				io.Copy(to, from)
				to.Close()
			}()
		}
	}
}

// variable returns the variable of testdata/platform.
func (p *platform) variable() map[string]any {
	return map[string]any{
		"database": map[string]string{"url": "postgres://meridian:" + p.password + "@" + machines.Internet + ":5432" + p.database.Path},
		"webhooks": []map[string]string{{"url": "https://app.example.net/hooks?token=" + p.hookToken}},
		"oidc":     map[string]string{"issuer": "https://id.example.net", "client_id": "meridian", "client_secret": p.clientSecret},
		"push":     map[string]any{"apns": map[string]string{"key": p.apnsKey, "key_id": "ABC123DEFG", "team_id": "DEF123GHIJ", "topic": "org.example.app"}},
	}
}

// useDatabase creates a user at each node.
func (w *way) useDatabase(prefix string) {
	db, err := sql.Open("pgx", w.platform.database.String())
	require.NoError(w, err)
	defer db.Close()
	for _, m := range w.nodes {
		user := prefix + m.Name
		token := w.meridian("token", "--user", user, "--key", apiKey, "--secret", w.apiSecret)
		w.await(func() error {
			if _, err := w.try("curl", "-fsS", "-X", "PUT", "-H", "Authorization: Bearer "+token, "-d", `{"status":"dnd"}`, https(w.url(m.Name))+"/v1/presence"); err != nil {
				return err
			}
			return db.QueryRow("SELECT id FROM users WHERE id = $1", user).Scan(new(string))
		})
	}
}

func (w *way) usePlatform() {
	p := w.platform
	w.useDatabase("user-of-")
	for _, m := range w.nodes {
		environment := m.Run("cat /proc/$(systemctl show --value -p MainPID meridian)/environ")
		assert.True(w, slices.Contains(strings.Split(environment, "\x00"), "MERIDIAN_AUTH_OIDC_CLIENT_SECRET="+p.clientSecret), "systemd has changed the client secret")
		assert.Equal(w, strings.TrimSpace(p.apnsKey), m.Run("cat /etc/meridian/apns.p8"))
		assert.Equal(w, "root:meridian 640", m.Run("stat -c '%U:%G %a' /etc/meridian/* | sort -u"))
	}

	var joined hook
	w.await(func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, joined = range p.hooks {
			if strings.Contains(joined.body, `"participant_joined"`) {
				return nil
			}
		}
		return errors.New("no webhook has told of a participant")
	})
	assert.Equal(w, "token="+p.hookToken, joined.query)
	// The signature is a JWT with HS256, whose claim sha256 is that of the body.
	parts := strings.Split(joined.authorization, ".")
	require.Len(w, parts, 3)
	mac := hmac.New(sha256.New, []byte(w.apiSecret))
	mac.Write([]byte(parts[0] + "." + parts[1]))
	assert.Equal(w, base64.RawURLEncoding.EncodeToString(mac.Sum(nil)), parts[2])
	claims, err := base64.RawURLEncoding.DecodeString(parts[1])
	require.NoError(w, err)
	sum := sha256.Sum256([]byte(joined.body))
	assert.Contains(w, string(claims), base64.StdEncoding.EncodeToString(sum[:]))
}
