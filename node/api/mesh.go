package api

import (
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Mesh is the answer of GET /v1/mesh: every node's view of itself. With ?room= it includes that room's participants and flows. ?project= says whose
// room that is; without a room, it leaves out the rooms and webhooks of other projects.
type Mesh struct {
	Node      mesh.NodeID     `json:"node"` // the node that answers
	Time      time.Time       `json:"time"`
	Ownership OwnershipStatus `json:"ownership"`
	Nodes     []NodeStatus    `json:"nodes"` // as known by gossip on that node
	Views     []NodeAnswer    `json:"views"` // one for each node, also for a fixed one that is down

	Missing []MissingNode `json:"missing,omitempty"` // as in Redundancy; they are not among Nodes

	FailureTolerance      int          `json:"failure_tolerance"`                  // as in Redundancy
	SinglePointsOfFailure []NodeDuties `json:"single_points_of_failure,omitempty"` // likewise

	Drift []Drift `json:"drift,omitempty"` // among the nodes whose release reports it
}

// MissingNode is a node that has left the mesh, and where it was. Its place is known only with a region.
type MissingNode struct {
	NodeDuties
	Region    mesh.Region `json:"region,omitempty"`
	Latitude  float64     `json:"latitude"`
	Longitude float64     `json:"longitude"`
}

// Drift is a key of the configuration that has to be the same on all nodes, and is not.
type Drift struct {
	Key    string          `json:"key"`
	Groups [][]mesh.NodeID `json:"groups"` // the nodes that agree with each other, the largest group first
}

// NodeAnswer contains a node's view of itself, or the reason why it is missing.
type NodeAnswer struct {
	Node    mesh.NodeID `json:"node"`
	Problem string      `json:"problem,omitempty"`
	View    *NodeView   `json:"view,omitempty"`
}

// NodeView is a node's view of itself. Nodes of different releases exchange it: fields may be added, but not changed.
type NodeView struct {
	Version      string     `json:"version"`
	UptimeSec    float64    `json:"uptime_seconds"`
	Warnings     []string   `json:"warnings,omitempty"` // problems that need an operator although the node works, with the solution
	Links        []LinkView `json:"links"`
	Rooms        []NodeRoom `json:"rooms"` // the largest ones
	RoomsLeftOut int        `json:"rooms_left_out,omitempty"`
	Room         *RoomView  `json:"room,omitempty"` // the requested room, if it has participants on this node

	Webhooks []WebhookStatus `json:"webhooks,omitempty"` // one for each configured receiver
	Origins  Origins         `json:"origins,omitzero"`   // absent if the node's release does not report them

	UnmirroredRecordings RecordingCount `json:"unmirrored_recordings,omitzero"` // as in Status
}

// Origins says where the present clients of a node come from.
type Origins struct {
	Places         []Origin `json:"places"` // those with the most clients, at most 100
	ClientsLeftOut int      `json:"clients_left_out,omitempty"`
	Attribution    string   `json:"attribution,omitempty"` // has to be shown together with Places
}

// Origin is a coarse place with clients of a node.
type Origin struct {
	Known     bool    `json:"known"`             // false for the clients that have no place
	Country   string  `json:"country,omitempty"` // ISO 3166-1 alpha-2
	City      string  `json:"city,omitempty"`    // the one that most of the clients are in or near
	ByRule    bool    `json:"by_rule,omitempty"` // a rule of geo.networks has the clients; if it names a region, the place is that region's
	Rule      string  `json:"rule,omitempty"`    // its name, if it has one
	Latitude  float64 `json:"latitude"`          // whole degrees; valid if Known
	Longitude float64 `json:"longitude"`         // whole degrees; valid if Known
	ClientGroup
}

// ClientGroup says how far some clients are from their node.
type ClientGroup struct {
	Clients    int      `json:"clients"`
	Measured   int      `json:"measured"`              // those of Clients whose round trip is known
	RTTMs      float64  `json:"rtt_ms,omitempty"`      // their median
	DistanceKM *float64 `json:"distance_km,omitempty"` // the median; absent if unknown
}

// WebhookStatus describes the events that wait on a node for a receiver.
type WebhookStatus struct {
	Project mesh.Project `json:"project,omitempty"` // Rooms has the names of this project.

	URL     string        `json:"url"` // without its query, which may be secret
	Waiting int           `json:"waiting"`
	Bytes   int64         `json:"bytes"`
	Copies  int           `json:"copies"`            // events of other nodes, kept in case these fail
	Oldest  time.Time     `json:"oldest,omitzero"`   // when the oldest waiting event happened
	Problem string        `json:"problem,omitempty"` // why the last attempt failed; empty after a success
	Rooms   []WebhookRoom `json:"rooms,omitempty"`   // the 20 that wait longest
}

// WebhookRoom describes the waiting events of a room.
type WebhookRoom struct {
	Room    mesh.RoomName `json:"room"`
	Waiting int           `json:"waiting"`
	Next    string        `json:"next"` // name of the first event
	Since   time.Time     `json:"since"`
	Problem string        `json:"problem,omitempty"`
}

// LinkView is a link as seen by one of its ends.
type LinkView struct {
	LinkStatus     // Flows holds those of the requested room only
	FlowCount  int `json:"flow_count"` // of all rooms, in both directions, including standby flows
}

// NodeRoom describes a room that has participants on a node, as seen by that node.
type NodeRoom struct {
	Name         mesh.RoomName `json:"name"`
	Project      mesh.Project  `json:"project,omitempty"` // absent for the default project
	Owner        mesh.NodeID   `json:"owner"`             // empty while provisional
	Epoch        uint64        `json:"epoch"`
	CreatedAt    time.Time     `json:"created_at"`
	Regions      mesh.Pin      `json:"regions,omitempty"` // to which it is pinned, with commas between them
	Participants int           `json:"participants"`      // connected to this node
	Helpers      int           `json:"helpers,omitempty"` // those of Participants that are recorders, agents or hidden
	FlowsOut     int           `json:"flows_out"`         // flows to other nodes, one for each source and node
}

// RoomView is the requested room on this node.
type RoomView struct {
	Participants        []ParticipantStatus   `json:"participants"` // connected to this node
	ParticipantsLeftOut int                   `json:"participants_left_out,omitempty"`
	Watchers            map[mesh.SourceID]int `json:"watchers"` // number of subscribers on this node, for sources that have any
}

func (a *API) mesh(w http.ResponseWriter, r *http.Request) {
	id, ok := a.viewedProject(w, r)
	if !ok {
		return
	}
	var room mesh.RoomName
	if s := r.URL.Query().Get("room"); s != "" {
		var err error
		if room, err = id.ParseRoom(s); err != nil {
			httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, err.Error(), "use a room that GET /v1/mesh lists"))
			return
		}
	}
	m, err := a.deps.Mesh(r.Context(), room)
	m.Views = localizeViews(m.Views, roomFilter{room == "" && r.URL.Query().Get("project") != "", id})
	writeSurvey(w, m, err)
}

func (a *API) usage(w http.ResponseWriter, r *http.Request) {
	report, err := a.deps.Usage(r.Context())
	writeSurvey(w, report, err)
}

// writeSurvey answers with what all nodes have said.
func writeSurvey(w http.ResponseWriter, answer any, err error) {
	if err != nil {
		w.Header().Set("Retry-After", "1")
		httpapi.JSON.Write(w, httpapi.New(http.StatusServiceUnavailable, "the nodes did not answer in time", "try again; GET /v1/status shows what this node knows"))
		return
	}
	httpapi.WriteJSON(w, http.StatusOK, answer)
}
