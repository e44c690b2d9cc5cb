package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// Stores says where the node stores things, for the commands of this module that back them up and restore them.
func (c *Config) Stores() backup.Node {
	a := c.Admission()
	n := backup.Node{
		ID: c.ID, Region: c.Region, Release: c.Version, DataDir: c.DataDir, Renews: a.IssuerFile != "" || a.TokenFile != "",
		Postgres: c.Calls.Database, DatabaseNode: c.Calls.DatabaseNode, Storage: c.Media.Recording.Storage, Seals: c.Projects.SealKey != "",
		SealKey: c.Projects.SealKey, OldSealKey: c.Projects.OldSealKey,
	}
	if c.Shared != nil {
		n.SharedKey = c.Shared.Key
	}
	return n
}

func (n *Node) buildBackups(reg prometheus.Registerer) (err error) {
	n.backupRooms = backupRooms{projects: n.projects, ownership: n.ownership, directory: n.directory}
	n.backups = backup.New(n.cfg.Stores(), backup.Deps{
		Cluster: n.cluster, Database: n.db, Absent: n.members.absentNodes, Rooms: n.backupRooms.list, Reopen: n.backupRooms.reopen,
		UnstoredCalls: func() int { return n.calls.Database().Waiting },
		Founded:       raft.Founded, UpdateRecord: records{n.ownership}.Update,
		Record: func(key string) string { return n.ownership.Record(key).Data },
		Mesh: func() string {
			if s := n.ownership.Status(); s.Ready && n.ownership.CaughtUp() {
				return s.ClusterID
			}
			return ""
		},
	}, n.log)
	n.schedule, err = backup.NewScheduler(n.backups, n.cfg.Backup, n.cfg.Ephemeral, reg)
	return err
}

// backupRooms lists the open rooms for a backup, and reopens them after a restore.
type backupRooms struct {
	projects  *project.Table
	ownership *raft.Ownership
	directory *directory.Directory
}

func (br *backupRooms) list(ctx context.Context) (rooms []mesh.Room, unanswered map[mesh.RoomName]bool, _ error) {
	unanswered = map[mesh.RoomName]bool{}
	for _, f := range br.directory.Figures(ctx, roomNames(br.ownership, br.directory)) {
		rooms, unanswered[f.Room.Name] = append(rooms, f.Room), f.Unanswered
	}
	return rooms, unanswered, ctx.Err()
}

func (br *backupRooms) reopen(ctx context.Context, room mesh.Room) error {
	if _, open := br.ownership.Lookup(room.Name); open || br.projects.Current().Of(room.Name.Project()).State.Gone() {
		return nil
	}
	_, err := br.directory.Create(ctx, room)
	return err
}
