package node

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls"
	callsapi "github.com/meridian-sfu/meridian/services/calls/api"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/limits"
)

func (n *Node) buildCalls(reg prometheus.Registerer) (err error) {
	n.callBridge = callBridge{directory: n.directory}
	deps := n.callsDeps(mesh.DefaultProject)
	deps.Database, deps.OwnedRooms = n.db, n.callBridge.ownedRoomNames
	deps.Voters, deps.Revocations = n.votersForCalls, signInRevocations{n.revocations}
	n.calls, err = calls.New(n.cfg.Calls, deps, n.log, reg)
	n.callBridge.calls = n.calls
	n.observers.Add(n.callBridge.observe)
	n.purges.add("calls", func(ctx context.Context, id mesh.Project) error { return n.calls.DeleteProject(ctx, id) })
	return err
}

// callsDeps returns what the calls of a project need. Their names are plain, and get their project here.
func (n *Node) callsDeps(id mesh.Project) calls.Deps {
	return calls.Deps{
		Cluster: n.cluster, Rooms: callRooms{n.directory, id}, Region: n.cfg.Region, Dir: n.cfg.callsDir(), Projects: n.projects, Of: n.callsDeps,
		Joined: n.readiness.joinedMesh,
		Push: push.Deps{URL: n.address.clientURL(), Secret: func() string {
			_, secret := n.keys.current().SignerFor(id, "")
			return secret
		}},
		RoomKnown: func(room string) bool {
			_, owned := n.ownership.Lookup(id.Room(room))
			return owned
		},
		Mute: func(ctx context.Context, room string, identities []string) error {
			return n.callBridge.mute(ctx, id.Room(room), identities)
		},
		Pushed:          n.meterBridge.countPush,
		Webhooks:        callWebhooks{n.webhooks, n.log, id},
		WebhooksIdle:    func() bool { return id == mesh.DefaultProject && !n.settings.hadWebhooks.Load() },
		ClockBehind:     n.members.clockBehind,
		EraseAudit:      func(ctx context.Context, user string) (int, error) { return n.audit.Erase(ctx, id, user) },
		EraseRecordings: func(ctx context.Context, user string) ([]string, error) { return n.recordings.EraseIn(ctx, id, user) },
		EraseSessions:   func(ctx context.Context, person string) error { return n.sessions.Erase(ctx, id, person) },
		EraseWebhooks:   func(ctx context.Context, user string) (int, error) { return n.webhooks.EraseIn(ctx, id, user) },
	}
}

func (n *Node) callsAPI(reg prometheus.Registerer) *callsapi.API {
	signIns := limits.NewRequests(n.cfg.Limits)
	recent := &recentEdges{list: n.edges.candidates}
	return callsapi.New(n.cfg.Auth, callsapi.Deps{
		Calls: n.calls, Projects: n.projects, Admit: n.quotas.admitRequest, Keys: n.keys.current,
		Operator: n.api.MayReadStatus, Admin: n.api.HasAdminToken, Manager: n.api.ManagesUsers, KeyUsed: n.keyUses.note, Audit: n.audit.Add, Metrics: reg,
		Allow:   func(r *http.Request) error { return signIns.Allow(n.cfg.clientAddr(r)) },
		Network: func(r *http.Request) string { return limits.Network(n.cfg.clientAddr(r)) },
		Address: n.cfg.clientAddr,
		EdgesIn: func(r *http.Request, id mesh.Project) (func(string) string, error) {
			q, err := n.api.EdgeQueryOf(r)
			return func(room string) string { return n.edges.nearestURL(q, id.Room(room), recent.get()) }, err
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

// votersForCalls returns the number of Raft's voters. An autoscaled node that drains still counts itself after it has given up its seat: the
// group may have shrunk to one voter, but a call that only this node has would be deleted with its disk.
func (n *Node) votersForCalls() int {
	voters := n.ownership.Status().Voters
	if n.cfg.Ephemeral && n.drain.active.Load() && !slices.Contains(voters, n.cfg.ID) {
		return len(voters) + 1
	}
	return len(voters)
}
