package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/sfu"
)

// DryRun finds problems that would make New fail, by building a node with a temporary identity, data folder and ports. It does not disturb
// a running node and leaves no files behind. DryRunData and DryRunPorts check the real data folder and ports.
func DryRun(cfg Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "meridian-check-")
	if err != nil {
		dir, err = os.MkdirTemp(cfg.DataDir, ".meridian-check-") // for containers without /tmp
	}
	if err != nil {
		return nil // no writable folder for a temporary node; the configuration itself is valid
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if cfg.Mesh, err = temporaryIdentity(cfg, dir); err != nil {
		return err
	}
	cfg = cfg.isolated(dir)
	if cfg.Mesh.PublicPort != 0 {
		cfg = cfg.at([]netip.Addr{cfg.ownAddress()})
	}
	cfg.Mesh.Listen = anyLoopbackPort
	cfg.HTTP.Listen = netip.AddrPortFrom(cfg.HTTP.Listen.Addr(), 0)
	if !cfg.HTTP.Listen.Addr().IsLoopback() {
		cfg.HTTP.Listen = netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	}
	cfg.Media.UDPPort, cfg.Media.TCPPort = 0, 0
	n, err := New(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		return err
	}
	n.closers.close()
	return nil
}

var anyLoopbackPort = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0)

// isolated returns the configuration for a temporary node that keeps its data in dir. It shares only the public HTTP, mesh and media
// addresses with the real node.
func (c *Config) isolated(dir string) Config {
	d := c.withURLs() // the folder of the real certificate stays: New only reads it
	d.HTTP.ClientURL, d.Mesh.Advertise = cmp.Or(d.HTTP.ClientURL, d.HTTP.clientURL()), d.Mesh.advertise()
	d.DataDir, d.Audit, d.Mesh.WrapSocket = dir, io.Discard, nil
	for _, a := range []*netip.AddrPort{&d.HTTP.TLS.Redirect, &d.DNS.Listen, &d.Ingress.RTMP, &d.Ingress.RTMPS, &d.Ingress.SRT} {
		if a.IsValid() {
			*a = anyLoopbackPort
		}
	}
	return d
}

// temporaryIdentity returns the mesh configuration with a certificate of a new authority that no mesh trusts.
func temporaryIdentity(cfg Config, dir string) (MeshConfig, error) {
	m := cfg.Mesh
	ca, err := meshnet.NewCA("check", time.Hour)
	if err != nil {
		return m, err
	}
	cert, key, err := ca.Issue(cfg.ID, time.Hour)
	if err != nil {
		return m, err
	}
	m.CAFile, m.CertFile, m.KeyFile = filepath.Join(dir, "ca"), filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	for name, text := range map[string][]byte{m.CAFile: ca.CertPEM(), m.CertFile: cert, m.KeyFile: key} {
		err = errors.Join(err, os.WriteFile(name, text, 0o600))
	}
	return m, err
}

// DryRunData checks whether the node can use its data folder, and reports whether a running node uses it.
func DryRunData(cfg Config) (running bool, err error) {
	err = raft.CheckData(filepath.Join(cfg.DataDir, "ownership"), cfg.ID)
	if errors.Is(err, raft.ErrInUse) {
		return true, nil
	}
	return false, err
}

// DryRunPorts binds each configured port for a moment. Each error names the configuration key and wraps the system's error.
func DryRunPorts(ctx context.Context, cfg Config) (errs []error) {
	cfg = cfg.withURLs()
	lc := net.ListenConfig{}
	for _, c := range cfg.listenPorts() {
		var closer io.Closer
		var err error
		to := netip.AddrPortFrom(c.addr, c.port).String()
		switch {
		case c.media:
			continue
		case c.protocol == "UDP":
			closer, err = lc.ListenPacket(ctx, "udp", to)
		default:
			closer, err = lc.Listen(ctx, "tcp", to)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.key, explainPort(c.protocol, to, err)))
			continue
		}
		_ = closer.Close()
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	s, err := sfu.New(cfg.sfu(), slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		return append(errs, fmt.Errorf("media.udp_port, media.tcp_port: %w", explainPort("media", fmt.Sprint(cfg.Media.UDPPort), err)))
	}
	_ = s.Run(ended)
	return errs
}

// explainPort adds the cause and the remedy to an error from binding a port.
func explainPort(protocol, at string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("another program uses %s port %s: stop it or change the port (%w)", protocol, at, err)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("this machine has no such address as in %s: use 0.0.0.0 or [::] for all its addresses (%w)", at, err)
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("this user may not use port %s: ports below 1024 need CAP_NET_BIND_SERVICE, which the systemd unit grants (%w)", at, err)
	}
	return err
}
