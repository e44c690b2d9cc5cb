package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/node/warnings"
)

// findWarnings returns the current problems that need an operator.
func (n *Node) findWarnings(now time.Time) (list []warnings.Warning) {
	for _, w := range n.admission.Warnings(now) {
		list = append(list, warnings.Warning{About: warnings.MeshCertificate, Text: w.Text, Urgent: w.Urgent})
	}
	if n.servers.certificate != nil {
		if text, urgent := n.servers.certificate.Warning(now); text != "" {
			list = append(list, warnings.Warning{About: warnings.ClientCertificate, Text: text, Urgent: urgent})
		}
	}
	for _, err := range n.cfg.CheckDisks() {
		list = append(list, warnings.Warning{About: warnings.Disk, Text: err.Error(), Urgent: errors.Is(err, disk.ErrFull)})
	}
	if text, urgent := warnings.JudgeClocks(n.cfg.ID, n.gossip.Clocks()); text != "" {
		list = append(list, warnings.Warning{About: warnings.Clock, Text: text, Urgent: urgent})
	}
	if text := n.health.Problem(); text != "" {
		list = append(list, warnings.Warning{About: warnings.Health, Text: "the node serves clients badly: " + text, Urgent: true})
	}
	if text := n.finder.Problem(); text != "" {
		list = append(list, warnings.Warning{About: warnings.PublicAddress, Text: text})
	}
	if text := n.gossip.Status().Refusal; text != "" {
		list = append(list, warnings.Warning{About: warnings.Release, Text: text, Urgent: true})
	}
	if text := n.ownership.Warning(); text != "" {
		list = append(list, warnings.Warning{About: warnings.Raft, Text: text})
	}
	if what := n.ownership.Stalled(); what != "" {
		list = append(list, warnings.Warning{About: warnings.Quorum, Text: "the ownership group has no leader: this node waits for " + what})
	}
	if n.keys.stale.Load() { // without the error: /readyz is public, and a typo can make a secret the name of a key
		text := "keys_file is not valid, so the previous API keys stay valid, removed ones too: correct the file; 'meridian check-config' says what is wrong"
		list = append(list, warnings.Warning{About: warnings.APIKeys, Text: text, Urgent: true})
	}
	if text := n.geo.Problem(); text != "" {
		list = append(list, warnings.Warning{About: warnings.Geo, Text: text})
	}
	if text := n.proxies.Warning(now); text != "" {
		list = append(list, warnings.Warning{About: warnings.Proxy, Text: text})
	}
	if db := n.calls.Database(); db.Problem != "" {
		text := fmt.Sprintf("the calls database is not available, and %d calls wait for it; users who are not connected do not ring: %s", db.Waiting, db.Problem)
		list = append(list, warnings.Warning{About: warnings.CallsDatabase, Text: text, Urgent: true})
	} else if keeper, _ := n.gossip.Lookup(db.Node); keeper.Ephemeral {
		text := fmt.Sprintf("the calls database is on the ephemeral node %s, and ends with it: restore a backup on a fixed node, or move to PostgreSQL", db.Node)
		list = append(list, warnings.Warning{About: warnings.CallsDatabase, Text: text})
	}
	if text := n.sessions.Problem(now); text != "" {
		list = append(list, warnings.Warning{About: warnings.Timelines, Text: text})
	}
	for _, p := range n.registry.Problems() {
		list = append(list, warnings.Warning{About: warnings.Projects, Text: p.Text, Urgent: p.Urgent})
	}
	return list
}
