package test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/api"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// client sends the requests of a user to a node.
type client struct {
	t     *testing.T
	node  *node
	token string
}

// as returns the client of a user; for an empty name that of a backend.
func (n *node) as(name string) client {
	raw, err := token.Mint("app", secret, token.Claims{Identity: mesh.Identity(name), Name: strings.ToUpper(name), Grant: token.Grant{RoomCreate: name == ""}}, time.Hour, time.Now())
	require.NoError(n.cluster.t, err)
	return client{n.cluster.t, n, raw}
}

// response has the fields of a call or a refusal.
type response struct {
	status int
	text   string
	header http.Header
	call.Call
	api.Connection
	Code    string
	Quality []call.Quality

	Guest      string
	GuestToken string `json:"guest_token"`
}

func (c client) do(method, path, body string) response { return c.doOnce("", method, path, body) }

// doOnce sends a request with an Idempotency-Key, unless that is empty.
func (c client) doOnce(key, method, path, body string) (r response) {
	req, err := http.NewRequest(method, c.node.server.URL+path, strings.NewReader(body))
	require.NoError(c.t, err)
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	res, err := testbubble.Client(c.t).Do(req)
	require.NoError(c.t, err)
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	require.NoError(c.t, err)
	r.status, r.text, r.header = res.StatusCode, string(text), res.Header
	_ = json.Unmarshal(text, &r) // other bodies are read from text
	return r
}

func (c client) ok(method, path, body string) response {
	c.t.Helper()
	r := c.do(method, path, body)
	require.Less(c.t, r.status, 300, "%s %s: %s", method, path, r.text)
	return r
}

func (c client) refused(status int, code, method, path, body string) response {
	c.t.Helper()
	r := c.do(method, path, body)
	require.Equal(c.t, []any{status, code}, []any{r.status, r.Code}, "%s %s: %s", method, path, r.text)
	return r
}

func (c client) call(to ...string) response {
	c.t.Helper()
	return c.ok("POST", "/v1/calls", `{"to":["`+strings.Join(to, `","`)+`"],"video":true}`)
}

func (c client) act(id, verb string) response {
	c.t.Helper()
	return c.ok("POST", "/v1/calls/"+id+"/"+verb, "")
}

func (c client) history() []call.Call {
	c.t.Helper()
	return decode[struct{ Calls []call.Call }](c.t, c.ok("GET", "/v1/calls", "").text).Calls
}

type message struct {
	Type, ID, User string
	Elsewhere      bool
	RingsForMs     int `json:"rings_for_ms"`
	Call           call.Call
	Prepare        api.Connection
	Presence       user.Presence
	Settings       profile
}

// profile is a user as the API shows them.
type profile struct {
	user.Settings
	Name    string
	Devices []user.Device
	Version int64
}

func (c client) profile() profile {
	c.t.Helper()
	return decode[profile](c.t, c.ok("GET", "/v1/users/me", "").text)
}

// device is an open inbox.
type device struct {
	t        *testing.T
	conn     *websocket.Conn
	messages chan message            // all but those of the type settings
	settings atomic.Pointer[profile] // of the latest such message
	closed   chan error
	silent   bool // acknowledges nothing
}

// connect opens an inbox, and returns when the user's homes know of it.
func (c client) connect(name string) *device {
	c.t.Helper()
	conn, _, err := websocket.Dial(c.t.Context(), c.node.server.URL+"/v1/inbox?device="+name+"&access_token="+c.token, &websocket.DialOptions{HTTPClient: testbubble.Client(c.t)})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = conn.CloseNow() })
	d := &device{t: c.t, conn: conn, messages: make(chan message, 1000), closed: make(chan error, 1)}
	go func() {
		for {
			_, text, err := conn.Read(context.Background())
			if err != nil {
				d.closed <- err
				return
			}
			var m message
			_ = json.Unmarshal(text, &m) // an empty one fails the test
			if m.Type == "settings" {
				d.settings.Store(&m.Settings)
			} else {
				d.messages <- m
			}
		}
	}()
	if c.node.Database().Problem == "" {
		c.do("PUT", "/v1/users/me", "") // It waits for the homes.
	}
	return d
}

func (d *device) send(text string) {
	require.NoError(d.t, d.conn.Write(d.t.Context(), websocket.MessageText, []byte(text)))
}

// next returns the next message, which must have a type, and acknowledges it.
func (d *device) next(want string) message {
	d.t.Helper()
	select {
	case m := <-d.messages:
		require.Equal(d.t, want, m.Type, "%+v", m)
		if m.ID != "" && !d.silent {
			d.send(`{"type":"ack","id":"` + m.ID + `"}`)
		}
		return m
	case <-time.After(patience):
		d.t.Fatalf("no %s", want)
		return message{}
	}
}

// learns waits until the device has been told of its user's settings as they are now.
func (d *device) learns(want profile) {
	d.t.Helper()
	eventually(d.t, "the inbox brings the settings", func() bool {
		got := d.settings.Load()
		return got != nil && got.Version >= want.Version
	})
	require.Equal(d.t, want, *d.settings.Load())
}

// quiet fails if a message is waiting. Afterwards the node has read all acknowledgements.
func (d *device) quiet() {
	d.t.Helper()
	d.send(`{"type":"ping"}`)
	d.next("pong")
}

func (d *device) close() {
	d.t.Helper()
	d.quiet()
	require.NoError(d.t, d.conn.Close(websocket.StatusNormalClosure, ""))
}
