package journal

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/trace"
)

// This file turns blocks into log records. Each has its leg's attributes, so that a query needs no join. The keys are those of the JSON of package
// session, with an underscore in place of nesting. The node and its region are attributes of the resource.

// The names of the records.
const (
	sampleRecord = "meridian.session.sample"
	eventRecord  = "meridian.session.event"
	legRecord    = "meridian.session.leg"
)

// sendWithin is how long the exporter repeats a request before the failure is logged, and the batch is put together anew.
const sendWithin = time.Minute

// collector is the destination that sends the new entries of blocks. An entry of about 15 bytes becomes a record of about 800.
func collector(deps Deps) destination {
	return destination{
		name: toCollector, cancels: true, batchWeight: 8 << 10,
		weight: func(it *item) int { return len(it.block.Data) - it.sent },
		write: func(ctx context.Context, items []item) error {
			var records []trace.Record
			for i := range items {
				records = appendRecords(records, &items[i])
			}
			ctx, cancel := context.WithTimeout(ctx, sendWithin)
			defer cancel()
			return deps.Collector(ctx, records)
		},
	}
}

func appendRecords(records []trace.Record, it *item) []trace.Record {
	who := whoAttributes(&it.leg.Who)
	add := func(name string, at time.Time, own ...trace.Attribute) {
		records = append(records, trace.Record{Name: name, At: at, Attributes: slices.Concat(who, own)})
	}
	samples, events, _ := it.block.DecodeAfter(it.sent) // This process has written the block.
	for i := range samples {
		add(sampleRecord, samples[i].At, sampleAttributes(&samples[i])...)
	}
	for _, e := range events {
		add(eventRecord, e.At, trace.Text("event", e.Kind), trace.Text("detail", e.Detail), trace.Integer("lasted_ms", e.LastedMs))
		if l := &it.leg; e.Kind == session.Ended {
			add(legRecord, l.Until, trace.Text("reason", l.Reason), trace.Integer("lasted_ms", l.Until.Sub(l.Began).Milliseconds()),
				trace.Integer("measured_ms", l.Totals.MeasuredMs), trace.Integer("bad_ms", l.Totals.BadMs), trace.Integer("outage_ms", l.Totals.OutageMs),
				trace.Number("mos", l.Totals.MOS()), trace.Number("bad_share", l.Totals.BadShare()))
		}
	}
	return records
}

// whoAttributes leaves out what is empty, and so the default project.
func whoAttributes(w *session.Who) (all []trace.Attribute) {
	for _, a := range [...][2]string{
		{"session", string(w.Session)},
		{"project", string(w.Room.Project())},
		{"room", w.Room.Local()},
		{"identity", string(w.Identity)},
		{"name", w.Name},
		{"user", w.User},
		{"call", w.Call},
		{"kind", w.Kind},
		{"client_sdk", w.Client.SDK},
		{"client_version", w.Client.Version},
		{"client_os", w.Client.OS},
		{"client_browser", w.Client.Browser},
		{"client_network", w.Client.Network},
	} {
		if a[1] != "" {
			all = append(all, trace.Text(a[0], strings.ToValidUTF8(a[1], ""))) // One invalid text would cost the whole request.
		}
	}
	return all
}

func sampleAttributes(s *session.Sample) []trace.Attribute {
	all := []trace.Attribute{
		trace.Integer("span_ms", s.SpanMs), trace.Integer("rtt_ms", s.RTTMs), trace.Number("mos", s.MOS),
		trace.Number("node_cpu", s.Node.CPU), trace.Integer("node_stall_ms", s.Node.StallMs),

		trace.Number("up_loss", s.Up.Loss), trace.Integer("up_jitter_ms", s.Up.JitterMs), trace.Integer("up_kbps", s.Up.Kbps),
		trace.Integer("up_layer", s.Up.Layer), trace.Integer("up_wanted", s.Up.Wanted),
		trace.Integer("up_fps", s.Up.FPS), trace.Integer("up_frozen_ms", s.Up.FrozenMs),

		trace.Number("down_loss", s.Down.Loss), trace.Integer("down_jitter_ms", s.Down.JitterMs), trace.Integer("down_kbps", s.Down.Kbps),
		trace.Integer("down_layer", s.Down.Layer), trace.Integer("down_wanted", s.Down.Wanted),
		trace.Integer("down_fps", s.Down.FPS), trace.Integer("down_frozen_ms", s.Down.FrozenMs),
	}
	if p := s.Path; p != (session.Path{}) {
		all = append(all, trace.Text("path_from", p.From), trace.Text("path_via", p.Via), trace.Integer("path_rtt_ms", p.RTTMs),
			trace.Number("path_loss", p.Loss), trace.Number("path_unrepaired", p.Unrepaired), trace.Integer("path_frozen_ms", p.FrozenMs))
	}
	return all
}
