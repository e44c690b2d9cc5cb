package bridge

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/tenant/meter"
)

// ReadTallies is meter.Deps.Read.
func ReadTallies(rooms *localroom.Registry, recordings *recording.Service) map[mesh.Project]meter.Reading {
	all := map[mesh.Project]meter.Reading{}
	for p, t := range rooms.Tally() {
		all[p] = meter.Reading{
			Participants: t.Participants, Connected: t.Connected, Direct: t.Direct, BytesIn: t.BytesIn, BytesOut: t.BytesOut,
		}
	}
	for p, t := range recordings.Tally() {
		r := all[p]
		r.Recordings, r.Recorded = t.Started, t.Recorded
		all[p] = r
	}
	for p, sent := range recordings.Sent() {
		r := all[p]
		r.BytesOut += sent.HLS + sent.Downloads
		all[p] = r
	}
	return all
}

// Meter reads the reports of the usage meter for the API.
type Meter struct {
	meter *meter.Meter
	group *raft.Ownership
}

// NewMeter creates the bridge.
func NewMeter(m *meter.Meter, group *raft.Ownership) *Meter {
	return &Meter{meter: m, group: group}
}

// ProjectUsage is api.Deps.ProjectUsage.
func (m *Meter) ProjectUsage(ctx context.Context, id *mesh.Project, first, last time.Time) (api.ProjectUsage, error) {
	report, err := m.meter.Report(ctx, id, first, last)
	if errors.Is(err, meter.ErrOff) {
		err = api.ErrUsageOff
	} else if err != nil && !m.group.Status().Ready {
		err = fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	if err != nil {
		return api.ProjectUsage{}, err
	}
	out := api.ProjectUsage{Complete: len(report.Missing) == 0, Missing: report.Missing}
	for _, r := range report.Rows {
		out.Usage = append(out.Usage, api.UsageRow{
			Project: r.Project, Day: r.Day, Region: r.Region, ParticipantMinutes: api.Minutes(r.ConnectedMs), BytesIn: r.BytesIn,
			BytesOut:   r.BytesOut,
			Recordings: r.Recordings, RecordingMinutes: api.Minutes(r.RecordedMs), Pushes: r.Pushes,
			DirectMinutes: api.Minutes(r.DirectMs),
		})
	}
	return out, nil
}
