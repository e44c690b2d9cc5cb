package status

import (
	"slices"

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
	return redundancyOf(live, absent, sr.deps.Raft.Status().Voters, sr.deps.DB.Host())
}

func redundancyOf(
	live []mesh.NodeInfo, absent []gossip.Peer, voters []mesh.NodeID, database mesh.NodeID,
) *api.Redundancy {
	var votes, issuers int
	for _, m := range live {
		if slices.Contains(voters, m.ID) {
			votes++
		}
		if m.Issuer {
			issuers++
		}
	}
	r := &api.Redundancy{
		FailureTolerance: max(0, votes-len(voters)/2-1), Missing: []api.NodeDuties{},
		SinglePointsOfFailure: []api.NodeDuties{},
	}
	for _, m := range live {
		d := api.NodeDuties{Node: m.ID, Database: m.ID == database, Issuer: m.Issuer && issuers == 1}
		if d.Database || d.Issuer {
			r.SinglePointsOfFailure = append(r.SinglePointsOfFailure, d)
		}
	}
	for _, p := range absent {
		d := api.NodeDuties{
			Node: p.Node, LastSeen: p.Seen, Ephemeral: p.Ephemeral, Database: p.Node == database,
			Issuer: p.Issuer && issuers == 0,
		}
		if !p.Ephemeral || d.Database || d.Issuer || slices.Contains(voters, p.Node) {
			r.Missing = append(r.Missing, d)
		}
	}
	return r
}
