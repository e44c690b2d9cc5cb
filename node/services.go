package node

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/admission"
	"github.com/meridian-sfu/meridian/node/internal/bridge"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/node/internal/journal"
	"github.com/meridian-sfu/meridian/node/internal/status"
	"github.com/meridian-sfu/meridian/services/broadcast"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/limits"
	"github.com/meridian-sfu/meridian/tenant/meter"
)

// serviceLayer has the services that build on the rooms, with the database, and what decides whether they may serve.
// Agents and ingress bring participants, and so belong to the entryLayer.
type serviceLayer struct {
	webhooks  *webhook.Webhooks
	joins     *limits.Joins
	reloader  *configReloader
	shared    *sharedFollower
	readiness *status.Readiness

	db         *db.DB
	auditStore *audit.Store
	auditTable *db.AuditLog
	sessions   *journal.Journal
	meter      *meter.Meter
	recordings *recording.Service
	calls      *calls.Service
	broadcasts *api.Broadcasts
	eraser     *eraser

	timelines       *bridge.Timelines
	timelineStorage *bridge.TimelineStorage
	recordingBridge *bridge.Recordings
	callBridge      *bridge.Calls
}

func newServiceLayer(p *process, m *meshLayer, media *mediaLayer, names *nameLayer) (*serviceLayer, error) {
	webhooks, err := newWebhooks(p, m, media.directory)
	if err != nil {
		return nil, err
	}
	joins := limits.New(p.cfg.Limits, p.reg)
	reloader := &configReloader{
		cfg: p.cfg, log: p.log, audit: p.audit, settings: p.settings, keys: p.keyReloader, webhooks: webhooks,
		joins: joins,
	}
	shared := newSharedFollower(p, m, reloader)
	readiness := status.NewReadiness(p.statusConfig(), status.ReadinessDeps{
		Gossip: m.gossip, Raft: m.raft, Registry: m.registry, Health: media.health, Draining: p.draining,
		Certificate: names.certificate, Shared: shared,
	})

	recordings, err := newRecordings(p, m, media, webhooks)
	if err != nil {
		return nil, err
	}
	m.quota.Use(admission.NewUsage(admission.UsageDeps{
		Directory: media.directory, Rooms: media.rooms, SFU: media.sfu, Recordings: recordings,
	}))
	database := db.New(p.cfg.database(), db.Deps{
		Cluster: m.cluster, Raft: bridge.NewDatabaseRaft(m.raft), Joined: readiness.JoinedMesh,
		ClockBehind: m.members.clockBehind, Dismissed: m.members.revoked, Upgraded: m.raft.Store().Upgraded,
		Absent: func(id mesh.NodeID) bool {
			return slices.ContainsFunc(m.gossip.Absent(), func(p gossip.Peer) bool { return p.Node == id })
		},
	}, p.log)
	caughtUp := func() bool { return m.raft.CaughtUp() && m.cluster.Quorum() }
	auditTable := db.NewAuditLog(database, caughtUp)
	auditStore := audit.NewStore(p.audit, auditTable, p.cfg.AuditKeep)
	storage := bridge.NewTimelineStorage(p.cfg.Sessions, m.cluster, database)
	sessions, err := newSessions(p, m, media.pins, database, storage)
	if err != nil {
		return nil, err
	}
	usage := meter.New(meter.Deps{
		Cluster: m.cluster, Projects: p.projects, Region: p.cfg.Region,
		File:     filepath.Join(p.cfg.DataDir, "meter.json"),
		Read:     func() map[mesh.Project]meter.Reading { return bridge.ReadTallies(media.rooms, recordings) },
		Database: database.Usage, HasDatabase: func() bool { return !database.Unplaced() },
	}, p.log, p.reg)

	callService, err := newCalls(callsParts{
		process: p, mesh: m, directory: media.directory, readiness: readiness, db: database, webhooks: webhooks,
		recordings: recordings, sessions: sessions, meter: usage, auditStore: auditStore,
	})
	if err != nil {
		return nil, err
	}
	database.UseErasures(func(id mesh.Project, user string) time.Time {
		return callService.Tombstones().ErasedAt(id, user)
	})
	m.revocations.OnChange(func() {
		media.rooms.RevocationsChanged() // this node may have been away when the participant was removed
		callService.RevocationsChanged()
	})
	callBridge := bridge.NewCalls(callService)

	recorded := bridge.NewRecordedRooms(bridge.RecordedRoomsDeps{
		Directory: media.directory, Raft: m.raft, Calls: callBridge, Entrance: admission.NewRecorders(media.rooms),
	})
	recordingBridge := bridge.NewRecordings(bridge.RecordingsDeps{
		Recordings: recordings, Webhooks: webhooks, Gossip: m.gossip, Audit: p.audit, Keys: p.keys.current,
	}, p.log)
	recordings.Use(recorded, recordingBridge.Announce)
	watched := bridge.NewBroadcasts(bridge.BroadcastsDeps{
		Gossip: m.gossip, Cluster: m.cluster, Directory: media.directory, Recordings: recordings,
		Revocations: m.revocations, Calls: callService, Pins: media.pins, ClientURL: m.address.clientURL,
		Rooms: recorded, CallBridge: callBridge,
	})
	broadcasts := broadcast.New(broadcast.Deps{
		Cluster: m.cluster, Database: database, Rooms: watched, Homes: watched.Homes, Removed: watched.MakerRemoved,
		Withdrawn: m.revocations,
	}, p.log)

	return &serviceLayer{
		webhooks: webhooks, joins: joins, reloader: reloader, shared: shared, readiness: readiness,
		db: database, sessions: sessions, meter: usage, recordings: recordings, calls: callService,
		timelineStorage: storage, recordingBridge: recordingBridge, callBridge: callBridge, auditStore: auditStore,
		auditTable: auditTable,
		broadcasts: &api.Broadcasts{
			Service: broadcasts, Hosts: callService.IsHost, URLs: watched.URLs, LinkURL: watched.LinkURL,
		},
		eraser: &eraser{log: p.log, audit: p.audit, calls: callService, recordings: recordings, webhooks: webhooks},
		timelines: bridge.NewTimelines(bridge.TimelinesDeps{
			Cluster: m.cluster, Rooms: media.rooms, DB: database, Sessions: sessions, Pins: media.pins,
			Stored: p.cfg.Sessions.Store,
		}),
	}, nil
}

func newWebhooks(p *process, m *meshLayer, dir *directory.Directory) (*webhook.Webhooks, error) {
	wc := webhook.DefaultConfig()
	wc.Receivers, wc.Dir = p.cfg.Webhooks, filepath.Join(p.cfg.DataDir, "webhooks")
	wc.Networks = p.cfg.Media.Recording.WebhookNetworks
	p.signer.load(m.raft.Store()) // It writes to the data directory, which Raft has locked by now.
	ends := bridge.NewEndEvents(dir)
	return webhook.New(wc, webhook.Deps{
		Cluster: m.cluster, Joined: m.cluster.Quorum, Projects: p.projects, Ended: ends.Ended, Execute: ends.Execute,
		Draining: func(id mesh.NodeID) bool {
			info, listed := m.gossip.Lookup(id)
			return !listed || info.Draining
		},
		Signer: p.signer.keyFor, Own: p.cfg.isClientAddr, Transport: p.cfg.transport(),
	}, p.log, p.reg)
}

func newRecordings(p *process, m *meshLayer, media *mediaLayer, hooks *webhook.Webhooks) (*recording.Service, error) {
	return recording.New(p.cfg.Media.Recording, recording.Deps{
		Cluster: m.cluster, Folder: p.cfg.RecordingsFolder(), Dir: filepath.Join(p.cfg.DataDir, "recorder"),
		Projects: p.projects, Pin: media.pins.Of, Admit: media.quotas.AdmitRecording, Audit: p.audit.Add,
		CheckWebhook: func(id mesh.Project, w recording.Webhook) error {
			return hooks.CheckRequestedBy(id, webhook.Receiver{URL: w.URL, Key: w.Key})
		},
	}, p.log, p.reg)
}

// newSessions connects the timelines of sessions to the database and to a collector.
func newSessions(
	p *process, m *meshLayer, pins *edge.Pins, database *db.DB, storage *bridge.TimelineStorage,
) (*journal.Journal, error) {
	deps := journal.Deps{
		Database: database.Timelines, Projects: p.projects, Pin: pins.Of, Inside: storage.Inside,
		Expires: storage.Expires, ClockBehind: m.members.clockBehind,
	}
	if database.IsPostgres() {
		deps.Quorum, deps.Sync = m.cluster.Quorum, m.raft.Sync
	}
	if to := p.cfg.Sessions.URL; to != "" {
		logs, err := trace.NewLogs(to, p.cfg.collectorClient(), p.cfg.ID, p.cfg.Region, p.cfg.Version)
		if err != nil {
			return nil, err
		}
		deps.Collector = logs.Send
	}
	return journal.New(p.cfg.Sessions, deps, p.log, p.reg), nil
}
