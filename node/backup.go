package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/gossip/ownership"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/backup"
)

// Stores says where the node stores things, for the commands of this module that back them up and restore them.
func (c *Config) Stores() backup.Node {
	a := c.Admission()
	return backup.Node{
		ID: c.ID, Region: c.Region, Release: c.Version, DataDir: c.DataDir, Renews: a.IssuerFile != "" || a.TokenFile != "",
		Postgres: c.Calls.Database, DatabaseNode: c.Calls.DatabaseNode, Storage: c.Media.Recording.Storage, Seals: c.Projects.SealKey != "",
	}
}

func (n *Node) buildBackups(prometheus.Registerer) error {
	n.backups = backup.New(n.cfg.Stores(), backup.Deps{
		Cluster: n.cluster, Database: n.db, Absent: n.absentNodes, Rooms: n.openRooms, Reopen: n.reopenRoom,
		UnstoredCalls: func() int { return n.calls.Database().Waiting },
		Founded:       ownership.Founded, UpdateRecord: records{n.ownership}.Update,
		Record: func(key string) string { return n.ownership.Record(key).Data },
		Mesh: func() string {
			if s := n.ownership.Status(); s.Ready && n.ownership.CaughtUp() {
				return s.ClusterID
			}
			return ""
		},
	}, n.log)
	return nil
}

func (n *Node) absentNodes() map[mesh.NodeID]time.Time {
	seen := map[mesh.NodeID]time.Time{}
	for _, p := range n.gossip.Absent() {
		if !p.Ephemeral && !n.revoked(p.Node) {
			seen[p.Node] = p.Seen
		}
	}
	return seen
}

func (n *Node) openRooms(ctx context.Context) (rooms []mesh.Room, unanswered map[mesh.RoomName]bool, _ error) {
	unanswered = map[mesh.RoomName]bool{}
	for _, f := range n.directory.Figures(ctx, (*roomsAPI)(n).roomNames()) {
		rooms, unanswered[f.Room.Name] = append(rooms, f.Room), f.Unanswered
	}
	return rooms, unanswered, ctx.Err()
}

func (n *Node) reopenRoom(ctx context.Context, room mesh.Room) error {
	if _, open := n.ownership.Lookup(room.Name); open || n.projects.Current().Of(room.Name.Project()).State.Gone() {
		return nil
	}
	_, err := n.directory.Create(ctx, room)
	return err
}
