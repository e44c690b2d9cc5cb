package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"time"

	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const requestTimeout = 20 * time.Second

// object is a JSON object.
type object = map[string]any

// reply is a node's answer.
type reply struct {
	node       mesh.NodeID
	start, end time.Time
	status     int // 0 if there is none
	body       []byte
	err        error
}

func (a reply) ok() bool { return a.status/100 == 2 }

// refused reports whether the request has certainly had no effect.
func (a reply) refused() bool {
	return a.status/100 == 4 && a.status != http.StatusRequestTimeout || errors.Is(a.err, syscall.ECONNREFUSED)
}

// decode reports whether the request has succeeded with such JSON.
func (a reply) decode(into any) bool { return a.ok() && json.Unmarshal(a.body, into) == nil }

func (a reply) String() string {
	if a.err != nil {
		return a.err.Error()
	}
	return fmt.Sprintf("%d %.220s", a.status, bytes.Join(bytes.Fields(a.body), []byte(" ")))
}

// request is an HTTP request to any node.
type request struct {
	method, path, bearer string
	body                 object
}

// send sends a request, and traces it.
func (r *run) send(ctx context.Context, n *node, q request) reply {
	a := r.poll(ctx, n, q)
	r.logf("%s %s %s %v, sent %s: %v", a.node, q.method, q.path, q.body, clock(a.start), a)
	return a
}

// poll is send without a trace.
func (r *run) poll(ctx context.Context, n *node, q request) reply {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	a := reply{node: n.life.Load().ID, start: time.Now()}
	a.status, a.body, a.err = r.exchange(ctx, n, q)
	a.end = time.Now()
	if a.status == http.StatusInternalServerError {
		r.violate(ruleStatus, "%s %s at %s, %s: %v", q.method, q.path, a.node, clock(a.end), a)
	}
	return a
}

func (r *run) exchange(ctx context.Context, n *node, q request) (status int, body []byte, err error) {
	var payload any // a nil map would be sent as null
	if q.body != nil {
		payload = q.body
	}
	res, err := apiclient.Client{HTTP: r.client, Base: "http://" + r.world.Addr(n.slot).String(), Token: q.bearer}.Do(ctx, q.method, q.path, payload)
	if err != nil {
		return 0, nil, err
	}
	return res.Status, res.Body, nil
}

// apiKey signs tokens.
type apiKey struct{ ID, Secret string }

var defaultKey = apiKey{Key, Secret}

func (r *run) sign(key apiKey, identity string, grant token.Grant) string {
	jwt, err := token.Mint(key.ID, key.Secret, token.Claims{Identity: mesh.Identity(identity), Grant: grant}, 24*time.Hour, time.Now().Add(-time.Minute))
	r.must(err)
	return jwt
}

// twirp returns a backend's request to the server API.
func (r *run) twirp(method, room string, body object) request {
	grant := token.Grant{RoomCreate: true, RoomList: true, RoomRecord: true, RoomAdmin: room != "", Room: room}
	return request{http.MethodPost, "/twirp/livekit." + method, r.sign(defaultKey, "", grant), body}
}

// asUser returns a request to the calls API.
func (r *run) asUser(user, method, path string, body object) request {
	return request{method, path, r.sign(defaultKey, user, token.Grant{}), body}
}

func asOperator(method, path string, body object) request { return request{method, path, Secret, body} }
