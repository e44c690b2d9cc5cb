package bench

import (
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/probe"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
)

func newProbeCommand() *cobra.Command {
	cfg := probe.Config{Key: devmesh.Key, Secret: devmesh.Secret, Scenes: probe.Scenes}
	var web string
	var nodes int
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "probe",
		Short: "Measure which edge a browser chooses by probing, and how long that takes",
		Long: `Runs three nodes with TLS and a Chromium with the client helper in an emulated network. The first node is the nearest by GeoIP, and the
browser asks it for the list. The RTTs to the nodes are 150, 30 and 200 ms; then 200, 100 and a dead path; then 100, 130 and 250.
Further nodes of --nodes are 150 ms away.

A new browser profile joins twice, with probing and without. The table has the edges that it got, and the median milliseconds from the helper's
connect() until the edge was chosen, and until the room was connected. With --page they count from the request for the call page, whose link
skips the lobby.

A round takes about 40s. Needs Linux, root, /dev/net/tun, the ip command, Node and Chromium, and the packages of web/.`,
		Example: `  meridian bench probe
  meridian bench probe --page --rounds 1 --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cfg.Rounds < 1 {
				return cli.UsageError("--rounds must be at least 1, not %d", cfg.Rounds)
			}
			if least, most := len(probe.Nodes), len(probe.Nodes)+len(probe.Further); nodes < least || nodes > most {
				return cli.UsageError("--nodes must be %d to %d, not %d", least, most, nodes)
			}
			if err := needBrowsers(web); err != nil {
				return err
			}
			dir, err := os.MkdirTemp("", "meridian-bench-")
			if err != nil {
				return err
			}
			defer func() { _ = os.RemoveAll(dir) }()
			if cfg.Servers, err = meridianServers(dir, probedNodes(nodes)...); err != nil {
				return err
			}
			cfg.Browser = browserCommand(web, "prober.mjs")
			joins, err := probe.Run(cmd.Context(), cfg, func(what string) { cmd.PrintErrln(what) })
			if len(joins) == 0 {
				return err
			}
			return errors.Join(err, cli.PrintAs(cmd.OutOrStdout(), asJSON, joins, probe.WriteTable))
		},
	}
	fl := cmd.Flags()
	fl.IntVar(&cfg.Rounds, "rounds", 3, "number of times that each join is measured")
	fl.IntVar(&nodes, "nodes", len(probe.Nodes), "number of nodes, each in its own region")
	fl.BoolVar(&cfg.Page, "page", false, "join with the call page instead of an app with the helper")
	addWebFlag(fl, &web)
	fl.BoolVar(&asJSON, "json", false, "print JSON instead of a table: each join")
	return cmd
}

// probedNodes returns nodes that place the browser on the map, and learn nothing. They show clients their certificates of the mesh.
func probedNodes(count int) (nodes []*devmesh.Node) {
	learn, latitude, longitude := false, probe.Latitude, probe.Longitude
	for _, p := range probe.Mesh(count) {
		n := &devmesh.Node{ID: mesh.NodeID(p.Region + "-1"), Region: mesh.Region(p.Region), Address: p.Address, Port: devmesh.BasePort}
		n.Deployed, n.Adjust = true, func(f *config.File) {
			f.HTTP.URL = "wss://" + f.HTTP.Listen
			f.HTTP.TLS.Mode, f.HTTP.TLS.Cert, f.HTTP.TLS.Key = node.TLSFiles, f.Mesh.Cert, f.Mesh.Key
			f.Geo.Learn = &learn
			f.Geo.Networks = []config.NetworkSection{{Addresses: []string{probe.BrowserAddress}, Latitude: &latitude, Longitude: &longitude}}
		}
		nodes = append(nodes, n)
	}
	return nodes
}
