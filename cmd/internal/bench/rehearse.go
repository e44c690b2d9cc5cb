package bench

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/rehearsal"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/node"
)

func newRehearseCommand() *cobra.Command {
	var files string
	cmd := &cobra.Command{
		Use:   "rehearse --files DIR",
		Short: "Run a mesh on this machine from the files it will be deployed with",
		Long: `Takes one directory per node with the files it will have (terraform/examples/files writes them). Each node gets a root directory with only
these files and this binary, and its own public address in a network namespace. Delays match the distances between the regions. When all
nodes are ready, it prints one line of JSON with the nodes and a namespace for clients in each region. Ctrl-C ends it and removes everything.

Nothing leaves this machine: it uses the addresses of the deployment, but contacts no other machine. Needs Linux, root, /dev/net/tun and ip.`,
		Example: `  meridian bench rehearse --files nodes
  ip netns exec NAMESPACE chromium --host-resolver-rules='MAP eu-west-1.example.org 203.0.113.10'`,
		Args: cli.Takes("files"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return rehearse(cmd.Context(), files, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	cmd.Flags().StringVar(&files, "files", "", "directory with one directory per node: eu-west-1/etc/meridian/meridian.yaml (required)")
	_ = cmd.MarkFlagRequired("files")
	return cmd
}

func rehearse(ctx context.Context, files string, stdout, stderr io.Writer) error {
	nodes, err := readDeployment(files)
	if err != nil {
		return err
	}
	r, err := rehearsal.Up(ctx, rehearsal.Config{Nodes: nodes, Binary: cli.Executable(), Log: &osprocess.LineWriter{To: stderr}})
	if err != nil {
		return err
	}
	type nodeLine struct {
		Name      string `json:"name"`
		Region    string `json:"region"`
		URL       string `json:"url"`
		HTTP      string `json:"http"`
		Address   string `json:"address"`
		Namespace string `json:"namespace"`
		PID       int    `json:"pid"`
	}
	ready := struct {
		Event   string            `json:"event"`
		Nodes   []nodeLine        `json:"nodes"`
		Clients map[string]string `json:"clients"`
	}{Event: "ready", Clients: r.Clients}
	for _, n := range r.Nodes {
		ready.Nodes = append(ready.Nodes, nodeLine{n.Name, n.Region, n.URL, "http" + strings.TrimPrefix(n.URL, "ws"), n.Addr.String(), n.Namespace, n.PID})
	}
	err = json.NewEncoder(stdout).Encode(ready)
	<-ctx.Done()
	return errors.Join(err, r.Close())
}

// readDeployment returns the nodes described by the folders in dir.
func readDeployment(dir string) ([]rehearsal.Node, error) {
	folders, err := os.ReadDir(dir)
	if err != nil {
		return nil, cli.UsageError("--files: %w", err)
	}
	var nodes []rehearsal.Node
	for _, f := range folders {
		if !f.IsDir() {
			continue
		}
		n := rehearsal.Node{Name: f.Name(), Files: filepath.Join(dir, f.Name())}
		name := filepath.Join(n.Files, "etc/meridian/meridian.yaml")
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, cli.UsageError("--files: %w", err)
		}
		c, err := config.Parse(data)
		if err != nil {
			return nil, cli.UsageError("%s: %w", name, err)
		}
		var at netip.AddrPort
		if err := config.ParseAddrPort(&at, c.Mesh.Advertise, node.DefaultConfig().Mesh.Listen); err != nil || !at.Addr().Is4() {
			return nil, cli.UsageError("%s: mesh.advertise must be the node's public IPv4 address and port", name)
		}
		n.Region, n.URL, n.Addr = c.Node.Region, c.HTTP.URL, at.Addr()
		place, known := node.PlaceOfRegion(mesh.Region(c.Node.Region))
		if c.Node.Latitude != nil && c.Node.Longitude != nil {
			place, known = node.Place{Latitude: *c.Node.Latitude, Longitude: *c.Node.Longitude}, true
		}
		if !known {
			return nil, cli.UsageError("%s: node.latitude and node.longitude are missing, and region %q is not a known one", name, c.Node.Region)
		}
		n.Place = geo.Place{Latitude: place.Latitude, Longitude: place.Longitude}
		nodes = append(nodes, n)
	}
	if len(nodes) == 0 {
		return nil, cli.UsageError("--files: no node directories in %s", dir)
	}
	return nodes, nil
}
