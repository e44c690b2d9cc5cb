package node

import (
	"fmt"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/overload"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/admission"
	"github.com/meridian-sfu/meridian/node/internal/bridge"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/services/ingress"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/sfu/whip"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// entryLayer has the ways into a room, and the admission that they share.
type entryLayer struct {
	gate     *overload.Gate
	throttle *admission.Throttle
	access   *admission.Access
	admitter *admission.Admitter
	joiner   *testingJoiner
	handoff  *drain.Handoff

	redirector *admission.Redirector
	// tokenRevoked is for every part that verifies tokens, and also notes the use of their API keys.
	tokenRevoked func(*token.Claims) bool

	agents    *agents.Agents
	ingresses *ingress.Service
	signal    *signal.Server
	whip      *whip.Server
}

func newEntryLayer(
	p *process, m *meshLayer, media *mediaLayer, names *nameLayer, s *serviceLayer,
) (*entryLayer, error) {
	cfg := p.admissionConfig()
	gate := overload.New(p.cfg.Limits.QueueDelay, p.reg)
	throttle := admission.NewThrottle(cfg, admission.ThrottleDeps{Calls: s.calls, Gate: gate, Joins: s.joins})
	access := admission.NewAccess(cfg, admission.AccessDeps{
		Projects: p.projects, Revocations: m.revocations, Directory: media.directory, Calls: s.calls,
		Broadcasts: s.broadcasts.Service, Pins: media.pins,
	})
	revoked := p.keyUses.noting(access.TokenRevoked)
	sc := p.signalConfig(revoked)
	workers := agents.New(agents.Deps{
		Cluster: m.cluster, Rooms: bridge.NewAgentRooms(m.raft, media.directory), Keys: p.keys.current,
		Projects: p.projects, Revoked: revoked, ClientAddr: p.cfg.clientAddr,
		Accepts:  func() bool { return !p.draining.Active() },
		RoomInfo: api.DescribeRoom, ParticipantInfo: api.DescribeParticipant, Server: sc.ServerInfo(),
	}, p.log, p.reg)
	handoff := drain.NewHandoff(drain.HandoffDeps{
		Cluster: m.cluster, Trace: p.trace, ClientAddr: p.cfg.clientAddr, MeshAddress: names.advertiser.meshAddress,
		MaxHeaderBytes: maxHeaderBytes,
	}, p.log)
	redirector := admission.NewRedirector(cfg, admission.RedirectorDeps{
		Gossip: m.gossip, Cluster: m.cluster, Handoff: handoff, Pins: media.pins, Edges: media.edges,
	})
	admitter := admission.NewAdmitter(cfg, admission.AdmitterDeps{
		Quota: m.quota, Gossip: m.gossip, Directory: media.directory, Rooms: media.rooms, Agents: workers,
		Handoff: handoff, Draining: p.draining, Redirector: redirector, Access: access, Throttle: throttle,
		Quotas: media.quotas, Calls: s.callBridge, Recordings: s.recordingBridge, Timelines: s.timelines,
	})

	rooms := bridge.NewIngress(bridge.IngressDeps{
		Gossip: m.gossip, Cluster: m.cluster, Raft: m.raft, Webhooks: s.webhooks, Load: p.load, Pins: media.pins,
		ClientURL: m.address.clientURL, Certificate: names.certificate, Codecs: p.codecs.Enabled,
		Host: p.cfg.Ingress.Host, Zone: p.cfg.DNS.Zone,
	}, p.log)
	ingresses, err := ingress.New(p.cfg.Ingress, ingress.Deps{
		Cluster: m.cluster, Store: m.raft.Store(),
		SealKeys: []string{p.cfg.Projects.SealKey, p.cfg.Projects.OldSealKey}, Projects: p.projects,
		CaughtUp: s.readiness.KnowsKeys, Entrance: admitter, Listen: p.cfg.listenTCP, Dial: p.cfg.dialer(),
		Room: rooms.Room, BaseURL: rooms.BaseURL, TLS: rooms.TLSConfig, Busy: rooms.Busy, Announce: rooms.Announce,
		Transcoders: p.cfg.Media.Recording.Composers,
	}, p.log, p.reg)
	if err != nil {
		return nil, fmt.Errorf("node: %w", err)
	}
	p.closers.add(func() error { ingresses.Close(); return nil })
	joiner := &testingJoiner{admitter, media.sfu}
	signalling, err := signal.New(sc, p.keys.current, joiner, p.log, p.reg)
	if err != nil {
		return nil, err
	}
	whipServer := whip.New(p.cfg.ID, admission.NewWHIP(admission.WHIPDeps{
		Ingresses: ingresses, Keys: p.keys.current, ClientAddr: p.cfg.clientAddr, Signal: signalling, Codecs: p.codecs,
		Admitter: admitter, Redirector: redirector,
	}).ServerDeps(), p.log, p.reg)
	handoff.Use(signalling, whipServer)
	return &entryLayer{
		gate: gate, throttle: throttle, access: access, admitter: admitter, handoff: handoff,
		redirector: redirector, tokenRevoked: revoked,
		joiner: joiner, agents: workers, ingresses: ingresses, signal: signalling, whip: whipServer,
	}, nil
}

func (p *process) signalConfig(revoked func(*token.Claims) bool) signal.Config {
	sc := signal.DefaultConfig()
	supported := sc.PublishCodecs
	sc.NodeID, sc.Region, sc.SoftwareVersion = p.cfg.ID, p.cfg.Region, p.cfg.Version
	sc.ClientAddr, sc.Revoked = p.cfg.clientAddr, revoked
	sc.CodecsOf = func(id mesh.Project) []signal.Codec {
		return admission.PublishCodecs(supported, p.codecs.Enabled(id))
	}
	sc.Admit = func(id mesh.Project) error { return admission.JoinRefusal(p.projects.Current().Admit(id)) }
	sc.MessageRate, sc.MessageByteRate = p.cfg.Limits.Messages, p.cfg.Limits.MessageKB*1000
	return sc
}
