package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// NodeConfig converts the file to a node's configuration. Errors name the key.
func (f *File) NodeConfig() (node.Config, error) {
	cfg := node.DefaultConfig()
	var errs []error
	fail := func(key string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", key, Locate(err)))
		}
	}
	cfg.ID, cfg.Region, cfg.Zone = mesh.NodeID(f.Node.ID), mesh.Region(f.Node.Region), f.Node.Zone
	set(&cfg.Latitude, f.Node.Latitude)
	set(&cfg.Longitude, f.Node.Longitude)
	set((*Duration)(&cfg.DrainDeadline), f.Node.DrainDeadline)
	cfg.DataDir, cfg.Ephemeral, cfg.Version = f.DataDir, f.Node.Ephemeral, cli.Version
	cfg.AuditFile, cfg.RolloutFile = f.Audit.File, f.Node.RolloutFile
	cfg.Keys = token.Keys(f.Keys)
	if f.KeyFile != "" {
		keys, err := readKeys(f.KeyFile)
		fail("keys_file", err)
		if len(f.Keys) > 0 {
			fail("keys_file", errors.New("use either keys or keys_file"))
		}
		cfg.Keys = keys
		cfg.ReadKeys = func() (token.Keys, error) { return readKeys(f.KeyFile) }
	}

	m := &cfg.Mesh
	fail("mesh.listen", ParseAddrPort(&m.Listen, f.Mesh.Listen, m.Listen))
	fail("mesh.advertise", parseAdvertise(m, f.Mesh.Advertise))
	m.Bootstrap = f.Mesh.Bootstrap
	for _, seed := range f.Mesh.Seeds {
		m.Seeds = append(m.Seeds, WithMeshPort(seed))
	}
	m.CAFile = cmp.Or(f.Mesh.CA, filepath.Join(f.DataDir, "ca.crt"))
	m.CertFile = cmp.Or(f.Mesh.Cert, filepath.Join(f.DataDir, "node.crt"))
	m.KeyFile = cmp.Or(f.Mesh.Key, filepath.Join(f.DataDir, "node.key"))
	m.JoinTokenFile, m.IssuerFile = f.Mesh.JoinToken, f.Mesh.Issuer
	if f.Mesh.CreateCA && m.IssuerFile == "" {
		m.IssuerFile = ownIssuer(f.DataDir)
	}
	set((*Duration)(&m.Linger), f.Mesh.Linger)
	set(&m.Lanes, f.Mesh.Lanes)
	set(&m.Direct, f.Mesh.Direct)
	if f.Mesh.Profile != "" {
		m.Profile = strings.ToLower(f.Mesh.Profile)
	}
	delays := emulatedDelays{}
	for to, delay := range f.Mesh.Delays {
		addr, err := netip.ParseAddrPort(to)
		fail("mesh.emulated_delays", err)
		d, err := userinput.ParseDuration(delay)
		fail("mesh.emulated_delays", err)
		delays[addr], m.WrapSocket = d, delays.wrap
	}

	h := &cfg.HTTP
	h.ClientURL, h.AdminToken = strings.TrimSuffix(f.HTTP.URL, "/"), f.HTTP.AdminToken
	h.SharedURL = strings.TrimSuffix(f.HTTP.SharedURL, "/")
	h.OpenStatus, h.OpenTokens, h.AllowFakeAddress = f.HTTP.OpenStatus, f.HTTP.OpenTokens, f.HTTP.AllowFakeAddress
	set(&h.Metrics, f.HTTP.Metrics)
	f.listeners(&cfg, fail)
	for _, p := range f.HTTP.TrustedProxies {
		prefix, err := parsePrefix(p)
		fail("http.trusted_proxies", err)
		h.TrustedProxies = append(h.TrustedProxies, prefix)
	}

	set(&cfg.Media.UDPPort, f.Media.UDPPort)
	set(&cfg.Media.TCPPort, f.Media.TCPPort)
	cfg.Media.IncludeLoopback, cfg.Media.Exclude = f.Media.IncludeLoopback, f.Media.Exclude
	for _, a := range f.Media.Addresses {
		addr, err := netip.ParseAddr(a)
		if err != nil {
			fail("media.addresses", fmt.Errorf("%q is not an address: write it as 203.0.113.10 or 2001:db8::10", a))
			continue
		}
		cfg.Media.Addresses = append(cfg.Media.Addresses, addr)
	}
	cfg.Media.STUNServers = f.Media.STUNServers
	f.TURN.to(&cfg.TURN)
	f.Calls.to(&cfg.Calls)
	f.Auth.to(&cfg.Auth)
	f.Console.to(&cfg.Console)
	f.Backup.to(&cfg.Backup)
	f.Recording.to(&cfg.Media.Recording)
	for _, network := range f.Recording.WebhookNetworks {
		prefix, err := parsePrefix(network)
		fail("recording.webhook_networks", err)
		cfg.Media.Recording.WebhookNetworks = append(cfg.Media.Recording.WebhookNetworks, prefix)
	}
	f.Ingress.to(&cfg, fail)
	set(&cfg.Limits.Participants, f.Limits.Participants)
	set(&cfg.Limits.Joins, f.Limits.Joins)
	set(&cfg.Limits.JoinsPerAddress, f.Limits.JoinsPerAddress)
	set(&cfg.Limits.JoinsPerKey, f.Limits.JoinsPerKey)
	set(&cfg.Limits.JoinsPerRoom, f.Limits.JoinsPerRoom)
	set(&cfg.Limits.JoinsPerParticipant, f.Limits.JoinsPerParticipant)
	set(&cfg.Limits.Messages, f.Limits.Messages)
	set(&cfg.Limits.MessageKB, f.Limits.MessageKB)
	set(&cfg.Limits.DataKB, f.Limits.DataKB)
	set(&cfg.Limits.Tracks, f.Limits.Tracks)
	set(&cfg.Limits.Subscriptions, f.Limits.Subscriptions)
	set(&cfg.Limits.RequestsPerAddress, f.Limits.RequestsPerAddress)
	set((*Duration)(&cfg.Limits.QueueDelay), f.Limits.QueueDelay)
	errs = append(errs, f.Geo.to(&cfg))
	set((*Duration)(&cfg.Rooms.EmptyTimeout), f.Rooms.EmptyTimeout)
	set((*Duration)(&cfg.Rooms.DepartureTimeout), f.Rooms.DepartureTimeout)
	set(&cfg.Rooms.MaxParticipants, f.Rooms.MaxParticipants)
	set(&cfg.Rooms.Speakers, f.Rooms.Speakers)
	set((*Duration)(&cfg.Rooms.MinPlayoutDelay), f.Rooms.MinPlayoutDelay)
	set((*Duration)(&cfg.Rooms.MaxPlayoutDelay), f.Rooms.MaxPlayoutDelay)
	cfg.Rooms.RemoteUnmute, cfg.Rooms.SyncStreams, cfg.Media.Codecs = f.Rooms.RemoteUnmute, f.Rooms.SyncStreams, f.Rooms.EnabledCodecs
	cfg.Rooms.NoAutoCreate = f.Rooms.AutoCreate != nil && !*f.Rooms.AutoCreate
	for _, hook := range f.Webhooks {
		cfg.Webhooks = append(cfg.Webhooks, node.Webhook{URL: hook.URL, Key: hook.Key})
	}
	cfg.Projects = node.ProjectsConfig(f.Projects)
	set(&cfg.Sessions.Store, f.Sessions.Store)
	set((*Duration)(&cfg.Sessions.Keep), f.Sessions.Keep)
	set((*Duration)(&cfg.AuditKeep), f.Audit.Keep)
	cfg.Sessions.DatabaseRegion = mesh.Region(f.Sessions.DatabaseRegion)
	set(&cfg.Trace.Sample, f.Trace.Sample)
	return cfg, errors.Join(errs...)
}

func set[T any](to *T, from *T) {
	if from != nil {
		*to = *from
	}
}
