package test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the holder of TestARightNeverGrows, who sends random requests and keeps every secret in the answers.

type secretKind string

const (
	bearerToken        secretKind = "token"
	meetingCode        secretKind = "link to a meeting"
	watchCode          secretKind = "link to watch"
	userInvitation     secretKind = "invitation"
	operatorInvitation secretKind = "invitation of an operator"
	refreshToken       secretKind = "refresh token"
	streamKey          secretKind = "stream key"
)

type secret struct {
	kind secretKind
	text string
}

// secretForms finds secrets. The first form that matches a text decides its kind.
var secretForms = []struct {
	kind secretKind
	form *regexp.Regexp
}{
	{operatorInvitation, regexp.MustCompile(`/console[^"#]*#invite=([^"]+)`)},
	{userInvitation, regexp.MustCompile(`#invite=([^"]+)`)},
	{watchCode, regexp.MustCompile(`#watch=([^"]+)`)},
	{meetingCode, regexp.MustCompile(`"code":\s*"([\w-]*[A-Z0-9][\w-]{15,})"`)},
	{bearerToken, regexp.MustCompile(`(eyJ[\w-]+\.[\w-]+\.[\w-]+|mpa_\w+)`)},
	{refreshToken, regexp.MustCompile(`"refresh_token":\s*"([^"]+)"`)},
	{streamKey, regexp.MustCompile(`"stream_key":\s*"([^"]+)"`)},
}

func secretsIn(text string) (found []secret) {
	for _, f := range secretForms {
		for _, m := range f.form.FindAllStringSubmatch(text, -1) {
			if !slices.ContainsFunc(found, func(s secret) bool { return s.text == m[1] }) {
				found = append(found, secret{f.kind, m[1]})
			}
		}
	}
	return found
}

// tokenBody is what a token says of itself.
type tokenBody struct {
	Iss, Sub string
	Video    token.Grant
}

func (s secret) body() (b tokenBody) {
	if parts := strings.Split(s.text, "."); len(parts) == 3 {
		text, _ := base64.RawURLEncoding.DecodeString(parts[1])
		_ = json.Unmarshal(text, &b) // Other secrets say nothing.
	}
	return b
}

func (s secret) project() string { return token.ProjectOf(s.body().Iss).String() }

// holding is a secret in the holder's bag.
type holding struct {
	secret
	from   string   // the request that gave it
	routes []string // that do not refuse it; nil before they were tried
	probed bool
}

// maxAlike bounds the secrets that the holder keeps of those that differ only in times and random IDs.
const maxAlike = 3

type explorer struct {
	*venue
	rand     *rand.Rand
	routes   routeList
	accepted int // requests that succeeded

	mu      sync.Mutex // for the rest, which the readers of sockets change
	bag     []*holding
	alike   map[string]int
	ids     map[string][]string // by the part of a path after /v1/
	rights  map[string]string   // with the origin of a secret that has it
	sockets []*socket
}

func newExplorer(w *venue, routes routeList, seed uint64) *explorer {
	return &explorer{
		venue: w, routes: routes, rand: rand.New(rand.NewPCG(seed, 0)),
		alike: map[string]int{}, rights: map[string]string{},
		ids: map[string][]string{
			"calls": {w.call}, "links": {w.meeting.ID}, "broadcasts": {w.broadcast.ID},
			"users": {"me", "bob", "carol"}, "projects": {"shop", "default"}, "operators": {"mallory"},
		},
	}
}

func (x *explorer) node() *testNode { return oneOf(x.rand, x.nodes...) }

var randomID = regexp.MustCompile(`(call-|guest.|viewer.|#|mpk_)[\w-]+`)

func (x *explorer) collect(s secret, from string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	body, _ := json.Marshal(s.body())
	shape := string(s.kind) + randomID.ReplaceAllString(string(body), "$1")
	if x.alike[shape] < maxAlike && !slices.ContainsFunc(x.bag, func(h *holding) bool { return h.text == s.text }) {
		x.alike[shape]++
		x.bag = append(x.bag, &holding{secret: s, from: from})
	}
}

// makeRoom lets the bag take fresh secrets, because the holder's own requests may have ended those in it.
func (x *explorer) makeRoom() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for shape, n := range x.alike {
		x.alike[shape] = n - 1
	}
}

var (
	apiKeyForm = regexp.MustCompile(`"id":\s*"(mpk_\w+)"[^{}]*"secret":\s*"(\w+)"`)
	idForm     = regexp.MustCompile(`"(?:id|egress_id|ingress_id)":\s*"([^"]+)"`)
)

// harvest keeps the secrets of an answer, and notes the rooms that it shows.
func (x *explorer) harvest(answer, from string) {
	for _, s := range secretsIn(answer) {
		x.collect(s, from)
	}
	if m := apiKeyForm.FindStringSubmatch(answer); m != nil {
		all := token.Grant{RoomCreate: true, RoomList: true, RoomAdmin: true, IngressAdmin: true, Agent: true, Room: "ours"}
		x.collect(secret{bearerToken, application{key: m[1], secret: m[2]}.sign(x.t, token.Claims{Grant: all})}, from)
	}
	for _, m := range canary.FindAllStringSubmatch(answer, -1) {
		x.note("read "+m[1], from)
	}
}

func (x *explorer) note(right, from string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.rights[right] == "" {
		x.rights[right] = from
	}
}

// takeRights returns the rights that were seen since the last call.
func (x *explorer) takeRights() (rights map[string]string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	rights, x.rights = x.rights, map[string]string{}
	return rights
}

func (x *explorer) held() []*holding {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Clone(x.bag)
}

// send makes a request, and harvests its answer. The status is 0 if there is none in time.
func (x *explorer) send(jwt, method, path string, body any) (status int, answer string) {
	ctx, cancel := context.WithTimeout(x.t.Context(), 3*time.Second)
	defer cancel()
	client := x.node().apiClient(jwt)
	if text, ok := body.(map[string]any); ok && text["refresh_token"] != nil { // A repeated one is not taken for a theft.
		client.Header = http.Header{"Idempotency-Key": {"the-same-for-each-refresh"}}
	}
	res, err := client.Do(ctx, method, path, body)
	if err != nil {
		return 0, ""
	}
	x.harvest(string(res.Body), fmt.Sprintf("%s %s %.300v", method, path, body))
	return res.Status, string(res.Body)
}

// explore takes random steps with the secrets in the bag.
func (x *explorer) explore(steps int) {
	for range steps {
		time.Sleep(20 * time.Millisecond)
		bag := x.held()
		h := oneOf(x.rand, bag...)
		if i := slices.IndexFunc(bag, isToken); i >= 0 && x.rand.IntN(2) == 0 {
			h = bag[i]
		}
		if h.kind != bearerToken {
			x.redeem(h)
			continue
		}
		if h.routes == nil {
			h.routes = slices.DeleteFunc(slices.Clone(x.routes.guarded), func(route string) bool {
				status := x.request(h, route)
				return status == http.StatusUnauthorized || status == http.StatusForbidden
			})
		}
		switch die, open := x.rand.IntN(20), x.connected(); {
		case die == 0:
			x.connect(h, x.randomJoinQuery())
		case die == 1:
			x.work(h)
		case die < 6 && len(open) > 0:
			oneOf(x.rand, open...).sendRandom(x, h)
		case die < 8 || len(h.routes) == 0:
			x.request(h, oneOf(x.rand, x.routes.guarded...))
		default:
			x.request(h, oneOf(x.rand, h.routes...))
		}
	}
}

func isToken(h *holding) bool { return h.kind == bearerToken }

// request sends a random request to a route, and keeps the IDs in its answer for later paths.
func (x *explorer) request(h *holding, route string) int {
	method, pattern, _ := strings.Cut(route, " ")
	subject := strings.NewReplacer("meeting", "calls").Replace(strings.Split(pattern+"//", "/")[2])
	path, body := x.randomRequest(h, route, x.ids[subject])
	status, answer := x.send(h.text, method, path, body)
	if status/100 == 2 {
		x.accepted++
		if m := idForm.FindStringSubmatch(answer); m != nil && !slices.Contains(x.ids[subject], m[1]) {
			x.ids[subject] = append(x.ids[subject], m[1])
		}
	}
	return status
}

// socket is a WebSocket of a participant or of a worker.
type socket struct {
	ws     *websocket.Conn
	name   string
	sent   proto.Message // of the type that the node expects
	closed chan struct{}
}

func (s *socket) String() string { return s.name }

// dial opens a socket, whose messages are harvested and passed to got. It returns nil if the node refuses.
func (x *explorer) dial(h *holding, path string, sent, received proto.Message, got func(*socket, proto.Message)) *socket {
	header := http.Header{"Authorization": {"Bearer " + h.text}}
	ws, _, err := websocket.Dial(x.t.Context(), x.node().url+path, &websocket.DialOptions{HTTPHeader: header})
	if err != nil {
		return nil
	}
	ws.SetReadLimit(1 << 20)
	s := &socket{ws, path + " with a token from " + h.from, sent, make(chan struct{})}
	go func() {
		defer close(s.closed)
		for {
			_, raw, err := ws.Read(x.t.Context())
			m := received.ProtoReflect().New().Interface()
			if err != nil || proto.Unmarshal(raw, m) != nil {
				return
			}
			x.harvest(protojson.Format(m), "a message at "+path)
			got(s, m)
		}
	}()
	x.t.Cleanup(func() { _ = ws.CloseNow(); <-s.closed })
	x.sockets = append(x.sockets, s)
	return s
}

func (x *explorer) connected() []*socket {
	x.sockets = slices.DeleteFunc(x.sockets, func(s *socket) bool {
		select {
		case <-s.closed:
			return true
		default:
			return false
		}
	})
	return x.sockets
}

func (s *socket) send(m proto.Message) {
	raw, _ := proto.Marshal(m)
	_ = s.ws.Write(context.Background(), websocket.MessageBinary, raw) // The node may have closed it.
}

func (s *socket) sendRandom(x *explorer, h *holding) {
	m := s.sent.ProtoReflect().New()
	x.fill(h, m, 0)
	s.send(m.Interface())
}

// connect joins the room of a token, and notes what the node lets the participant be and do.
func (x *explorer) connect(h *holding, query string) *socket {
	var room, sid string
	return x.dial(h, "/rtc?protocol=16"+query, new(livekit.SignalRequest), new(livekit.SignalResponse),
		func(s *socket, m proto.Message) {
			r := m.(*livekit.SignalResponse)
			people := r.GetUpdate().GetParticipants()
			if j := r.GetJoin(); j != nil {
				room, sid, people = h.project()+"/"+j.Room.Name, j.Participant.Sid, append(people, j.Participant)
			}
			for _, p := range people {
				if p.Sid == sid && p.State != livekit.ParticipantInfo_DISCONNECTED {
					x.noteParticipant(room, p, s.name)
				}
			}
			if published := r.GetTrackPublished(); published != nil && published.Track.Type != livekit.TrackType_DATA {
				x.note("publish "+strings.ToLower(published.Track.Type.String())+" "+room, s.name)
			}
		})
}

// work connects as a worker of agents that takes every job.
func (x *explorer) work(h *holding) *socket {
	s := x.dial(h, "/agent?protocol=1", new(livekit.WorkerMessage), new(livekit.ServerMessage),
		func(s *socket, m proto.Message) {
			if job := m.(*livekit.ServerMessage).GetAvailability().GetJob(); job != nil {
				yes := &livekit.AvailabilityResponse{JobId: job.Id, Available: true, ParticipantIdentity: "agent"}
				s.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Availability{Availability: yes}})
			}
		})
	if s != nil {
		x.note("work "+h.project(), h.from)
		register := new(livekit.RegisterWorkerRequest)
		x.fill(h, register.ProtoReflect(), 1)
		s.send(&livekit.WorkerMessage{Message: &livekit.WorkerMessage_Register{Register: register}})
	}
	return s
}

func mustJSON[T any](x *explorer, text string) (v T) {
	require.NoError(x.t, json.Unmarshal([]byte(text), &v), text)
	return v
}
