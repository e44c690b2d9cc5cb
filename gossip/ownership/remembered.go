package ownership

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// groupFile names the group and its voters, also on a node without a log. Otherwise watchers that start before the voters would found
// another group, and a former voter would take its outdated configuration for the present one.
const groupFile = "group.json"

// remembered is the content of groupFile.
type remembered struct {
	Cluster string   `json:"cluster"`
	Voters  []string `json:"voters"`
	Term    uint64   `json:"term"` // with Index, groupInfo.asOf
	Index   uint64   `json:"index"`
}

// recall reads groupFile, before Run. Without a valid one the node learns its group from the others.
func (o *Ownership) recall() {
	var m remembered
	text, err := os.ReadFile(filepath.Join(o.cfg.DataDir, groupFile))
	if err != nil || json.Unmarshal(text, &m) != nil || m.Cluster == "" || o.member.bound != "" && o.member.bound != m.Cluster {
		return
	}
	o.remembered, o.member.cluster = m, m.Cluster
	o.watch.remote = groupInfo{term: m.Term, voters: idsFromStrings(m.Voters, 2*maxVoters), asOf: position{m.Term, m.Index}}
}

// remember writes groupFile if the group or its voters have changed. After a failure, the next call tries again.
func (o *Ownership) remember(r *raft.Raft) {
	g := o.group(r)
	m := remembered{Cluster: o.clusterID(), Voters: idStrings(g.voters), Term: g.asOf.term, Index: g.asOf.index}
	if len(m.Voters) == 0 || m.Cluster == o.remembered.Cluster && slices.Equal(m.Voters, o.remembered.Voters) {
		return
	}
	if text, err := json.Marshal(m); err == nil && disk.Replace(filepath.Join(o.cfg.DataDir, groupFile), text, 0o600) == nil {
		o.remembered = m
	}
}
