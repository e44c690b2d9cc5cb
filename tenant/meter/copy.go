package meter

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// batchRows is the number of rows in a request. A row has less than 500 bytes.
const batchRows = 2000

var counterName = regexp.MustCompile(`^[A-Z0-9]{1,64}$`)

// batch is the message to a neighbour, and the content of the file.
type batch struct {
	Rows []sqldb.UsageRow `json:"rows"`
}

// copy sends the neighbour what it lacks. What fails is sent again after the next count.
func (m *Meter) copy(ctx context.Context) {
	if m.unstored.len() == 0 {
		return
	}
	node := m.neighbour()
	if node == "" {
		return
	}
	for some := range slices.Chunk(m.unstored.missingAt(node), batchRows) {
		if _, err := m.copying.Call(ctx, node, &batch{some}); err != nil {
			m.log.Debug("usage not copied", "node", node, "err", err)
			return
		}
		m.unstored.copied(node, some)
	}
}

// neighbour returns the live node that gets this node's copies, or "". It prefers one that does not drain.
func (m *Meter) neighbour() mesh.NodeID {
	c := m.deps.Cluster
	var staying, draining []mesh.NodeID
	for _, member := range c.Members() {
		switch {
		case member.ID == c.Self() || c.Gone(member.ID):
		case member.Draining:
			draining = append(draining, member.ID)
		default:
			staying = append(staying, member.ID)
		}
	}
	for _, nodes := range [][]mesh.NodeID{staying, draining} {
		if len(nodes) > 0 {
			return cluster.HomesAmong(nodes, "meter/"+string(c.Self()), 1)[0]
		}
	}
	return ""
}

func (m *Meter) takeCopy(_ context.Context, _ mesh.NodeID, b *batch) (*struct{}, error) {
	return nil, m.take(b)
}

// take refuses rows that the database might refuse, because they would hold up all others.
func (m *Meter) take(b *batch) error {
	for _, r := range b.Rows {
		_, badDay := time.Parse(time.DateOnly, r.Day)
		_, badRegion := mesh.ParseRegion(string(r.Region))
		if badDay != nil || badRegion != nil || !counterName.MatchString(r.Counter) {
			return fmt.Errorf("%w: a row of usage has no valid key", cluster.ErrInvalid)
		}
	}
	for _, r := range b.Rows {
		m.unstored.put(r, false)
	}
	return nil
}
