package node

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/calls"
	callsapi "github.com/meridian-sfu/meridian/calls/api"
	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/push"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/directory"
	"github.com/meridian-sfu/meridian/node/limits"
	"github.com/meridian-sfu/meridian/node/localroom"
	"github.com/meridian-sfu/meridian/node/signal"
)

// reasonClientInitiated is LiveKit's DisconnectReason of a client that said it leaves.
const reasonClientInitiated = 1

func (n *Node) buildCalls(reg prometheus.Registerer) (err error) {
	deps := n.callsDeps(mesh.DefaultProject)
	deps.Database, deps.OwnedRooms = n.db, n.ownedRoomNames
	deps.Voters = func() int { return len(n.ownership.Status().Voters) }
	n.calls, err = calls.New(n.cfg.Calls, deps, n.log, reg)
	n.observers.Add(n.observeCalls)
	n.onDelete("calls", func(ctx context.Context, id mesh.Project) error { return n.calls.DeleteProject(ctx, id) })
	return err
}

func (n *Node) ownedRoomNames() (names []mesh.RoomName) {
	for _, r := range n.directory.Rooms() {
		if r.Role != directory.RoleEdge {
			names = append(names, r.Room.Name)
		}
	}
	return append(names, n.directory.Orphans()...)
}

// callsDeps returns what the calls of a project need. Their names are plain, and get their project here.
func (n *Node) callsDeps(id mesh.Project) calls.Deps {
	return calls.Deps{
		Cluster: n.cluster, Rooms: callRooms{n.directory, id}, Region: n.cfg.Region, Dir: n.cfg.callsDir(), Projects: n.projects, Of: n.callsDeps,
		Joined: n.joinedMesh,
		Push: push.Deps{URL: n.clientURL(), Secret: func() string {
			_, secret := n.apiKeys().SignerFor(id, "")
			return secret
		}},
		RoomKnown: func(room string) bool {
			_, owned := n.ownership.Lookup(id.Room(room))
			return owned
		},
		Mute: func(ctx context.Context, room string, identities []string) error {
			return n.muteInCall(ctx, id.Room(room), identities)
		},
		Pushed:          n.countPush,
		Webhooks:        n.webhooksOfCalls(id),
		ClockBehind:     n.clockBehind,
		EraseAudit:      func(ctx context.Context, user string) (int, error) { return n.audit.Erase(ctx, id, user) },
		EraseRecordings: func(ctx context.Context, user string) ([]string, error) { return n.recordings.EraseIn(ctx, id, user) },
		EraseSessions:   func(ctx context.Context, person string) error { return n.sessions.Erase(ctx, id, person) },
		EraseWebhooks:   func(ctx context.Context, user string) (int, error) { return n.webhooks.EraseIn(ctx, id, user) },
	}
}

func (n *Node) callsAPI(reg prometheus.Registerer) *callsapi.API {
	signIns := limits.NewRequests(n.cfg.Limits)
	recent := &recentEdges{list: n.candidates}
	return callsapi.New(n.cfg.Auth, callsapi.Deps{
		Calls: n.calls, Projects: n.projects, Admit: n.admitRequest, Keys: n.apiKeys, Operator: n.api.MayReadStatus, Admin: n.api.HasAdminToken, Audit: n.audit.Add, Metrics: reg,
		Allow:   func(r *http.Request) error { return signIns.Allow(n.clientAddr(r)) },
		Network: func(r *http.Request) string { return limits.Network(n.clientAddr(r)) },
		EdgesIn: func(r *http.Request, id mesh.Project) (func(string) string, error) {
			return n.edgesOfClient(r, id, recent)
		},
	})
}

// edgesMaxAge is half the interval at which links probe their nodes, which is how a failure is noticed.
const edgesMaxAge = 50 * time.Millisecond

// recentEdges shares one list of the mesh's nodes between the rings of a moment.
type recentEdges struct {
	list func() []geo.Edge

	mu    sync.Mutex
	edges []geo.Edge // guarded by mu; replaced, never changed
	at    time.Time  // guarded by mu
}

func (r *recentEdges) get() []geo.Edge {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) > edgesMaxAge {
		r.edges, r.at = r.list(), time.Now()
	}
	return r.edges
}

// edgesOfClient returns a function that names the nearest edge of a request's client for a room of a project: this node, if none is healthy.
func (n *Node) edgesOfClient(r *http.Request, id mesh.Project, recent *recentEdges) (func(room string) string, error) {
	q, err := n.api.EdgeQueryOf(r)
	return func(room string) string {
		q := q
		q.Room = id.Room(room)
		edges, pin, _ := n.edgesFor(q, recent.get()) // The join is refused with the reason.
		q.Trial = pin == ""
		if best, ok := geo.Best(n.plan(q, edges).Query, edges); ok {
			return best.ClientURL
		}
		return n.clientURL()
	}, err
}

// observeCalls passes on who comes and goes in the rooms that this node owns.
func (n *Node) observeCalls(e directory.Event) {
	if of := n.calls.Of(e.Room.Name.Project()); of != nil && (e.Type == directory.ParticipantJoined || e.Type == directory.ParticipantLeft) {
		came := e.Type == directory.ParticipantJoined
		of.RoomChanged(e.Room.Name.Local(), string(e.Participant.Identity), came, !came && e.Participant.DisconnectReason == reasonClientInitiated)
	}
}

// rateCall passes on what was measured of a participant who is a user.
func (n *Node) rateCall(room mesh.RoomName, p *mesh.Participant, m localroom.Measurement) {
	if of, user := n.calls.Of(room.Project()), p.Attributes[mesh.UserAttribute]; of != nil && user != "" && !p.Permission.Hidden {
		of.Measured(room.Local(), user, calls.Sample{Loss: m.Loss, Jitter: m.Jitter, Delay: m.Delay, Froze: m.Froze, Network: m.Network, Session: p.ID})
	}
}

// noteInCall passes on an event of a participant who is a user.
func (n *Node) noteInCall(room mesh.RoomName, p *mesh.Participant, e session.Event) {
	if of, user := n.calls.Of(room.Project()), p.Attributes[mesh.UserAttribute]; of != nil && user != "" && (!p.Permission.Hidden || e.Kind == session.Ended) {
		of.Noted(room.Local(), user, p.ID, e)
	}
}

// noteRefusalInCall passes on that a join has failed with a refusal. A client whose resume is refused joins anew.
func (n *Node) noteRefusalInCall(ctx context.Context, req *signal.JoinRequest, err error) {
	switch refused, ok := errors.AsType[*signal.RefusedError](err); {
	case !ok || req.Reconnect:
	case refused.Status == http.StatusTooManyRequests:
		n.calls.Refused(ctx, req.Claims, call.LimitReached)
	default:
		n.calls.Refused(ctx, req.Claims, call.JoinRefused)
	}
}

// removeFromCall is calls.Service.Remove for a room of any project.
func (n *Node) removeFromCall(ctx context.Context, room mesh.RoomName, id mesh.Identity) ([]mesh.Identity, error) {
	if of := n.calls.Of(room.Project()); of != nil {
		return of.Remove(ctx, room.Local(), id)
	}
	return nil, nil
}

// recorderChanged is calls.Service.RecorderChanged for a room of any project.
func (n *Node) recorderChanged(room mesh.RoomName) {
	if of := n.calls.Of(room.Project()); of != nil {
		of.RecorderChanged(room.Local())
	}
}

// callHasKeys is calls.Service.HasKeys for a room of any project.
func (n *Node) callHasKeys(ctx context.Context, room mesh.RoomName) bool {
	of := n.calls.Of(room.Project())
	return of != nil && of.HasKeys(ctx, room.Local())
}

// callRooms adapts the rooms of one project to package calls. That package looks into rooms again and again, so a command that fails is repeated.
type callRooms struct {
	*directory.Directory
	project mesh.Project
}

var _ calls.Rooms = callRooms{}

// Participants implements calls.Rooms.
func (r callRooms) Participants(ctx context.Context, room string) ([]calls.Participant, error) {
	people, err := r.Directory.Participants(ctx, r.project.Room(room))
	if errors.Is(err, directory.ErrNoRoom) {
		return nil, nil
	}
	out := make([]calls.Participant, len(people))
	for i, p := range people {
		out[i] = calls.Participant{
			Identity: string(p.Identity), User: p.Attributes[mesh.UserAttribute], Helper: p.Helper(), Waiting: p.Ringing(), Outsider: outsiderOf(&p),
			Connecting: p.State != mesh.StateActive,
		}
	}
	return out, err
}

// outsiderOf says what a participant is to the others. A hidden one is nothing to them, unless the room shows it as its recording.
func outsiderOf(p *mesh.Participant) call.Outsider {
	switch {
	case p.Permission.Recorder:
		return call.OutsideRecording
	case p.Permission.Hidden:
		return ""
	case p.Helper():
		return call.OutsideAgent
	}
	return call.OutsideParticipant
}

// Admit implements calls.Rooms.
func (r callRooms) Admit(ctx context.Context, room, identity string) {
	may := &mesh.Permission{CanSubscribe: true, CanPublish: true, CanPublishData: true}
	_ = r.Moderate(ctx, r.project.Room(room), mesh.Identity(identity), directory.Change{Permission: may})
}

// Remove implements calls.Rooms.
func (r callRooms) Remove(ctx context.Context, room, identity string) {
	_ = r.Moderate(ctx, r.project.Room(room), mesh.Identity(identity), directory.Evict{Reason: directory.ReasonRemoved})
}

// End implements calls.Rooms. It tries again while the room changes its owner.
func (r callRooms) End(ctx context.Context, room string) {
	for errors.Is(r.EndRoom(ctx, r.project.Room(room)), directory.ErrUnavailable) {
		if !wait.For(ctx, time.Second/4) {
			return
		}
	}
}
