package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	hooksPort       = 9000
	bucketPort      = 9001
	ringDelay       = 200 * time.Millisecond // after the start of a fault
	settleWithin    = 4 * time.Minute        // after the last trial: webhooks are repeated within 30 s, and idle connections between nodes close within 3 min
	spareGoroutines = 30                     // goroutines that a node may have gained, such as those of idle connections
)

// backend is an application that uses the mesh beside the call. The methods that trials call do nothing on a nil backend.
type backend struct {
	*run
	ledger
	bucket                 *tests3.Server
	server, ringer, callee string  // tokens
	goroutines             float64 // the most that a node had during the first call
}

// BucketBeside returns the bucket on the host of the URL that Config.Setup gets.
func BucketBeside(hooks string) Bucket {
	endpoint := strings.TrimSuffix(hooks, fmt.Sprint(hooksPort, "/")) + strconv.Itoa(bucketPort)
	return Bucket{Endpoint: endpoint, Region: tests3.Region, Name: tests3.Bucket, AccessKey: tests3.AccessKey, Secret: tests3.Secret}
}

// serve answers HTTP in the application's host until ctx ends.
func (r *run) serve(ctx context.Context, port uint16, h http.Handler) error {
	listener, err := r.stage.Net.Host(appHost).ListenTCP(port)
	if err != nil {
		return err
	}
	server := &http.Server{ReadHeaderTimeout: requestTimeout, Handler: h}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	r.wg.Go(func() { _ = server.Serve(listener) }) // ends with Close
	return nil
}

func (r *run) startBackend(ctx context.Context) (b *backend, err error) {
	b = &backend{run: r, bucket: tests3.New()}
	for jwt, claims := range map[*string]token.Claims{
		&b.server: {Grant: token.Grant{RoomRecord: true, RoomCreate: true}}, &b.ringer: {Identity: mesh.Identity("ringer")}, &b.callee: {Identity: mesh.Identity("callee")},
	} {
		if *jwt, err = token.Mint(r.Key, r.Secret, claims, 24*time.Hour, time.Now()); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(r.serve(ctx, hooksPort, http.HandlerFunc(b.takeEvent)), r.serve(ctx, bucketPort, b.bucket)); err != nil {
		return nil, err
	}
	r.wg.Go(func() {
		for i := 0; wait.For(ctx, pollInterval); i++ {
			b.listen(ctx, r.nodes[i%len(r.nodes)])
		}
	})
	return b, nil
}

// event is a webhook.
type event struct {
	ID, Event   string
	CreatedAt   int64 `json:"createdAt,string"`
	Participant struct{ SID string }
	EgressInfo  struct{ EgressID, RoomName, Status string }
}

func (b *backend) takeEvent(w http.ResponseWriter, req *http.Request) {
	var e event
	if err := json.NewDecoder(req.Body).Decode(&e); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if e.Event == "participant_left" {
		b.left(e.Participant.SID, e.ID, time.Unix(e.CreatedAt, 0))
	}
	b.arrived(e.Event+" "+e.Participant.SID+e.EgressInfo.EgressID+e.EgressInfo.Status, e.ID)
	if e.EgressInfo.Status != "EGRESS_COMPLETE" {
		return
	}
	if file, _ := b.bucket.Object(e.EgressInfo.RoomName + ".ogg"); bytes.HasPrefix(file, []byte("OggS")) { // when the application is told of it
		b.arrived("upload "+e.EgressInfo.RoomName, e.ID)
	}
}

// listen is the callee's device at a node, until the connection ends or the node fails its health check. It declines every ring.
func (b *backend) listen(ctx context.Context, n *node) {
	if !n.healthy.Load() {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b.wg.Go(func() {
		for n.healthy.Load() && wait.For(ctx, pollInterval) {
			continue
		}
		cancel()
	})
	conn, _, err := websocket.Dial(ctx, "ws://"+n.addr.String()+"/v1/inbox?device=phone&access_token="+b.callee, &websocket.DialOptions{HTTPClient: b.client}) //nolint:bodyclose // the library does
	if err != nil {
		return
	}
	defer func() { _ = conn.CloseNow() }()
	for {
		var m struct {
			Type, ID string
			Call     struct{ ID string }
		}
		_, text, err := conn.Read(ctx)
		if err != nil || json.Unmarshal(text, &m) != nil {
			return
		}
		if m.Type == "ring" {
			b.arrived("ring "+m.Call.ID, m.ID)
			_ = n.request(ctx, http.MethodPost, "/v1/calls/"+m.Call.ID+"/decline", b.callee, "", nil) // or the call is missed
		}
		if m.ID != "" && conn.Write(ctx, websocket.MessageText, []byte(`{"type":"ack","id":"`+m.ID+`"}`)) != nil {
			return
		}
	}
}

// ring calls the callee through a node, just after a fault has begun.
func (b *backend) ring(ctx context.Context, through *node) {
	if b == nil {
		return
	}
	b.wg.Go(func() {
		wait.For(ctx, ringDelay)
		var call struct{ ID string }
		if err := through.request(ctx, http.MethodPost, "/v1/calls", b.ringer, `{"to":["callee"]}`, &call); err != nil {
			b.refused(err)
			return
		}
		b.expect("ring " + call.ID)
	})
}

// accompany records the call of a trial. finish ends the room and with it the recording, and expects the events of the callers in its last view,
// who were in the call until the given time.
func (b *backend) accompany(ctx context.Context, t *trial) (finish func(view, time.Time)) {
	if b == nil {
		return func(view, time.Time) {}
	}
	if b.goroutines == 0 {
		for _, n := range b.nodes {
			count, _ := n.metric(ctx, "go_goroutines") // a node that does not answer fails the trial
			b.goroutines = max(b.goroutines, count)
		}
	}
	var info struct {
		ID string `json:"egress_id"`
	}
	request := fmt.Sprintf(`{"room_name":%q,"audio_only":true,"file_outputs":[{"filepath":"{room_name}.ogg"}]}`, t.room)
	if err := t.victim.request(ctx, http.MethodPost, "/twirp/livekit.Egress/StartRoomCompositeEgress", b.server, request, &info); err != nil {
		t.violate(err)
		return func(view, time.Time) {}
	}
	if t.Fault == "full-disk" { // its node ends it, with what it has
		b.expect("egress_ended " + info.ID + "EGRESS_FAILED")
	} else {
		b.expect("egress_ended "+info.ID+"EGRESS_COMPLETE", "upload "+t.room)
	}
	return func(last view, until time.Time) {
		for _, id := range last.ids() {
			b.expectVisit(visit{id, until, !t.Kept})
		}
		if err := t.others[0].request(ctx, http.MethodPost, "/twirp/livekit.RoomService/DeleteRoom", b.server, fmt.Sprintf(`{"room":%q}`, t.room), nil); err != nil {
			t.violate(err)
		}
	}
}

// conclude waits until everything has arrived and the nodes are idle.
func (r *run) conclude(ctx context.Context) (beside *Beside, violations []string) {
	var leaks error
	_ = until(ctx, settleWithin, func() error { // what remains is in the results
		beside, violations = r.backend.balance()
		if leaks = r.backend.leaks(ctx); len(violations) > 0 {
			return errors.New(violations[0])
		}
		return leaks
	})
	if leaks != nil {
		violations = append(violations, leaks.Error())
	}
	return beside, append(violations, r.owners.takeConflicts()...)
}

// leaks returns what a node still has of calls that have ended, or nil.
func (b *backend) leaks(ctx context.Context) error {
	for _, key := range b.bucket.Keys() {
		if strings.Contains(key, ".growing") {
			return fmt.Errorf("the bucket still has %s", key)
		}
	}
	for _, n := range b.nodes {
		s := n.status.Load()
		if s == nil {
			return fmt.Errorf("%s does not answer: %s", n.ID, n.program.Said())
		}
		for _, room := range s.Rooms {
			return fmt.Errorf("%s still has the room %s with %d participants", n.ID, room.Name, len(room.Participants))
		}
		for _, link := range s.Links {
			if len(link.Flows) > 0 {
				return fmt.Errorf("%s still has %d flows with %s", n.ID, len(link.Flows), link.Peer)
			}
		}
		for name, most := range map[string]float64{"meridian_node_participants": 0, "meridian_node_sources": 0, "go_goroutines": b.goroutines + spareGoroutines} {
			if value, err := n.metric(ctx, name); err != nil || value > most {
				return errors.Join(fmt.Errorf("%s still has %s %g, not %g at most", n.ID, name, value, most), err)
			}
		}
	}
	return nil
}
