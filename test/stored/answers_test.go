package stored

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the questions that are put to the release and to today's code alike.

const (
	lastRelease = "../../testdata/release/stored"
	answersFile = "answers.json"
	backupFile  = "backup.tar"

	apiKey    = "key"
	apiSecret = "only-for-tests-only-for-tests-only"

	firstNode   = "us-east-1" // its data folder is kept
	secondNode  = "eu-west-1" // joins with a token, and makes the encrypted recording
	revokedNode = "ap-south-1"

	patience = 10 * time.Minute
)

var storageKey = strings.Repeat("0", 64)

// answers is answers.json.
type answers struct {
	Stopped   time.Time    `json:"stopped"`  // when the node stopped
	Receiver  string       `json:"receiver"` // the address to which the waiting webhook events go
	JoinToken pki.Token    `json:"join_token"`
	Epoch     uint64       `json:"epoch"`   // the highest of a room
	Project   *projectKeys `json:"project"` // nil for a release without projects and backups
	// Accounts and Links are nil for a release before 0.4.
	Accounts *accountSecrets `json:"accounts"`
	Links    *linkSecrets    `json:"links"`
	// Found has the answer to each question.
	Found map[string]any `json:"found"`
}

// client makes requests to a node.
type client struct {
	t    *testing.T
	http *http.Client
	url  string
	key  credential
}

func (c client) mint(claims token.Claims, at time.Time) string {
	jwt, err := token.Mint(c.key.Key, c.key.Secret, claims, time.Hour, at)
	require.NoError(c.t, err)
	return jwt
}

// send makes a request such as "GET /readyz".
func (c client) send(request, jwt, body string) (status int, answer []byte, err error) {
	method, target, _ := strings.Cut(request, " ")
	res, err := apiclient.Client{HTTP: c.http, Base: c.url, Token: jwt}.Do(c.t.Context(), method, target, body)
	return res.Status, res.Body, err
}

func (c client) must(request, jwt, body string) []byte {
	c.t.Helper()
	status, answer, err := c.send(request, jwt, body)
	require.NoError(c.t, err, request)
	require.Less(c.t, status, 300, "%s: %s", request, answer)
	return answer
}

// backend makes a request as an application's backend does. It may administer the room that the body names.
func (c client) backend(request, body string) map[string]any {
	c.t.Helper()
	var about struct{ Room string }
	if body != "" {
		require.NoError(c.t, json.Unmarshal([]byte(body), &about))
	}
	grant := token.Grant{RoomCreate: true, RoomList: true, RoomRecord: true, RoomAdmin: true, Room: about.Room}
	grant.IngressAdmin = true
	var answer map[string]any
	require.NoError(c.t, json.Unmarshal(c.must(request, c.mint(token.Claims{Grant: grant}, time.Now()), body), &answer))
	return answer
}

func (c client) twirp(method, body string) map[string]any {
	c.t.Helper()
	return c.backend("POST /twirp/livekit."+method, body)
}

func (c client) status() (s api.Status) {
	require.NoError(c.t, json.Unmarshal(c.must("GET /v1/status", "", ""), &s))
	return s
}

func (c client) awaitReady() {
	c.t.Helper()
	await(c.t, "a ready node", func() bool {
		status, _, err := c.send("GET /readyz", "", "")
		return err == nil && status == http.StatusOK
	})
}

func (c client) awaitDelivery() {
	c.t.Helper()
	await(c.t, "the delivery of all webhook events", func() bool {
		var m api.Mesh
		require.NoError(c.t, json.Unmarshal(c.must("GET /v1/mesh", "", ""), &m))
		for _, v := range m.Views {
			if v.Node == firstNode && v.View != nil {
				return v.View.Webhooks[0].Waiting == 0
			}
		}
		return false
	})
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(200 * time.Millisecond) {
		require.True(t, time.Now().Before(end), "waited %s for %s", patience, what)
	}
}

// ask returns what a node has found in its data folder.
func (c client) ask(hooks *receiver, a answers) map[string]any {
	c.awaitReady()
	await(c.t, "the node to take over its two rooms", func() bool { return len(c.status().Rooms) >= 2 })
	found := map[string]any{"voters": c.status().Ownership.Voters}

	for _, room := range []string{"before-snapshot", "after-snapshot", "standup"} {
		found["room "+room] = c.twirp("RoomService/ListRooms", `{"names":["`+room+`"]}`)
	}
	found["agents"] = c.twirp("AgentDispatchService/ListDispatch", `{"room":"before-snapshot"}`)

	for _, who := range []token.Claims{{Identity: "alice"}, {Identity: "mallory"}} {
		who.Grant = token.Grant{RoomJoin: true, Room: "before-snapshot"}
		_, text, err := c.send("GET /rtc/validate?protocol=16", c.mint(who, a.Stopped.Add(-30*time.Minute)), "")
		require.NoError(c.t, err)
		found["old token of "+string(who.Identity)] = string(text)
	}

	for _, user := range []string{"alice", "bob", "carol"} {
		export := c.backend("GET /v1/users/"+user+"/export", "")
		var calls []any
		for _, call := range c.backend("GET /v1/calls?user="+user, "")["calls"].([]any) {
			calls = append(calls, c.backend(fmt.Sprint("GET /v1/calls/", call.(map[string]any)["id"], "?user=", user), "")) // with its quality
		}
		found["user "+user] = map[string]any{"user": export["user"], "consents": export["consents"], "calls": calls}
	}
	statistics := c.backend("GET /v1/statistics", "")
	delete(statistics, "since")
	found["statistics"] = statistics

	found["egress"] = c.twirp("Egress/ListEgress", `{}`)
	found["download"] = c.download("standup")
	if a.Project != nil {
		c.askProject(a, found)
	}
	if a.Accounts != nil {
		c.askAccounts(*a.Accounts, found)
		c.askLinks(*a.Links, found)
	}

	c.awaitDelivery()
	found["webhooks"] = hooks.eventsUntil(a.Stopped)
	return found
}

// download returns the digest of a room's only recording.
func (c client) download(room string) string {
	var list struct{ Recordings []struct{ URL string } }
	viewer := token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, RoomRecord: true, Room: room}}
	require.NoError(c.t, json.Unmarshal(c.must("GET /v1/recordings", c.mint(viewer, time.Now()), ""), &list))
	require.Len(c.t, list.Recordings, 1)
	return digest(c.must("GET "+strings.TrimPrefix(list.Recordings[0].URL, c.url), "", ""))
}

// receiver takes webhook events.
type receiver struct {
	mu     sync.Mutex
	events []json.RawMessage // guarded by mu
}

func (r *receiver) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body) // an incomplete event is missing in the comparison
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, body)
}

func (r *receiver) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = nil
}

// eventsUntil returns the events that happened until a time, in the order of their delivery for each room. An event that came twice counts once.
func (r *receiver) eventsUntil(end time.Time) map[string][]json.RawMessage {
	r.mu.Lock()
	defer r.mu.Unlock()
	byRoom, seen := map[string][]json.RawMessage{}, map[string]bool{}
	for _, body := range r.events {
		var e struct {
			ID         string
			CreatedAt  int64 `json:",string"`
			Room       struct{ Name string }
			EgressInfo struct{ EgressID string }
		}
		if json.Unmarshal(body, &e) == nil && e.CreatedAt <= end.Unix() && !seen[e.ID] {
			seen[e.ID] = true
			about := e.Room.Name + e.EgressInfo.EgressID // events of a recording are in order only among themselves
			byRoom[about] = append(byRoom[about], body)
		}
	}
	return byRoom
}

// readRecording describes each file of a storage: the events of a timeline, the frames of a source, the bytes of any other.
func readRecording(t *testing.T, c storage.Config) map[string]any {
	store, err := storage.Open(c)
	require.NoError(t, err)
	entries, err := store.List(t.Context(), "")
	require.NoError(t, err)
	files := map[string]any{}
	for _, entry := range entries {
		f, err := store.Open(t.Context(), entry.Name)
		require.NoError(t, err, entry.Name)
		switch {
		case path.Base(entry.Name) == timeline.FileName:
			files[entry.Name], err = timeline.Read(path.Base(path.Dir(entry.Name)), f)
		case path.Ext(entry.Name) == ".webm":
			files[entry.Name], err = readSource(f)
		default:
			var whole []byte
			whole, err = io.ReadAll(f)
			files[entry.Name] = digest(whole)
		}
		require.NoError(t, errors.Join(err, f.Close()), entry.Name)
	}
	return files
}

func readSource(r io.Reader) (string, error) {
	reader, err := track.NewReader(r)
	if err != nil {
		return "", err
	}
	var all []byte
	for frames := 0; ; frames++ {
		f, err := reader.Next()
		if errors.Is(err, io.EOF) {
			i := reader.Info()
			return fmt.Sprintf("%s, %dx%d, %d channels, %d frames, %s", i.Codec, i.Width, i.Height, i.Channels, frames, digest(all)), nil
		} else if err != nil {
			return "", err
		}
		all = fmt.Appendf(all, "%d %t %x\n", f.At, f.Keyframe, f.Data)
	}
}

func digest(b []byte) string { return fmt.Sprintf("SHA-256 %x", sha256.Sum256(b)) }
