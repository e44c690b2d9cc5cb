package bridge

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/certificate"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/node/internal/load"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// busyCPU is the share of all cores above which a node starts to transcode no further stream.
const busyCPU = 0.7

// ResealingManager encrypts a project's ingresses with the present key whenever the project is, so that a former key
// can be removed.
type ResealingManager struct {
	project.Manager
	ingresses *ingress.Service
}

// NewResealingManager wraps a manager.
func NewResealingManager(m project.Manager, ingresses *ingress.Service) ResealingManager {
	return ResealingManager{m, ingresses}
}

// Change implements project.Manager.
func (m ResealingManager) Change(
	ctx context.Context, id mesh.Project, edit func(*project.Project) error,
) (*project.Project, error) {
	p, err := m.Manager.Change(ctx, id, edit)
	if err == nil && !p.State.Gone() && m.ingresses.Reseal(ctx, id) != nil {
		return nil, fmt.Errorf("%w: the project is changed, but its ingresses still need the former seal key: try again",
			project.ErrUnavailable)
	}
	return p, err
}

// IngressDeps has what NewIngress builds on.
type IngressDeps struct {
	Gossip      *gossip.Gossip
	Cluster     *cluster.Cluster
	Raft        *raft.Ownership
	Webhooks    *webhook.Webhooks
	Load        *load.Meter
	Pins        *edge.Pins
	ClientURL   func() string               // base URL of this node
	Certificate *certificate.Manager        // nil without TLS
	Codecs      func(mesh.Project) []string // those that a project may publish

	Host string // ingress.host
	Zone string // dns.zone
}

// Ingress answers the questions of package ingress about rooms and the node, and sends its webhooks.
type Ingress struct {
	deps IngressDeps
	log  *slog.Logger
}

// NewIngress creates the bridge.
func NewIngress(deps IngressDeps, log *slog.Logger) *Ingress {
	return &Ingress{deps: deps, log: log}
}

// Room is ingress.Deps.Room.
func (in *Ingress) Room(name mesh.RoomName) ingress.Room {
	entry, _ := in.deps.Raft.Lookup(name)
	pin, _ := in.deps.Pins.For(name, "") // Its problem refuses the join.
	return ingress.Room{ID: entry.ID, Pin: pin, Codecs: in.deps.Codecs(name.Project())}
}

// BaseURL is ingress.Deps.BaseURL. RTMP and SRT need no certificate, so the mesh's zone serves them in any case.
func (in *Ingress) BaseURL(pin mesh.Pin) *url.URL {
	nodes := slices.DeleteFunc(in.deps.Gossip.Members(), func(n mesh.NodeInfo) bool {
		return pin.Allows(n.Region) && !in.deps.Cluster.Alive(n.ID)
	})
	u, err := url.Parse(cmp.Or(mesh.URLs(nodes).Link(in.deps.Cluster.Self(), pin), mesh.HTTPURL(in.deps.ClientURL())))
	if err != nil {
		return new(url.URL)
	}
	if zone := in.deps.Zone; zone != "" && pin == "" && u.Port() != "" {
		u.Host = net.JoinHostPort(zone, u.Port())
	} else if zone != "" && pin == "" {
		u.Host = zone
	}
	return u
}

// TLSConfig is called once, when RTMPS starts.
func (in *Ingress) TLSConfig() *tls.Config {
	if host := cmp.Or(in.deps.Host, in.deps.Zone); host != "" && !in.deps.Certificate.Covers(host) {
		in.log.Warn("the certificate lacks the host in the URLs for RTMPS, so encoders refuse it: "+
			"add that name to the certificate of http.tls, or set ingress.host to one that it has", "host", host)
	}
	c := in.deps.Certificate.TLSConfig()
	c.NextProtos = nil
	return c
}

// Busy reports whether the node has no CPU for another transcoder.
func (in *Ingress) Busy() bool { return in.deps.Load.CPU() > busyCPU }

// Announce queues a webhook. An ingress's events have a queue of their own, because they do not come from the room's
// owner.
func (in *Ingress) Announce(e ingress.Event) {
	body, err := api.IngressWebhook(e)
	if err != nil {
		in.log.Error("webhook event not sent", "ingress", e.Info.GetIngressId(), "err", err)
		return
	}
	in.deps.Webhooks.Add(webhook.Event{
		ID: e.ID, Name: e.Name, Room: e.Room.Project().Room(e.Info.GetIngressId()), Regions: in.Room(e.Room).Pin,
		Epoch: e.Epoch, Body: body,
	})
}
