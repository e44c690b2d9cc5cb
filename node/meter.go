package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/tenant/meter"
)

// This file connects the meter to the parts that count, to the database and to the API.

func (n *Node) buildMeter(reg prometheus.Registerer) error {
	n.meterBridge = meterBridge{ownership: n.ownership, rooms: n.rooms, recordings: n.recordings}
	n.meter = meter.New(meter.Deps{
		Cluster: n.cluster, Projects: n.projects, Region: n.cfg.Region, File: filepath.Join(n.cfg.DataDir, "meter.json"),
		Read: n.meterBridge.readTallies, Database: n.db.Usage, HasDatabase: func() bool { return !n.db.Unplaced() },
	}, n.log, reg)
	n.meterBridge.meter = n.meter
	return nil
}

// meterBridge feeds the usage meter, and reads its reports for the API.
type meterBridge struct {
	meter      *meter.Meter
	ownership  *raft.Ownership
	rooms      *localroom.Registry
	recordings *recording.Service
}

func (mb *meterBridge) readTallies() map[mesh.Project]meter.Reading {
	all := map[mesh.Project]meter.Reading{}
	for p, t := range mb.rooms.Tally() {
		all[p] = meter.Reading{Participants: t.Participants, Connected: t.Connected, Direct: t.Direct, BytesIn: t.BytesIn, BytesOut: t.BytesOut}
	}
	for p, t := range mb.recordings.Tally() {
		r := all[p]
		r.Recordings, r.Recorded = t.Started, t.Recorded
		all[p] = r
	}
	for p, sent := range mb.recordings.Sent() {
		r := all[p]
		r.BytesOut += sent.HLS + sent.Downloads
		all[p] = r
	}
	return all
}

// countPush is calls.Deps.Pushed. The meter is built after the calls.
func (mb *meterBridge) countPush(p mesh.Project) { mb.meter.Pushed(p) }

// projectUsage is api.Deps.ProjectUsage.
func (mb *meterBridge) projectUsage(ctx context.Context, id *mesh.Project, first, last time.Time) (api.ProjectUsage, error) {
	report, err := mb.meter.Report(ctx, id, first, last)
	if errors.Is(err, meter.ErrOff) {
		err = api.ErrUsageOff
	} else if err != nil && !mb.ownership.Status().Ready {
		err = fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	if err != nil {
		return api.ProjectUsage{}, err
	}
	out := api.ProjectUsage{Complete: len(report.Missing) == 0, Missing: report.Missing}
	for _, r := range report.Rows {
		out.Usage = append(out.Usage, api.UsageRow{
			Project: r.Project, Day: r.Day, Region: r.Region, ParticipantMinutes: api.Minutes(r.ConnectedMs), BytesIn: r.BytesIn, BytesOut: r.BytesOut,
			Recordings: r.Recordings, RecordingMinutes: api.Minutes(r.RecordedMs), Pushes: r.Pushes, DirectMinutes: api.Minutes(r.DirectMs),
		})
	}
	return out, nil
}
