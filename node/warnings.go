package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/internal/journal"
	"github.com/meridian-sfu/meridian/node/internal/publicaddr"
	"github.com/meridian-sfu/meridian/node/warnings"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/tenant/registry"
)

// diagnostics collects the warnings of all components.
type diagnostics struct {
	cfg        *Config
	registry   *registry.Registry
	gossip     *gossip.Gossip
	ownership  *raft.Ownership
	admission  *pki.CertManager
	calls      *calls.Service
	sessions   *journal.Journal
	geo        *geo.File
	servers    *clientServers
	finder     *publicaddr.Finder
	health     *health.Monitor
	proxies    *warnings.Proxies
	regions    *seenRegions
	reloader   *keyReloader
	configs    *configReloader
	backups    *backup.Scheduler
	timelines  *timelineStore
	ingresses  *ingress.Service
	recordings *recording.Service
	webhooks   *webhook.Webhooks
	audit      *audit.Log
}

// findWarnings returns the current problems that need an operator.
func (dg *diagnostics) findWarnings(now time.Time) (list []warnings.Warning) {
	for _, w := range dg.admission.Warnings(now) {
		list = append(list, warnings.Warning{About: warnings.MeshCertificate, Text: w.Text, Urgent: w.Urgent})
	}
	if m := dg.servers.forOthers; m != nil && m.Failure() != "" {
		list = append(list, warnings.Warning{About: warnings.ClientCertificate, Text: "the order of the wildcard certificate, which edges need, failed: " + m.Failure()})
	}
	if dg.servers.certificate != nil {
		if text, urgent := dg.servers.certificate.Warning(now); text != "" {
			list = append(list, warnings.Warning{About: warnings.ClientCertificate, Text: text, Urgent: urgent})
		}
	}
	for _, err := range dg.cfg.CheckDisks() {
		list = append(list, warnings.Warning{About: warnings.Disk, Text: err.Error(), Urgent: errors.Is(err, disk.ErrFull)})
	}
	if text, urgent := warnings.JudgeClocks(dg.cfg.ID, dg.gossip.Clocks()); text != "" {
		list = append(list, warnings.Warning{About: warnings.Clock, Text: text, Urgent: urgent})
	}
	if text := dg.health.Problem(); text != "" {
		list = append(list, warnings.Warning{About: warnings.Health, Text: "the node serves clients badly: " + text, Urgent: true})
	}
	if text := dg.finder.Problem(); text != "" {
		list = append(list, warnings.Warning{About: warnings.PublicAddress, Text: text})
	}
	if text := dg.gossip.Status().Refusal; text != "" {
		list = append(list, warnings.Warning{About: warnings.Release, Text: text, Urgent: true})
	}
	if text := dg.ownership.Warning(); text != "" {
		list = append(list, warnings.Warning{About: warnings.Raft, Text: text})
	}
	if what := dg.ownership.Stalled(); what != "" {
		list = append(list, warnings.Warning{About: warnings.Quorum, Text: "the ownership group has no leader: this node waits for " + what})
	}
	if dg.reloader.stale.Load() { // without the error: /readyz is public, and a typo can make a secret the name of a key
		text := "keys_file is not valid, so the previous API keys stay valid, removed ones too: correct the file; 'meridian check-config' says what is wrong"
		list = append(list, warnings.Warning{About: warnings.APIKeys, Text: text, Urgent: true})
	}
	if w := dg.configs.warning(); w != nil {
		list = append(list, *w)
	}
	if text, urgent := dg.backups.Warning(now); text != "" {
		list = append(list, warnings.Warning{About: warnings.Backup, Text: text, Urgent: urgent})
	}
	if text := dg.recordings.Problem(now); text != "" {
		list = append(list, warnings.Warning{About: warnings.Storage, Text: text})
	}
	for _, p := range dg.webhooks.Problems(now) {
		list = append(list, warnings.Warning{About: warnings.Webhooks, Text: p.Text, Urgent: p.Urgent})
	}
	if text := dg.audit.Problem(); text != "" {
		list = append(list, warnings.Warning{About: warnings.Audit, Text: text, Urgent: true})
	}
	if text := dg.geo.Problem(); text != "" {
		list = append(list, warnings.Warning{About: warnings.Geo, Text: text})
	}
	if text := dg.proxies.Warning(now); text != "" {
		list = append(list, warnings.Warning{About: warnings.Proxy, Text: text})
	}
	if db := dg.calls.Database(); db.Problem != "" {
		text := fmt.Sprintf("the calls database is not available, and %d calls wait for it; users who are not connected do not ring, and links cannot be made: %s", db.Waiting, db.Problem)
		list = append(list, warnings.Warning{About: warnings.CallsDatabase, Text: text, Urgent: true})
	} else if host, _ := dg.gossip.Lookup(db.Node); host.Ephemeral {
		text := fmt.Sprintf("the calls database is on the ephemeral node %s, and ends with it: restore a backup on a fixed node, or move to PostgreSQL", db.Node)
		list = append(list, warnings.Warning{About: warnings.CallsDatabase, Text: text})
	}
	if text := dg.sessions.Problem(now); text != "" {
		list = append(list, warnings.Warning{About: warnings.Timelines, Text: text})
	}
	for _, p := range dg.registry.Problems() {
		list = append(list, warnings.Warning{About: warnings.Projects, Text: p.Text, Urgent: p.Urgent})
	}
	if text := dg.ingresses.Problem(); text != "" {
		list = append(list, warnings.Warning{About: warnings.Projects, Text: text})
	}
	return list
}
