package rehearsal

import (
	"bytes"
	"context"
	"debug/elf"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/bench/wan"
)

// makeRoot creates a machine's root directory with its files, the program, and the host names of the mesh.
func makeRoot(dir string, n Node, cfg Config) (string, error) {
	root := filepath.Join(dir, n.Name)
	fail := func(err error) (string, error) { return "", fmt.Errorf("rehearsal: files of %s: %w", n.Name, err) }
	if err := os.CopyFS(root, os.DirFS(n.Files)); err != nil {
		return fail(err)
	}
	for _, folder := range []string{"dev", "proc", "tmp", "etc", "usr/local/bin", "var/lib/meridian"} {
		if err := os.MkdirAll(filepath.Join(root, folder), 0o755); err != nil { //nolint:gosec // as on any machine
			return fail(err)
		}
	}
	if err := static(cfg.Binary); err != nil {
		return fail(err)
	}
	program, err := os.ReadFile(cfg.Binary)
	if err != nil {
		return fail(err)
	}
	if err := os.WriteFile(filepath.Join(root, "usr/local/bin/meridian"), program, 0o755); err != nil { //nolint:gosec // it is to be run
		return fail(err)
	}
	var hosts bytes.Buffer
	hosts.WriteString("127.0.0.1 localhost\n")
	for _, other := range cfg.Nodes {
		u, err := url.Parse(other.URL)
		if err != nil {
			return fail(err)
		}
		fmt.Fprintf(&hosts, "%s %s\n", other.Addr, u.Hostname())
	}
	if err := os.WriteFile(filepath.Join(root, "etc/hosts"), hosts.Bytes(), 0o644); err != nil { //nolint:gosec // as on any machine
		return fail(err)
	}
	return root, nil
}

// static returns an error unless a program is statically linked.
func static(name string) error {
	f, err := elf.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for _, p := range f.Progs {
		if p.Type == elf.PT_INTERP {
			return fmt.Errorf("%s needs libraries of this machine: build it with CGO_ENABLED=0, as 'make build' does", name)
		}
	}
	return nil
}

// dialTo returns a dialer that connects from a host to a node's address, whatever the requested host name.
func dialTo(from *wan.Host, addr netip.Addr) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		return from.DialContext(ctx, network, net.JoinHostPort(addr.String(), port))
	}
}
