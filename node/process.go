package node

import (
	"log/slog"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/node/internal/admission"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/node/internal/load"
	"github.com/meridian-sfu/meridian/node/internal/status"
	"github.com/meridian-sfu/meridian/node/warnings"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// process has the parts that need no other node: the configuration, the logs, the API keys, and the state that many
// parts read.
type process struct {
	cfg     *Config // as at the start
	log     *slog.Logger
	reg     prometheus.Registerer
	started time.Time
	closers closers

	audit    *audit.Log
	trace    *trace.Tracer // nil unless joins are traced
	warnings *warnings.Warnings
	proxies  *warnings.Proxies

	settings    *liveConfig
	projects    *project.Table
	codecs      *admission.Codecs
	keys        *keyRing
	keyUses     *keyUses
	keyReloader *keyReloader
	signer      *webhookSigner

	draining  *drain.State
	load      *load.Meter
	reachable *prometheus.GaugeVec
}

func newProcess(cfg Config, log *slog.Logger, reg prometheus.Registerer) (*process, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := backup.CheckFinished(cfg.DataDir); err != nil {
		return nil, err
	}
	if err := cfg.awaitAddresses(log); err != nil {
		return nil, err
	}
	cfg = cfg.withURLs()
	if place, ok := PlaceOfRegion(cfg.Region); ok && cfg.Latitude == 0 && cfg.Longitude == 0 {
		cfg.Latitude, cfg.Longitude = place.Latitude, place.Longitude
	}
	started, draining, meter := time.Now(), new(drain.State), new(load.Meter)
	reachable := registerMetrics(&cfg, meter, draining, reg)
	outbox := filepath.Join(cfg.DataDir, "audit-outbox")
	auditLog, err := audit.New(audit.Config{Node: cfg.ID, Outbox: outbox, Copy: cfg.Audit}, log, reg)
	if err != nil {
		return nil, err
	}
	tc := cfg.Trace
	if cfg.Host != nil {
		tc.Client = cfg.collectorClient()
	}
	tracer, err := trace.New(tc, cfg.ID, cfg.Region, cfg.Version, log)
	if err != nil {
		return nil, err
	}
	settings, projects, keys := new(liveConfig), project.NewTable(), new(keyRing)
	settings.set(cfg, &cfg)
	keys.setConfigured(cfg.Keys)
	projects.Watch(keys.setProjects) // the first watcher, so that the API keys change before anything else
	signer := &webhookSigner{settings: settings, log: log, keys: keys}
	return &process{
		cfg: &cfg, log: log, reg: reg, started: started, audit: auditLog, trace: tracer,
		warnings: warnings.New(log, reg), proxies: &warnings.Proxies{Trusted: cfg.HTTP.TrustedProxies},
		settings: settings, projects: projects, codecs: admission.NewCodecs(cfg.Media.Codecs, projects),
		keys: keys, signer: signer,
		keyUses:     &keyUses{file: filepath.Join(cfg.DataDir, "key-uses.json"), log: log, keys: keys},
		keyReloader: &keyReloader{settings: settings, log: log, audit: auditLog, keys: keys, signer: signer},
		draining:    draining, load: meter, reachable: reachable,
	}, nil
}

func (p *process) admissionConfig() admission.Config {
	return admission.Config{
		Node: p.cfg.ID, Region: p.cfg.Region, Limits: p.cfg.Limits, NoAutoCreate: p.cfg.Rooms.NoAutoCreate,
		Zone: p.cfg.DNS.Zone, MaxClients: p.cfg.sfu().MaxEndpoints, Emulated: p.cfg.Host != nil,
	}
}

func (p *process) statusConfig() status.Config {
	return status.Config{
		Node: p.cfg.ID, Region: p.cfg.Region, Version: p.cfg.Version, Started: p.started,
		Joins: len(p.cfg.Mesh.Seeds) > 0 && !p.cfg.Mesh.Bootstrap, HasProjects: p.cfg.Projects.SealKey != "",
	}
}
