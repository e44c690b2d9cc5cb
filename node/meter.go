package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/meter"
)

// This file connects the meter to the parts that count, to the database and to the API.

func (n *Node) buildMeter(reg prometheus.Registerer) error {
	n.meter = meter.New(meter.Deps{
		Cluster: n.cluster, Projects: n.projects, Region: n.cfg.Region, File: filepath.Join(n.cfg.DataDir, "meter.json"),
		Read: n.readTallies, Database: n.db.Usage, HasDatabase: func() bool { return !n.db.Unplaced() },
	}, n.log, reg)
	return nil
}

func (n *Node) readTallies() map[mesh.Project]meter.Reading {
	all := map[mesh.Project]meter.Reading{}
	for p, t := range n.rooms.Tally() {
		all[p] = meter.Reading{Participants: t.Participants, Connected: t.Connected, BytesIn: t.BytesIn, BytesOut: t.BytesOut}
	}
	for p, t := range n.recordings.Tally() {
		r := all[p]
		r.Recordings, r.Recorded = t.Started, t.Recorded
		all[p] = r
	}
	return all
}

// countPush is calls.Deps.Pushed. The meter is built after the calls.
func (n *Node) countPush(p mesh.Project) { n.meter.Pushed(p) }

// projectUsage is api.Deps.ProjectUsage.
func (n *Node) projectUsage(ctx context.Context, id *mesh.Project, first, last time.Time) (api.ProjectUsage, error) {
	report, err := n.meter.Report(ctx, id, first, last)
	if errors.Is(err, meter.ErrOff) {
		err = api.ErrUsageOff
	} else if err != nil && !n.ownership.Status().Ready {
		err = fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	if err != nil {
		return api.ProjectUsage{}, err
	}
	out := api.ProjectUsage{Complete: report.Complete}
	for _, r := range report.Rows {
		out.Usage = append(out.Usage, api.UsageRow{
			Project: r.Project, Day: r.Day, Region: r.Region, ParticipantMinutes: api.Minutes(r.ConnectedMs), BytesIn: r.BytesIn, BytesOut: r.BytesOut,
			Recordings: r.Recordings, RecordingMinutes: api.Minutes(r.RecordedMs), Pushes: r.Pushes,
		})
	}
	return out, nil
}
