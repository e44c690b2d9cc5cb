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
	if ts.db.IsPostgres() {
		return pin.Allows(ts.cfg.DatabaseRegion), nil
	}
	var err error
	for _, node := range ts.db.Holders() {
		if ts.cluster.Outside(pin, node) {
			return false, nil
		} else if !ts.cluster.Inside(pin, node) {
			err = fmt.Errorf("node %s keeps the database, and is not in the mesh", node)
		}
	}
	return err == nil, err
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
	for _, node := range ts.db.Holders() {
		if ts.cluster.Outside(pin, node) {
			hint = fmt.Sprintf("node %s keeps it, so add its region, or name a node inside in calls.database_node", node)
		}
	}
	return "the project's timelines are not stored, " +
		"because the database is outside the regions to which it is pinned: " + hint
}

// Expires is journal.Deps.Expires. It chooses the leader of the embedded database, or any one with PostgreSQL.
func (ts *TimelineStorage) Expires() bool {
	if !ts.db.IsPostgres() {
		return ts.db.Maintains()
	}
	return ts.cluster.Homes("sessions", 1)[0] == ts.cluster.Self()
}
