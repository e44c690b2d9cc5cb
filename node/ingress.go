package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// busyCPU is the share of all cores above which a node starts to transcode no further stream.
const busyCPU = 0.7

func (n *Node) buildIngress(reg prometheus.Registerer) (err error) {
	bridge := &ingressBridge{
		cfg: &n.cfg, log: n.log, gossip: n.gossip, cluster: n.cluster, ownership: n.ownership, webhooks: n.webhooks, servers: &n.servers,
		load: &n.load, address: &n.address, pins: &n.pins, codecs: &n.codecs,
	}
	n.ingresses, err = ingress.New(n.cfg.Ingress, ingress.Deps{
		Cluster: n.cluster, Table: syncedRecords{records{n.ownership}, n.ownership}, Dir: filepath.Join(n.cfg.DataDir, "ingresses"),
		SealKeys: []string{n.cfg.Projects.SealKey, n.cfg.Projects.OldSealKey}, Projects: n.projects, CaughtUp: n.readiness.knowsKeys,
		Entrance: &n.admitter, Room: bridge.room, BaseURL: bridge.baseURL, Listen: n.cfg.listenTCP, TLS: bridge.tlsConfig, Dial: n.cfg.dialer(),
		Transcoders: n.cfg.Media.Recording.Composers, Busy: bridge.busy, Announce: bridge.announce,
	}, n.log, reg)
	if err != nil {
		return fmt.Errorf("node: %w", err)
	}
	n.purges.add("ingresses", n.ingresses.DeleteProject)
	return nil
}

// Ingresses returns the service, for package api.
func (ra *roomsAPI) Ingresses() api.Ingresses { return ra.ingresses }

// syncedRecords is an ingress.Table.
type syncedRecords struct {
	records
	group *raft.Ownership
}

// Sync implements ingress.Table.
func (r syncedRecords) Sync(ctx context.Context) error { return r.group.Sync(ctx) }

// resealingManager encrypts a project's ingresses with the present key whenever the project is, so that a former key can be removed.
type resealingManager struct {
	project.Manager
	ingresses *ingress.Service
}

// Change implements project.Manager.
func (m resealingManager) Change(ctx context.Context, id mesh.Project, edit func(*project.Project) error) (*project.Project, error) {
	p, err := m.Manager.Change(ctx, id, edit)
	if err == nil && !p.State.Gone() && m.ingresses.Reseal(ctx, id) != nil {
		return nil, fmt.Errorf("%w: the project is changed, but its ingresses still need the former seal key: try again", project.ErrUnavailable)
	}
	return p, err
}

// ingressBridge answers the questions of package ingress about rooms and the node, and sends its webhooks.
type ingressBridge struct {
	cfg       *Config
	log       *slog.Logger
	gossip    *gossip.Gossip
	cluster   *cluster.Cluster
	ownership *raft.Ownership
	webhooks  *webhook.Webhooks
	servers   *clientServers
	load      *load
	address   *publicAddress
	pins      *regionPins
	codecs    *codecPolicy
}

func (ib *ingressBridge) room(name mesh.RoomName) ingress.Room {
	entry, _ := ib.ownership.Lookup(name)
	pin, _ := ib.pins.pinFor(name, "") // Its problem refuses the join.
	return ingress.Room{ID: entry.ID, Pin: pin, Codecs: ib.codecs.enabled(name.Project())}
}

// baseURL returns the name of the whole mesh if it has one, and else this node's. With a pin it returns that of a node inside.
func (ib *ingressBridge) baseURL(pin mesh.Pin) *url.URL {
	text := ib.address.clientURL()
	if !pin.Allows(ib.cfg.Region) {
		for _, id := range ib.cluster.Among(pin, ib.cluster.Live()) {
			if m, ok := ib.gossip.Lookup(id); ok && !m.Draining {
				text = m.ClientURL
				break
			}
		}
	}
	u, err := url.Parse(strings.Replace(text, "ws", "http", 1))
	if err != nil {
		return new(url.URL)
	}
	if zone := ib.cfg.DNS.Zone; zone != "" && pin == "" && u.Port() != "" {
		u.Host = net.JoinHostPort(zone, u.Port())
	} else if zone != "" && pin == "" {
		u.Host = zone
	}
	return u
}

// tlsConfig is called once, when RTMPS starts.
func (ib *ingressBridge) tlsConfig() *tls.Config {
	if host := cmp.Or(ib.cfg.Ingress.Host, ib.cfg.DNS.Zone); host != "" && !ib.servers.certificate.Covers(host) {
		ib.log.Warn("the certificate lacks the host in the URLs for RTMPS, so encoders refuse it: add that name to the certificate of http.tls, "+
			"or set ingress.host to one that it has", "host", host)
	}
	c := ib.servers.certificate.TLSConfig()
	c.NextProtos = nil
	return c
}

func (ib *ingressBridge) busy() bool { return math.Float64frombits(ib.load.cpu.Load()) > busyCPU }

// announce queues a webhook. An ingress's events have a queue of their own, because they do not come from the room's owner.
func (ib *ingressBridge) announce(e ingress.Event) {
	body, err := api.IngressWebhook(e)
	if err != nil {
		ib.log.Error("webhook event not sent", "ingress", e.Info.GetIngressId(), "err", err)
		return
	}
	ib.webhooks.Add(webhook.Event{
		ID: e.ID, Name: e.Name, Room: e.Room.Project().Room(e.Info.GetIngressId()), Regions: ib.room(e.Room).Pin, Epoch: e.Epoch, Body: body,
	})
}
