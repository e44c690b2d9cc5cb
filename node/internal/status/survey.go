package status

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/usage"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/sfu/localroom"
)

// Limits of a view, which keep it far below the maximum size of an answer in package survey.
const (
	maxViewRooms        = 200
	maxViewParticipants = 200
	maxViewFlows        = 1000 // of one room, per link
)

// peerView is what a node tells another of itself.
type peerView struct {
	api.NodeView
	Shared Digests `json:"shared,omitempty"`
}

// encodeView is survey.Deps.View.
func (sr *Reporter) encodeView(room mesh.RoomName) []byte {
	b, err := json.Marshal(peerView{sr.view(room), sr.deps.Digests()})
	if err != nil { // for example NaN
		sr.log.Error("view not encoded as JSON", "err", err)
		return nil
	}
	return b
}

// MeshView asks all nodes for their views of themselves.
func (sr *Reporter) MeshView(ctx context.Context, room mesh.RoomName) (api.Mesh, error) {
	answers, err := sr.survey.Ask(ctx, room)
	if err != nil {
		return api.Mesh{}, err
	}
	m := api.Mesh{
		Node: sr.cfg.Node, Time: time.Now(), Ownership: sr.ownershipStatus(), Nodes: sr.nodeStatuses(),
		Views: make([]api.NodeAnswer, 0, len(answers)),
	}
	shared := map[mesh.NodeID]Digests{}
	for _, a := range answers {
		out := api.NodeAnswer{Node: a.Node, Problem: a.Problem}
		if a.Problem == "" {
			if out.View, shared[a.Node], err = readView(a.View); err != nil {
				out.Problem = err.Error()
			}
		}
		m.Views = append(m.Views, out)
	}
	r := sr.redundancy()
	m.Drift, m.Missing, m.FailureTolerance = findDrift(shared), sr.missingNodes(r), r.FailureTolerance
	m.SinglePointsOfFailure = withOnlyCopies(r.SinglePointsOfFailure, m.Views)
	return m, nil
}

// missingNodes returns the nodes that 'meridian status' calls missing, with their places.
func (sr *Reporter) missingNodes(r *api.Redundancy) (all []api.MissingNode) {
	for _, d := range r.Missing {
		p, _ := sr.deps.Gossip.Remembered(d.Node)
		all = append(all, api.MissingNode{NodeDuties: d, Region: p.Region, Latitude: p.Latitude, Longitude: p.Longitude})
	}
	return all
}

// readView decodes the view of another node.
func readView(b []byte) (*api.NodeView, Digests, error) {
	v := new(peerView)
	if err := json.Unmarshal(b, v); err != nil {
		return nil, nil, fmt.Errorf("node: unreadable view: %w", err)
	}
	// The console iterates over these lists: they must not be null.
	v.Links, v.Rooms = append([]api.LinkView{}, v.Links...), append([]api.NodeRoom{}, v.Rooms...)
	return &v.NodeView, v.Shared, nil
}

// view describes this node and, unless room is empty, that room.
func (sr *Reporter) view(room mesh.RoomName) api.NodeView {
	v := api.NodeView{
		Version: sr.cfg.Version, UptimeSec: time.Since(sr.cfg.Started).Seconds(), Warnings: sr.deps.Warnings.Texts(),
		Links: []api.LinkView{}, Rooms: []api.NodeRoom{},
	}
	v.Webhooks, v.Origins = sr.webhookStatus(), sr.deps.Origins.View()
	v.UnmirroredRecordings.Count, v.UnmirroredRecordings.Bytes = sr.deps.OnlyCopies()
	flowsOut := map[mesh.RoomName]int{}
	for _, l := range sr.deps.Cascade.Links() {
		all := l.Flows
		l.Flows = nil
		for _, f := range all {
			if f.Direction == "out" && f.Encodings != 0 { // standby flows carry none
				flowsOut[f.Room]++
			}
			if f.Room == room && len(l.Flows) < maxViewFlows {
				l.Flows = append(l.Flows, f)
			}
		}
		v.Links = append(v.Links, api.LinkView{LinkStatus: sr.linkStatus(l), FlowCount: len(all)})
	}
	for _, r := range sr.deps.Directory.Rooms() {
		v.Rooms = append(v.Rooms, api.NodeRoom{
			Name: r.Room.Name, Owner: r.Room.Owner, Epoch: r.Room.Epoch, CreatedAt: r.Room.CreatedAt, Participants: r.Local,
			Helpers:  r.Helpers,
			FlowsOut: flowsOut[r.Room.Name], Regions: r.Room.Regions,
		})
	}
	weight := func(r api.NodeRoom) int {
		if r.Name == room { // the requested room must be in the list
			return math.MaxInt
		}
		return r.Participants
	}
	slices.SortStableFunc(v.Rooms, func(a, b api.NodeRoom) int { return cmp.Compare(weight(b), weight(a)) })
	if over := len(v.Rooms) - maxViewRooms; over > 0 {
		v.Rooms, v.RoomsLeftOut = v.Rooms[:maxViewRooms], over
	}
	if r := sr.deps.Rooms.Find(room); r != nil {
		v.Room = sr.roomView(r)
	}
	return v
}

func (sr *Reporter) roomView(r *localroom.Room) *api.RoomView {
	status, ok := detailedRoomStatus(r)
	if !ok {
		return nil
	}
	v := &api.RoomView{Participants: []api.ParticipantStatus{}, Watchers: map[mesh.SourceID]int{}}
	for _, p := range status.Participants {
		for _, s := range p.Sources {
			if s.Watchers > 0 {
				v.Watchers[s.ID] = s.Watchers
			}
		}
		switch {
		case p.Node != sr.cfg.Node:
		case len(v.Participants) == maxViewParticipants:
			v.ParticipantsLeftOut++
		default:
			if p.Reception != nil {
				// omitted: their number grows with the square of the room's size. /debug/rooms lists them
				p.Reception.Sources = []api.SubscriptionStatus{}
			}
			v.Participants = append(v.Participants, p)
		}
	}
	return v
}

// MeshUsage asks all nodes for their histories.
func (sr *Reporter) MeshUsage(ctx context.Context) (any, error) {
	answers, err := sr.survey.AskUsage(ctx)
	if err != nil {
		return nil, err
	}
	report := usage.Report{Time: time.Now()}
	for _, a := range answers {
		if m, ok := sr.deps.Gossip.Lookup(a.Node); ok {
			report.Add(usage.Node{
				ID: string(m.ID), Zone: m.Zone, Version: m.Version, Latitude: m.Latitude, Longitude: m.Longitude,
				Draining: m.Draining,
				Capacity: m.Load.Capacity, Problem: a.Problem, Machine: usage.Machine{Region: string(m.Region)},
			}, a.View)
		} else {
			report.Missing = append(report.Missing, mesh.Missing{Node: a.Node, Problem: cmp.Or(a.Problem, "it has just left")})
		}
	}
	return report, nil
}

func (sr *Reporter) webhookStatus() (all []api.WebhookStatus) {
	for _, s := range sr.deps.Webhooks.Status() {
		out := api.WebhookStatus{
			Project: s.Project, URL: s.URL, Waiting: s.Waiting, Bytes: s.Bytes, Copies: s.Copies, Oldest: s.Oldest,
			Problem: s.Problem,
		}
		for _, r := range s.Rooms {
			out.Rooms = append(out.Rooms, api.WebhookRoom(r))
		}
		all = append(all, out)
	}
	return all
}
