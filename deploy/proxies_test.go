package deploy

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const proxyName = "call.example.org" // the name in the examples

// TestProxies runs the examples of docs/operations/proxies.md in front of a real node, on their own ports. Clients with a long token can join,
// calls carry media, and the node knows the clients' addresses.
func TestProxies(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "nginx", "haproxy", "caddy", "unshare")
	n := testhosts.New(t)
	host := n.Host("node", "eth0@world 203.0.113.10/24 2001:db8::10/64")
	alice := n.Host("alice", "eth0@world 203.0.113.30/24")
	node := host.Start(testhosts.Settings{"http.trusted_proxies": []string{"127.0.0.0/8"}})
	dir := t.TempDir()
	roots := certify(t, dir)

	for _, proxy := range []struct {
		file     string
		replace  []string // settings that do not fit a test machine
		commands []string
	}{
		{"nginx.conf", []string{"/var/log/nginx", dir}, []string{"nginx", "-p", dir, "-e", "stderr", "-c", "main.conf"}},
		{"haproxy.cfg", nil, []string{"haproxy", "-db", "-f", "haproxy.cfg"}},
		{"Caddyfile", []string{
			"call.example.org {", "{\n\tadmin off\n\tauto_https disable_redirects\n}\ncall.example.org {\n\ttls " + dir + "/call.example.org.crt " + dir + "/call.example.org.key",
		}, []string{"caddy", "run", "--config", "Caddyfile", "--adapter", "caddyfile"}},
	} {
		t.Run(proxy.file, func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join("proxies", proxy.file))
			require.NoError(t, err)
			text = []byte(strings.NewReplacer(append(proxy.replace, "/etc/ssl", dir)...).Replace(string(text)))
			require.NoError(t, os.WriteFile(filepath.Join(dir, proxy.file), text, 0o600))
			main := "daemon off;\nuser root;\npid nginx.pid;\nevents {}\nhttp {\ninclude nginx.conf;\n}\n"
			require.NoError(t, os.WriteFile(filepath.Join(dir, "main.conf"), []byte(main), 0o600))

			cmd := host.Command(t.Context(), proxy.commands[0], proxy.commands[1:]...)
			var log bytes.Buffer
			cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &log, &log
			cmd.Env = append(os.Environ(), "HOME="+dir)
			require.NoError(t, cmd.Start())
			stop := sync.OnceFunc(func() {
				_ = cmd.Process.Signal(syscall.SIGTERM)
				_ = cmd.Wait()
			})
			defer func() {
				stop()
				if t.Failed() {
					t.Logf("%s:\n%s", proxy.commands[0], log.String())
				}
			}()

			client := &http.Client{Transport: &http.Transport{
				TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
				DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
					return alice.Dial(ctx, network, "203.0.113.10:443")
				},
			}}
			defer client.CloseIdleConnections()
			require.Eventually(t, func() bool {
				res, err := client.Get("https://" + proxyName + "/readyz")
				if err != nil {
					return false
				}
				defer func() { _ = res.Body.Close() }()
				return res.StatusCode == http.StatusOK
			}, testneed.Patience, 50*time.Millisecond)

			joinWithLongToken(t, client)
			knowsTheClient(t, client, node, "203.0.113.30")
			call(t, alice, dir)
			stop()                                                         // the log is complete, and nothing writes to it
			requests, _ := os.ReadFile(filepath.Join(dir, "meridian.log")) // written by nginx
			require.NotContains(t, log.String()+string(requests), "eyJ", "an access token is in the log")
		})
	}
}

// certify writes a certificate for the name of the examples, and returns a pool that trusts it.
func certify(t *testing.T, dir string) *x509.CertPool {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: proxyName}, DNSNames: []string{proxyName}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	crt := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	pair := map[string][]byte{".crt": crt, ".key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})}
	pair[".pem"] = slices.Concat(pair[".crt"], pair[".key"])
	for ending, text := range pair {
		require.NoError(t, os.WriteFile(filepath.Join(dir, proxyName+ending), text, 0o600))
	}
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(crt))
	return roots
}

// joinWithLongToken joins as a browser does: with the access token in the query, longer than the usual buffers of proxies.
func joinWithLongToken(t *testing.T, client *http.Client) {
	t.Helper()
	metadata := make([]byte, 14<<10)
	for i := range metadata {
		metadata[i] = 'a' + byte(i%26)
	}
	access, err := token.Mint(testhosts.Key, testhosts.Secret, token.Claims{
		Identity: "alice", Metadata: string(metadata), Grant: token.Grant{RoomJoin: true, Room: "standup"},
	}, time.Hour, time.Now())
	require.NoError(t, err)
	require.Greater(t, len(access), 16<<10)
	ctx, cancel := context.WithTimeout(t.Context(), testneed.Patience)
	defer cancel()
	conn, res, err := websocket.Dial(ctx, "wss://"+proxyName+"/rtc?protocol=16&auto_subscribe=1&access_token="+url.QueryEscape(access), &websocket.DialOptions{HTTPClient: client})
	if err != nil && res != nil {
		text, _ := io.ReadAll(res.Body)
		t.Fatalf("%v: %s", err, text)
	}
	require.NoError(t, err)
	defer func() { _ = conn.CloseNow() }()
	conn.SetReadLimit(1 << 20)
	_, message, err := conn.Read(ctx)
	require.NoError(t, err)
	var answer livekit.SignalResponse
	require.NoError(t, proto.Unmarshal(message, &answer))
	require.Equal(t, "alice", answer.GetJoin().GetParticipant().GetIdentity())
}

// knowsTheClient makes a change and checks the audit log: it must show the client's real address, whatever the client claims.
func knowsTheClient(t *testing.T, client *http.Client, node *testhosts.Node, address string) {
	t.Helper()
	access, err := token.Mint(testhosts.Key, testhosts.Secret, token.Claims{Grant: token.Grant{RoomCreate: true}}, time.Hour, time.Now())
	require.NoError(t, err)
	backend := apiclient.Client{HTTP: client, Base: "https://" + proxyName, Token: access, Header: http.Header{"X-Forwarded-For": {"198.51.100.7"}}}
	res, err := backend.Do(t.Context(), http.MethodPost, "/twirp/livekit.RoomService/CreateRoom", `{"name":"standup"}`)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, res.Status)
	request := res.Header.Get("X-Request-Id")
	require.NotEmpty(t, request)
	line := ""
	require.Eventually(t, func() bool {
		for l := range strings.Lines(node.Log()) {
			if strings.Contains(l, request) {
				line = l
			}
		}
		return line != ""
	}, testneed.Patience, 20*time.Millisecond)
	require.Contains(t, line, address)
}

// call connects two clients that know only the proxy's name. Media goes directly to the node.
func call(t *testing.T, from *testhosts.Host, dir string) {
	t.Helper()
	hosts := filepath.Join(dir, "hosts")
	require.NoError(t, os.WriteFile(hosts, []byte("203.0.113.10 "+proxyName+"\n"), 0o600))
	bench := from.Meridian(t.Context(), "bench", "load", "--json", "--key", testhosts.Key, "--secret", testhosts.Secret, "--url", "wss://"+proxyName,
		"--publishers", "1", "--subscribers", "1", "--rate", "500k", "--warmup", "0s", "--duration", "0s", "--patience", testneed.Patience.String(), "--strict")
	args := append([]string{"--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, hosts}, bench.Args...)
	cmd := exec.CommandContext(t.Context(), "unshare", args...)
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+filepath.Join(dir, proxyName+".crt"))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
}
