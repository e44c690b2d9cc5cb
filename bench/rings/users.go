package rings

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/bench/lab/testpush"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// caller is a user with one device.
type caller struct {
	id, token string
	node      int
	due       atomic.Pointer[time.Time] // when the user's latest call was to start
}

// mint returns the token of a user, or for an empty one that of a backend.
func (r *run) mint(id string) (string, error) {
	return token.Mint(r.Key, r.Secret, token.Claims{Identity: mesh.Identity(id), Grant: token.Grant{RoomCreate: id == ""}}, 0, time.Now())
}

// find returns a user by ID: a letter and an index.
func (r *run) find(id string) *caller {
	n, _ := strconv.Atoi(id[1:]) // made by connect
	if id[0] == 'p' {
		return r.absent[n]
	}
	return r.users[n]
}

// connect creates the users, and opens their inboxes or subscribes them.
func (r *run) connect(ctx context.Context, service *testpush.Service) error {
	create := func(prefix string, n int) (list []*caller) {
		for i := range n {
			u := &caller{id: prefix + strconv.Itoa(i), node: i % len(r.Nodes)}
			u.token, _ = r.mint(u.id) // the key has signed before
			list = append(list, u)
		}
		return list
	}
	if r.users = create("u", r.Devices); r.PushEvery > 0 {
		r.absent = create("p", int(r.Rate*r.Duration.Seconds())/r.PushEvery+1)
	}
	var app struct {
		Key string `json:"web_push_key"`
	}
	if err := r.do(ctx, r.users[0], http.MethodGet, "/v1/app", "", &app); err != nil {
		return err
	}
	var all errgroup.Group
	all.SetLimit(64) // A node never sheds so few.
	for _, u := range r.absent {
		all.Go(func() error {
			return r.do(ctx, u, http.MethodPut, "/v1/devices/phone", string(service.Subscribe(u.id, app.Key)), nil)
		})
	}
	for _, u := range r.users {
		all.Go(func() error {
			conn, _, err := websocket.Dial(ctx, r.Nodes[u.node]+"/v1/inbox?device=phone&access_token="+u.token, nil) //nolint:bodyclose // the library does
			if err == nil {
				r.wg.Go(func() { r.note(ctx, r.listen(ctx, u, conn)) })
			}
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return fmt.Errorf("a device could not connect ('ulimit -n' must allow one file for each): %w", err)
	}
	return nil
}

// listen acknowledges all events, and declines rings.
func (r *run) listen(ctx context.Context, u *caller, conn *websocket.Conn) error {
	defer context.AfterFunc(ctx, func() { _ = conn.CloseNow() })()
	ctx, outer := context.WithoutCancel(ctx), ctx // a context that can end costs time in each read
	for {
		_, body, err := conn.Reader(ctx)
		var m struct {
			Type string `json:"type"`
			ID   string `json:"id"`
			Call struct {
				ID       string `json:"id"`
				From     string `json:"from"`
				Metadata string `json:"metadata"`
			} `json:"call"`
		}
		if err == nil {
			err = json.UnmarshalRead(body, &m)
		}
		if err == nil {
			err = conn.Write(ctx, websocket.MessageText, []byte(`{"type":"ack","id":"`+m.ID+`"}`))
		}
		if err != nil {
			return err
		}
		if m.Type == "ring" {
			r.rang(r.find(m.Call.From), u, m.Call.Metadata)
			// A device goes on reading while its request waits. Otherwise it would miss the node's pings under overload, and be disconnected.
			r.wg.Go(func() { r.note(outer, r.do(outer, u, http.MethodPost, "/v1/calls/"+m.Call.ID+"/decline", "", nil)) })
		}
	}
}

func (r *run) pushed(ctx context.Context, d testpush.Delivery) {
	r.pushes.Add(1)
	from, _ := d.Message["caller"].(string)
	if id, _ := d.Message["call_id"].(string); d.Message["type"] == "ring" {
		r.record(&r.push, d.At.Sub(*r.find(from).due.Load()))
		r.wg.Go(func() {
			r.note(ctx, r.do(ctx, r.find(d.Subscription), http.MethodPost, "/v1/calls/"+id+"/decline", "", nil))
		})
	}
}

// do sends a request of a user to the user's node. into gets the JSON of the response, or its text if it is a *string. It may be nil.
func (r *run) do(ctx context.Context, u *caller, method, path, body string, into any) error {
	return r.clients[u.node].do(ctx, method, path, u.token, body, func(text []byte) error {
		switch plain, _ := into.(*string); {
		case plain != nil:
			*plain = string(text)
		case into != nil:
			return json.Unmarshal(text, into)
		}
		return nil
	})
}

// usage is what the nodes have used so far.
type usage struct {
	cpu, memory float64 // seconds of all, bytes of the largest
}

func (r *run) usage(ctx context.Context) (u usage, err error) {
	for node := range r.Nodes {
		var text string
		if err := r.do(ctx, &caller{node: node}, http.MethodGet, "/metrics", "", &text); err != nil {
			return u, err
		}
		for line := range strings.Lines(text) {
			name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
			switch value, _ := strconv.ParseFloat(number, 64); name { // other lines do not matter
			case "process_cpu_seconds_total":
				u.cpu += value
			case "process_resident_memory_bytes":
				u.memory = max(u.memory, value)
			}
		}
	}
	return u, nil
}

func (r *run) stored(ctx context.Context) (int, error) {
	var sum struct {
		Calls int `json:"calls"`
	}
	err := r.do(ctx, &caller{token: r.backend}, http.MethodGet, "/v1/statistics?last=1000d", "", &sum)
	return sum.Calls, err
}

// awaitStored returns the number of this run's calls in the database, when it has them all or the number has stopped growing.
func (r *run) awaitStored(ctx context.Context, calls, before int) (stored int) {
	for still := 0; stored < calls && still < 5 && ctx.Err() == nil; still++ {
		time.Sleep(time.Second)
		if n, err := r.stored(ctx); err == nil && n-before > stored {
			stored, still = n-before, 0
		}
	}
	return stored
}
