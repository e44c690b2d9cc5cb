package bridge

import (
	"fmt"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/node/internal/journal"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// TimelineStorage decides where timelines may be stored.
type TimelineStorage struct {
	cfg     journal.Config
	cluster *cluster.Cluster
	db      *db.DB
}

// NewTimelineStorage creates the bridge.
func NewTimelineStorage(cfg journal.Config, nodes *cluster.Cluster, database *db.DB) *TimelineStorage {
	return &TimelineStorage{cfg: cfg, cluster: nodes, db: database}
}

// Inside is journal.Deps.Inside.
func (ts *TimelineStorage) Inside(pin mesh.Pin) (bool, error) {
	switch host := ts.db.TimelinesNode(); {
	case host == "":
		return pin.Allows(ts.cfg.DatabaseRegion), nil
	case ts.cluster.Inside(pin, host):
		return true, nil
	case ts.cluster.Outside(pin, host):
		return false, nil
	default:
		return false, fmt.Errorf("node %s keeps the database, and is not in the mesh", host)
	}
}

// WhyNotStored is api.Deps.SessionsNotStored.
func (ts *TimelineStorage) WhyNotStored(s *project.Settings) string {
	pin, err := edge.PinOfRegions(s.Regions)
	if len(s.Regions) == 0 || err != nil || !ts.cfg.Store {
		return ""
	}
	if inside, err := ts.Inside(pin); err != nil || inside {
		return ""
	}
	hint := "if it is inside, name its region in sessions.database_region"
	if host := ts.db.TimelinesNode(); host != "" {
		hint = fmt.Sprintf("add the region of node %s, which keeps it", host)
	}
	return "the project's timelines are not stored, " +
		"because the database is outside the regions to which it is pinned: " + hint
}

// Expires is journal.Deps.Expires. It chooses the node with the SQLite file, or any one with PostgreSQL.
func (ts *TimelineStorage) Expires() bool {
	if host := ts.db.TimelinesNode(); host != "" {
		return host == ts.cluster.Self()
	}
	return ts.cluster.Homes("sessions", 1)[0] == ts.cluster.Self()
}
