package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
)

func (sr *Reporter) redundancy() *api.Redundancy {
	var live []mesh.NodeInfo
	for _, m := range sr.deps.Gossip.Members() {
		if sr.deps.Cluster.Alive(m.ID) {
			live = append(live, m)
		}
	}
	absent := slices.DeleteFunc(sr.deps.Gossip.Absent(), func(p gossip.Peer) bool { return sr.deps.Revoked(p.Node) })
	return redundancyOf(live, absent, sr.deps.Raft.Status().Voters, sr.deps.DB.Status())
}

func redundancyOf(
	live []mesh.NodeInfo, absent []gossip.Peer, voters []mesh.NodeID, database db.Status,
) *api.Redundancy {
	var issuers int
	for _, m := range live {
		if m.Issuer {
			issuers++
		}
	}
	behind := func(m mesh.NodeInfo) bool { return slices.Contains(database.Behind, m.ID) }
	spare := spareVotes(live, voters)
	spareCopies := spareVotes(slices.DeleteFunc(slices.Clone(live), behind), database.Voters)
	tolerance := spare
	if len(database.Voters) > 0 {
		tolerance = min(spare, spareCopies)
	}
	r := &api.Redundancy{
		FailureTolerance: max(0, tolerance), Missing: []api.NodeDuties{}, SinglePointsOfFailure: []api.NodeDuties{},
	}
	for _, m := range live {
		d := api.NodeDuties{
			Node: m.ID, Database: spareCopies <= 0 && slices.Contains(database.Voters, m.ID) && !behind(m),
			Issuer: m.Issuer && issuers == 1, Quorum: spare == 0 && slices.Contains(voters, m.ID),
		}
		if d.Holds = holdings(d, database); d.Holds != "" {
			r.SinglePointsOfFailure = append(r.SinglePointsOfFailure, d)
		}
	}
	for _, p := range absent {
		d := api.NodeDuties{
			Node: p.Node, LastSeen: p.Seen, Ephemeral: p.Ephemeral, Issuer: p.Issuer && issuers == 0,
			Database: spareCopies < 0 && slices.Contains(database.Voters, p.Node),
		}
		if d.Holds = holdings(d, database); !p.Ephemeral || d.Holds != "" || slices.Contains(voters, p.Node) {
			r.Missing = append(r.Missing, d)
		}
	}
	return r
}

// withOnlyCopies adds the recordings that would be lost with a node.
func withOnlyCopies(points []api.NodeDuties, views []api.NodeAnswer) []api.NodeDuties {
	for _, v := range views {
		if v.View == nil || v.View.UnmirroredRecordings.Count == 0 {
			continue
		}
		holds := fmt.Sprintf("the only copy of %d of the recordings", v.View.UnmirroredRecordings.Count)
		if i := slices.IndexFunc(points, func(d api.NodeDuties) bool { return d.Node == v.Node }); i >= 0 {
			points[i].Holds += ", and " + holds
		} else {
			points = append(points, api.NodeDuties{Node: v.Node, Holds: holds})
		}
	}
	return points
}

// spareVotes returns how many more voters can fail. It is negative if they have no majority.
func spareVotes(live []mesh.NodeInfo, voters []mesh.NodeID) int {
	spare := -len(voters)/2 - 1
	for _, m := range live {
		if slices.Contains(voters, m.ID) {
			spare++
		}
	}
	return spare
}

// holdings returns api.NodeDuties.Holds.
func holdings(d api.NodeDuties, database db.Status) string {
	var all []string
	if d.Quorum {
		all = append(all, "a vote that the quorum needs")
	}
	switch {
	case !d.Database:
	case len(database.Voters) > 1:
		all = append(all, "a vote that the calls database needs")
	case database.Standby:
		all = append(all, "the calls database (the second node's copy may lack its last writes)")
	default:
		all = append(all, "the only copy of the calls database")
	}
	if d.Issuer {
		all = append(all, "the intermediate CA that admits nodes and renews their certificates")
	}
	if last := len(all) - 1; last > 1 {
		all = []string{strings.Join(all[:last], ", ") + ",", all[last]}
	}
	return strings.Join(all, " and ")
}
