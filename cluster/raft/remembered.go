package raft

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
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

	MentionedBy mesh.NodeID `json:"mentioned_by,omitempty"` // see membership; the only field while no group is known
}

// recall reads groupFile, before Run. Without a valid one the node learns its group from the others.
func (o *Ownership) recall() {
	var m remembered
	text, err := os.ReadFile(o.groupPath())
	if err != nil || json.Unmarshal(text, &m) != nil {
		return
	}
	if o.member.mentionedBy = m.MentionedBy; m.Cluster == "" || o.member.bound != "" && o.member.bound != m.Cluster {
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
	if o.writeGroupFile(m) == nil {
		o.remembered = m
	}
}

func (o *Ownership) groupPath() string { return filepath.Join(o.cfg.DataDir, groupFile) }

func (o *Ownership) writeGroupFile(m remembered) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return disk.Replace(o.groupPath(), text, 0o600)
}
