package node

import (
	"bytes"
	"context"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/node/internal/admission"
	"github.com/meridian-sfu/meridian/node/internal/roomsapi"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// Stores says where the node stores things, for the commands of this module that back them up and restore them.
func (c *Config) Stores() backup.Node {
	a := c.PKI()
	n := backup.Node{
		ID: c.ID, Region: c.Region, Release: c.Version, DataDir: c.DataDir, Renews: a.IssuerFile != "" || a.TokenFile != "",
		Postgres: c.Calls.Database, DatabaseNode: c.Calls.DatabaseNode, Storage: c.Media.Recording.Storage, Seals: c.Projects.SealKey != "",
		SealKey: c.Projects.SealKey, OldSealKey: c.Projects.OldSealKey, Zone: c.DNS.Zone,
	}
	if c.Shared != nil {
		key := c.Backup.Storage.Key
		n.SharedKey, n.SharesBackupKey = c.Shared.Key, key != "" && bytes.Contains(c.Shared.Document.Text, []byte(key))
	}
	return n
}

func newBackups(l layers) *backup.Service {
	group := l.mesh.raft
	rooms := &backupRooms{projects: l.projects, raft: group, directory: l.media.directory}
	return backup.New(l.cfg.Stores(), backup.Deps{
		Cluster: l.mesh.cluster, Database: l.services.db, Absent: l.mesh.members.absentNodes,
		Rooms: rooms.list, Reopen: rooms.reopen,
		UnstoredCalls: func() int { return l.services.calls.Database().Waiting },
		Founded:       raft.Founded, UpdateRecord: group.Store().Update,
		Record:            func(key string) string { return group.Store().Get(key).Data },
		CA:                func() string { return l.mesh.net.Identity().FirstCA().String() },
		EndOperatorTokens: admission.NewSignIns(l.mesh.revocations).EndOperatorTokens,
		Mesh: func() string {
			if s := group.Status(); s.Ready && group.CaughtUp() {
				return s.ClusterID
			}
			return ""
		},
	}, l.log)
}

// backupRooms lists the open rooms for a backup, and reopens them after a restore.
type backupRooms struct {
	projects  *project.Table
	raft      *raft.Ownership
	directory *directory.Directory
}

func (br *backupRooms) list(ctx context.Context) (rooms []mesh.Room, unanswered map[mesh.RoomName]bool, _ error) {
	unanswered = map[mesh.RoomName]bool{}
	for _, f := range br.directory.Figures(ctx, roomsapi.AllNames(br.raft, br.directory)) {
		rooms, unanswered[f.Room.Name] = append(rooms, f.Room), f.Unanswered
	}
	return rooms, unanswered, ctx.Err()
}

func (br *backupRooms) reopen(ctx context.Context, room mesh.Room) error {
	if _, open := br.raft.Lookup(room.Name); open || br.projects.Current().Of(room.Name.Project()).State.Gone() {
		return nil
	}
	_, err := br.directory.Create(ctx, room)
	return err
}
