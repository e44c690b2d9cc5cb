package setup

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/node"
)

const (
	defaultUses = 10
	defaultTTL  = time.Hour
	maxSeeds    = 6
)

// rootCA returns the CA in dir, or else the one that 'meridian init' of release 0.4 has left beside the configuration.
// Nodes of that release accept no other signature. It returns nil if there is neither.
func rootCA(dir, configFile string) (*meshnet.CA, error) {
	if dir == "" {
		if dir = filepath.Join(filepath.Dir(configFile), "mesh-ca"); !exists(filepath.Join(dir, meshnet.CAKeyFile)) {
			return nil, nil
		}
	}
	ca, err := meshnet.LoadCA(filepath.Join(dir, meshnet.CACertFile), filepath.Join(dir, meshnet.CAKeyFile))
	if err != nil {
		return nil, cli.UsageError("--ca: %w", err)
	}
	return ca, nil
}

// joinLine describes the command that joins further machines.
type joinLine struct {
	uses          int
	ttl           time.Duration
	seeds         []string
	edge, systemd bool
}

func newInviteCommand() *cobra.Command {
	var file, dir string
	var line joinLine
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print the line that joins further machines",
		Long: `Run this on any node that is no edge: its intermediate CA signs the line. Whoever has the line can join a machine, and gets the
mesh's secrets. 'meridian ca revoke --token' withdraws it.

A joined node gets the intermediate CA, so that certificates are renewed whichever node is lost. With --edge it does not, serves no DNS,
and votes only while there are too few other nodes. Every node can read and change the shared configuration.`,
		Example: "  sudo meridian invite\n  sudo meridian invite --edge --uses 50 --ttl 7d",
		Args:    cli.Takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if line.uses < 1 || line.uses > pki.MaxTokenUses || line.ttl <= 0 {
				return cli.UsageError("--uses must be 1 to %d, and --ttl must be positive", pki.MaxTokenUses)
			}
			c, err := config.Source{File: file}.Read()
			if err != nil && !errors.Is(err, config.ErrNoSharedCopy) {
				return err
			}
			if c.File.Mesh.SharedKey == "" || !strings.HasPrefix(c.Node.DNS.Zone, zoneLabel) {
				return cli.UsageError("%s is not from 'meridian init' or 'meridian join': add nodes to this mesh with 'meridian ca token'", file)
			}
			ca, err := rootCA(dir, file)
			if err != nil {
				return err
			}
			line.systemd = c.Node.DataDir == config.SystemDataDir && hasUnit()
			return line.print(cmd, &c.Node, ca)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&file, "config", "c", config.SystemFile, "configuration file of this machine's node")
	f.StringVar(&dir, "ca", "", "directory with ca.crt and ca.key that signs in place of the intermediate CA (default: mesh-ca beside the configuration, if it has a key)")
	f.IntVar(&line.uses, "uses", defaultUses, "number of machines that may join with it")
	cli.DurationVar(f, &line.ttl, "ttl", defaultTTL, "how long it is valid")
	f.StringSliceVar(&line.seeds, "seed", nil, "address of a running node to join through, besides this one and those of the domain")
	f.BoolVar(&line.edge, "edge", false, "for machines that come and go")
	return cmd
}

// print writes only the line to standard output. Its echo is a builtin of the shell, so the token is in no process list.
func (l *joinLine) print(cmd *cobra.Command, cfg *node.Config, ca *meshnet.CA) error {
	i := pki.Invitation{Domain: strings.TrimPrefix(cfg.DNS.Zone, zoneLabel), Edge: l.edge}
	seeds := slices.Clone(l.seeds)
	if own := cfg.Mesh.Advertise; own.IsValid() {
		seeds = append(seeds, own.String())
	}
	for _, seed := range slices.Concat(seeds, []string{i.Domain}, cfg.Mesh.Seeds) {
		if seed = config.WithMeshPort(seed); !slices.Contains(i.Seeds, seed) && len(i.Seeds) < maxSeeds {
			i.Seeds = append(i.Seeds, seed)
		}
	}
	token, err := l.mint(&i, cfg, ca)
	if err != nil {
		return err
	}
	command := "sudo meridian join"
	if l.systemd {
		command += " --systemd"
	}
	cmd.PrintErrf("Run this on each further machine, at most %d, until %s UTC. Keep it secret.\n", l.uses, time.Now().Add(l.ttl).UTC().Format("2006-01-02 15:04"))
	cmd.Printf("  echo %s | %s\n", token, command)
	return nil
}

// mint signs with the node's issuer if ca is nil.
func (l *joinLine) mint(i *pki.Invitation, cfg *node.Config, ca *meshnet.CA) (string, error) {
	if ca != nil {
		return i.Mint(ca, l.uses, l.ttl)
	}
	if cfg.Mesh.IssuerFile == "" {
		return "", cli.UsageError("this node is an edge, and has no intermediate CA: run this on another node")
	}
	text, err := userinput.ReadFile(cfg.Mesh.IssuerFile)
	if err != nil {
		return "", cli.UsageError("mesh.issuer: %w", err)
	}
	issuer, err := meshnet.ParseIssuer(text)
	if err != nil {
		return "", err
	}
	return i.MintByIssuer(issuer, l.uses, l.ttl)
}
