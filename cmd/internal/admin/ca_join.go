package admin

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// openCA loads the mesh CA from a folder.
func openCA(dir string) (*meshnet.CA, error) {
	ca, err := meshnet.LoadCA(filepath.Join(dir, meshnet.CACertFile), filepath.Join(dir, meshnet.CAKeyFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w\nno mesh CA in %s: name its directory with --dir, "+
			"write it from the root key of 'meridian init' with 'meridian ca import', "+
			"or for a new mesh create one with 'meridian ca init --dir %s'", err, dir, dir)
	}
	return ca, err
}

func newCAIssuerCommand() *cobra.Command {
	var dir, out, name string
	var days int
	cmd := &cobra.Command{
		Use:   "issuer",
		Short: "Create an intermediate CA, with which a node issues certificates: issuer.pem",
		Long: `Creates an intermediate CA: a file with a certificate and key that can sign certificates of nodes and nothing else. Give it to the
first node, and to one or two more in other regions, as mesh.issuer. Nodes with an issuer certify themselves and joining nodes, and renew
the certificates of all others; ca.key stays offline.`,
		Example: "  meridian ca issuer --dir ./mesh-ca --out ./issuer.pem",
		Args:    cli.Takes("dir"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if days < 1 {
				return cli.UsageError("--days must be at least 1, not %d", days)
			}
			ca, err := openCA(dir)
			if err != nil {
				return err
			}
			issuer, err := ca.NewIssuer(name, time.Duration(days)*cli.Day)
			if err != nil {
				return err
			}
			text, err := issuer.PEM()
			if err != nil {
				return err
			}
			if err := cli.WriteNew(out, text, 0o600); err != nil {
				return err
			}
			at, err := filepath.Abs(out)
			if err != nil {
				at = out
			}
			cmd.Printf("wrote %s, valid until %s. It contains a private key: move it to the first node and set mesh.issuer there to its path.\n"+
				"Next: meridian ca token --dir %s --region REGION\n", at, issuer.NotAfter().Format(time.DateOnly), dir)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "mesh-ca", "directory with ca.crt and ca.key")
	cmd.Flags().StringVar(&out, "out", "issuer.pem", "file to write, relative to the current directory")
	cmd.Flags().StringVar(&name, "name", "Meridian issuer", "name of the intermediate CA, as its certificate shows it")
	cmd.Flags().IntVar(&days, "days", 365, "days the intermediate CA is valid")
	return cmd
}

func newCATokenCommand() *cobra.Command {
	var dir, region string
	var uses int
	var perDay bool
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "token --region REGION",
		Short: "Create a join token, with which a new machine becomes a node",
		Long: `Prints a join token: one line that allows --uses machines to join the mesh in one region while it is valid. Store it in a file on the
machine and set mesh.join_token_file to its path. The machine creates its own key and asks any node in mesh.seeds. Creating a token
needs no network.`,
		Example: `  meridian ca token --dir ./mesh-ca --region eu-west > join-token
  meridian ca token --region us-east --uses 5 --ttl 24h`,
		Args: cli.Takes("region"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := mesh.ParseRegion(strings.ToLower(region))
			if err != nil {
				return cli.UsageError("--region: %w", err)
			}
			if uses < 1 || uses > pki.MaxTokenUses {
				return cli.UsageError("--uses must be 1 to %d, not %d", pki.MaxTokenUses, uses)
			}
			if ttl <= 0 {
				return cli.UsageError("--ttl must be positive, not %s", ttl)
			}
			ca, err := openCA(dir)
			if err != nil {
				return err
			}
			mint := pki.MintToken
			if perDay {
				mint = pki.MintDailyToken
			}
			token, err := mint(ca, r, uses, ttl)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), token)
			return err
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "mesh-ca", "directory with ca.crt and ca.key")
	cmd.Flags().StringVar(&region, "region", "", "region of the machines (required)")
	cmd.Flags().IntVar(&uses, "uses", 1, "number of machines that may join with it")
	cmd.Flags().BoolVar(&perDay, "per-day", false, "--uses counts for each day, for autoscaling")
	cli.DurationVar(cmd.Flags(), &ttl, "ttl", time.Hour, "how long it is valid")
	_ = cmd.MarkFlagRequired("region")
	return cmd
}
