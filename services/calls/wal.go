package calls

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/internal/wal"
)

// This file is the write-ahead log (WAL), which has the calls that this node holds until their end is stored.

const walFile = "pending.jsonl"

// leftover is a call from the log of an earlier process.
type leftover struct {
	*version
	due time.Time // when it is ended; zero until the database has it
}

func openWAL(dir string, log *slog.Logger) *wal.Log[version] {
	opened, err := wal.Open(filepath.Join(dir, walFile), func(v *version, b []byte) []byte {
		kept := version{call.Record{Call: *v.WithoutKeys(), Node: v.Node, Epoch: v.Epoch}, notes{Safe: v.Safe}}
		return kept.AppendJSON(b)
	})
	if err != nil {
		log.Error("calls from before the restart not read: those that no other node has are missing from the history",
			"err", err)
	}
	return opened
}

func (ps *projectSet) writeWAL(ctx context.Context) {
	var logged logonce.Problems
	ps.wal.Run(ctx, func(err error) {
		if err != nil && logged.IsNew(walFile) {
			ps.log.Warn("calls not written to this node's disk: a crash of all nodes may cost their history", "err", err)
		}
	})
}

func walKey(p mesh.Project, id string) string { return string(p) + "/" + id }

// dropFromWAL removes the calls of a project from the disk.
func (ps *projectSet) dropFromWAL(ctx context.Context, p mesh.Project) error {
	for key := range ps.wal.All() {
		if strings.HasPrefix(key, walKey(p, "")) {
			ps.wal.Set(key, nil)
		}
	}
	return ps.wal.Compact(ctx)
}

// leftoversOf returns the calls of a project in the WAL. It is called before the project's service has any call.
func leftoversOf(log *wal.Log[version], p mesh.Project) map[string]leftover {
	leftovers := map[string]leftover{}
	for key, v := range log.All() {
		if v.valid() && key == walKey(p, v.ID) {
			leftovers[v.ID] = leftover{version: v}
		}
	}
	return leftovers
}

// logLocked brings the log up to date for a call.
func (rp *replicator) logLocked(id string) {
	v := rp.leftovers[id].version
	if e := rp.board.calls[id]; e != nil && e.version != nil && (v == nil || e.version.Version >= v.Version) {
		if head, _ := rp.head(e.version); !head.Final || !e.version.Stored {
			v = e.version
		}
	}
	rp.wal.Set(walKey(rp.project, id), v)
}

func (rp *replicator) copyLeftoversLocked(staying []mesh.NodeID) {
	for id, l := range rp.leftovers {
		for _, node := range cluster.HomesAmong(staying, id, 2) {
			rp.messenger.sendLocked(node, &notice{Leftover: l.version})
		}
	}
}
