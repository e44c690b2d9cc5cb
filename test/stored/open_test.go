package stored

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/reference"
)

func TestWhatTheReleaseStoredOpens(t *testing.T) {
	if os.Getenv("MERIDIAN_WRITE_RELEASE") == "1" && !t.Run("write", writeRelease) {
		return
	}
	for _, folder := range reference.Releases(lastRelease) {
		t.Run(string(readFile(t, filepath.Join(folder, "..", "commit"))[:7]), func(t *testing.T) {
			t.Run("data folder", func(t *testing.T) { testDataFolder(t, folder) })
			t.Run("recordings", func(t *testing.T) { testRecordings(t, folder) })
			if _, a := unpack(t, folder); a.Project != nil || folder == lastRelease {
				t.Run("backup", func(t *testing.T) { testBackup(t, folder) })
			}
		})
	}
}

func testDataFolder(t *testing.T, folder string) {
	dir, want := unpack(t, folder)
	data := filepath.Join(dir, "data")
	keeper := readFile(t, filepath.Join(data, "calls", "keeper.json"))
	passForTheOriginal(t, filepath.Join(data, "ownership", "raft.db"))
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(want.Stopped.Add(-time.Hour))) // a revocation refuses the certificates that were issued before it
		ca, err := meshnet.NewCA("test", 24*time.Hour)
		require.NoError(t, err)
		revoked, other := identity(t, ca, revokedNode), identity(t, ca, "ap-south-2")
		cfg, c, hooks := prepare(t, data, ca, want)
		parts := run(t, cfg).Parts()
		for question, answer := range c.ask(hooks, want) {
			requireAnswer(t, want, question, answer)
		}

		_, known := parts.Gossip.Remembered(secondNode)
		assert.True(t, known, "the node remembers the other member")
		use := raft.TokenUse{Token: want.JoinToken.ID, Uses: want.JoinToken.Uses, Expires: want.JoinToken.Expires, Spender: "new", Now: time.Now().Unix()}
		assert.ErrorIs(t, parts.Raft.Spend(t.Context(), use), raft.ErrTokenSpent)
		c.twirp("RoomService/CreateRoom", `{"name":"new"}`)
		room, _ := parts.Raft.Lookup("new")
		assert.Greater(t, room.Epoch, want.Epoch, "no epoch is used twice")
		assert.NoError(t, connect(t, other, cfg))
		assert.ErrorIs(t, connect(t, revoked, cfg), meshnet.ErrCertificateRefused)
	})
	require.Equal(t, keeper, readFile(t, filepath.Join(data, "calls", "keeper.json")), "no node is chosen anew to keep the database")
	require.NoDirExists(t, filepath.Join(data, "ownership", "aside"))
}

// passForTheOriginal removes the mark by which a node knows that its log is a copy, and would wait for other nodes.
func passForTheOriginal(t *testing.T, name string) {
	log, err := bbolt.Open(name, 0o600, nil)
	require.NoError(t, err)
	require.NoError(t, log.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("conf")).Delete([]byte("meridian-log-complete"))
	}))
	require.NoError(t, log.Close())
}

// testBackup restores a release's backup into an empty node, which must give the answers of the node that was backed up.
func testBackup(t *testing.T, folder string) {
	dir, want := unpack(t, folder)
	for _, question := range []string{"room before-snapshot", "room after-snapshot"} {
		room := want.Found[question].(map[string]any)["rooms"].([]any)[0].(map[string]any)
		for _, field := range []string{"sid", "creation_time", "creation_time_ms"} { // A restore opens the rooms anew.
			delete(room, field)
		}
	}
	for _, user := range []any{
		want.Found["user alice"].(map[string]any)["user"], want.Found["user bob"].(map[string]any)["user"],
		want.Found["user carol"].(map[string]any)["user"], want.Found["project's user"],
	} {
		delete(user.(map[string]any), "origin") // It names the database, and a restore makes a new one.
	}
	if list, ok := want.Found["operators"].(map[string]any); ok { // A restore signs operators out, and holds them.
		olga, signIns := list["operators"].([]any)[0].(map[string]any), want.Found["sign-ins"].(map[string]any)
		olga["devices"], olga["held"] = []any{}, true
		signIns["token of operator"], signIns["refresh of operator"] = http.StatusUnauthorized, http.StatusForbidden
		signIns["token of laptop"] = http.StatusUnauthorized // until it is refreshed
	}
	egress := want.Found["egress"].(map[string]any) // The backup lacks the second node, which had stopped.
	egress["items"] = slices.DeleteFunc(egress["items"].([]any), func(item any) bool {
		return item.(map[string]any)["room_name"] == "board"
	})
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(want.Stopped))
		ca, err := meshnet.NewCA("test", 24*time.Hour)
		require.NoError(t, err)
		cfg, c, hooks := prepare(t, filepath.Join(dir, "data"), ca, want)
		cfg.DataDir = t.TempDir()
		archive := bytes.NewReader(readFile(t, filepath.Join(dir, backupFile)))
		_, err = backup.Restore(t.Context(), archive, new(cfg.Stores()), backup.Parts{Data: true, Database: true, Storage: true})
		require.NoError(t, err)
		run(t, cfg)
		for question, answer := range c.ask(hooks, want) {
			requireAnswer(t, want, question, answer)
		}
	})
}

// prepare waits until a minute after the release stopped. It returns the configuration of its node, a client, and the receiver of its webhooks.
func prepare(t *testing.T, data string, ca *meshnet.CA, want answers) (node.Config, client, *receiver) {
	time.Sleep(time.Until(want.Stopped.Add(time.Minute)))
	network := testnet.NewSwitch(1)
	t.Cleanup(func() { require.NoError(t, network.Close()) })
	host := network.Host(netip.MustParseAddr("127.0.0.1"))
	hooks := new(receiver)
	listener, err := host.ListenTCP(netip.MustParseAddrPort(want.Receiver).Port())
	require.NoError(t, err)
	serve(t, listener, hooks)
	cfg := configure(t, data, ca, host)
	cfg.Webhooks = []node.Webhook{{URL: "http://" + want.Receiver}}
	web := &http.Client{Transport: &http.Transport{DialContext: host.DialContext, DisableKeepAlives: true}}
	return cfg, client{t, web, "http://" + cfg.HTTP.Listen.String(), credential{apiKey, apiSecret}}, hooks
}

func testRecordings(t *testing.T, folder string) {
	dir, want := unpack(t, folder)
	for question, c := range storages(dir) {
		requireAnswer(t, want, question, readRecording(t, c))
	}
}

// storages returns the storages of the two recordings.
func storages(dir string) map[string]storage.Config {
	return map[string]storage.Config{
		"recording":           {Folder: filepath.Join(dir, "data", "recordings")},
		"encrypted recording": {Folder: filepath.Join(dir, "encrypted"), Key: storageKey},
	}
}

// requireAnswer compares an answer with that of the release. Fields that have been added since do not count.
func requireAnswer(t *testing.T, release answers, question string, answer any) {
	t.Helper()
	require.Contains(t, release.Found, question)
	text, err := json.Marshal(answer)
	require.NoError(t, err)
	var got any
	require.NoError(t, json.Unmarshal(text, &got))
	dropAdded(got, release.Found[question])
	if is, was := userIn(question, got), userIn(question, release.Found[question]); was["version"] != nil {
		require.GreaterOrEqual(t, is["version"], was["version"], "%s: a restore may only raise it", question)
		is["version"] = was["version"]
	}
	stored := func(answer any) string { return link.ReplaceAllString(indent(t, answer), "$1") }
	want := stored(release.Found[question])
	if question == "egress" {
		want = strings.Replace(want, pathOfAbsent, linkOfAbsent, 1)
	}
	require.Equal(t, want, stored(got), question)
}

// userIn returns the user that an answer describes, or nil.
func userIn(question string, answer any) map[string]any {
	user, _ := answer.(map[string]any)
	if strings.HasPrefix(question, "user ") {
		user, _ = user["user"].(map[string]any)
	} else if question != "project's user" {
		return nil
	}
	return user
}

// Release 0.4 lists the recording of a node that is down with a path. Now it has a link like any other.
const (
	pathOfAbsent = "/tmp/TestWhatTheReleaseStoredOpenswrite1918418861/001/encrypted/board.mp4"
	linkOfAbsent = "/v1/recordings/EG_5ZshDDQ4t5v5/file"
)

// link matches a URL at the node. Only its path is stored: the rest depends on the node's port and on the time.
var link = regexp.MustCompile(`http://[\d.:]+(/[^?"]+)(\?[^"]+)?`)

// dropAdded removes the fields from a JSON value that an older one does not have.
func dropAdded(value, older any) {
	switch value := value.(type) {
	case map[string]any:
		older, _ := older.(map[string]any)
		for name, field := range value {
			if was, ok := older[name]; ok {
				dropAdded(field, was)
			} else {
				delete(value, name)
			}
		}
	case []any:
		older, _ := older.([]any)
		for i := range min(len(value), len(older)) {
			dropAdded(value[i], older[i])
		}
	}
}

// unpack returns a copy of a release's files, and its answers.
func unpack(t *testing.T, folder string) (dir string, a answers) {
	dir = t.TempDir()
	copyFiles(t, folder, dir, func(name string, content []byte) (string, []byte) {
		name, packed := strings.CutSuffix(name, ".gz")
		if packed {
			r, err := gzip.NewReader(bytes.NewReader(content))
			require.NoError(t, err)
			content, err = io.ReadAll(r)
			require.NoError(t, err)
		}
		require.False(t, bytes.Contains(content, []byte("PRIVATE KEY")), "%s has a private key", name)
		return name, content
	})
	require.NoError(t, json.Unmarshal(readFile(t, filepath.Join(dir, answersFile)), &a))
	return dir, a
}

// copyFiles copies a folder. change returns the name and the content of each copy, or no name to leave the file out.
func copyFiles(t *testing.T, from, to string, change func(name string, content []byte) (string, []byte)) {
	require.NoError(t, fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if name, content := change(name, readFile(t, filepath.Join(from, name))); name != "" {
			writeFile(t, filepath.Join(to, name), content)
		}
		return nil
	}))
}

// configure returns the configuration of the folder's node on an emulated machine, with a certificate of a further CA.
func configure(t *testing.T, data string, ca *meshnet.CA, host *testnet.Host) node.Config {
	cfg := node.DefaultConfig()
	cfg.ID, cfg.Region, cfg.DataDir, cfg.Host = firstNode, "us-east", data, host
	cfg.Keys, cfg.HTTP.AdminToken, cfg.Projects.SealKey = token.Keys{apiKey: apiSecret}, adminToken, sealKey
	cfg.Auth.Passkeys.URL = passkeysPage
	cfg.HTTP.Listen, cfg.HTTP.OpenStatus = netip.AddrPortFrom(host.Addr(), 7880), true
	cfg.Mesh.Listen, cfg.Media.IncludeLoopback = netip.AddrPortFrom(host.Addr(), 7946), true
	cfg.Checks.Health = time.Hour // the node's call to itself would need real sockets
	m := &cfg.Mesh
	m.Bootstrap = true // as in the release's configuration
	m.CAFile, m.CertFile, m.KeyFile = filepath.Join(data, "ca.crt"), filepath.Join(data, "node.crt"), filepath.Join(data, "node.key")
	cert, key, err := ca.Issue(cfg.ID, 12*time.Hour)
	require.NoError(t, err)
	writeFile(t, m.CAFile, append(ca.CertPEM(), readFile(t, m.CAFile)...))
	writeFile(t, m.CertFile, cert)
	writeFile(t, m.KeyFile, key)
	return cfg
}

// run runs a node until the test ends.
func run(t *testing.T, cfg node.Config) *node.Node {
	n, err := node.New(cfg, slog.New(slog.NewTextHandler(t.Output(), nil)), prometheus.NewRegistry())
	require.NoError(t, err)
	ended := make(chan error)
	go func() { ended <- n.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	return n
}

func identity(t *testing.T, ca *meshnet.CA, name mesh.NodeID) *meshnet.Identity {
	cert, key, err := ca.Issue(name, 12*time.Hour)
	require.NoError(t, err)
	id, err := meshnet.NewIdentity(ca.CertPEM(), cert, key)
	require.NoError(t, err)
	return id
}

// connect opens a connection to a node's mesh port, and returns why it has ended a second later.
func connect(t *testing.T, id *meshnet.Identity, to node.Config) error {
	socket, err := to.Host.ListenPacket(0)
	require.NoError(t, err)
	n, err := meshnet.New(meshnet.DefaultConfig(), id, socket, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	defer func() { _ = n.Close() }()
	conn, err := n.Dial(t.Context(), to.Mesh.Listen, to.ID, meshnet.ALPNControl)
	if err != nil {
		return err
	}
	time.Sleep(time.Second)
	return conn.Err()
}

func indent(t *testing.T, v any) string {
	text, err := json.MarshalIndent(v, "", "\t")
	require.NoError(t, err)
	return string(text) + "\n"
}

func readFile(t *testing.T, name string) []byte {
	content, err := os.ReadFile(name)
	require.NoError(t, err)
	return content
}

func writeFile(t *testing.T, name string, content []byte) {
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
	require.NoError(t, os.WriteFile(name, content, 0o600))
}
