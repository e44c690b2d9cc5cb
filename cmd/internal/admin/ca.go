package admin

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

func newCACommand() *cobra.Command {
	ca := &cobra.Command{
		Use:   "ca",
		Short: "Create the mesh CA and certificates for nodes",
		Long: `Nodes authenticate each other by mutual TLS under one mesh CA, the only trust root between them. Keep ca.key off the nodes: it is only
needed to create intermediate CAs (issuers), join tokens and the revocation list.

To let nodes certify each other, create an issuer for the first node and a join token for each further one:
  meridian ca init && meridian ca issuer && meridian ca token --region eu-west

Or issue each node's certificate yourself, and copy the files to it:
  meridian ca init && meridian ca issue --node eu-west-1`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	ca.AddCommand(newCAInitCommand(), newCAImportCommand(), newCAIssuerCommand(), newCATokenCommand(), newCARevokeCommand(), newCAIssueCommand())
	return ca
}

func newCAInitCommand() *cobra.Command {
	var dir, name string
	var days int
	cmd := &cobra.Command{
		Use:     "init",
		Short:   "Create a new mesh CA: ca.crt and ca.key",
		Example: "  meridian ca init --dir ./mesh-ca",
		Args:    cli.Takes("dir"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if days < 1 {
				return cli.UsageError("--days must be at least 1, not %d", days)
			}
			ca, err := meshnet.NewCA(name, time.Duration(days)*cli.Day)
			if err != nil {
				return err
			}
			if err := os.MkdirAll(dir, 0o700); err != nil {
				return fmt.Errorf("ca init: %w", err)
			}
			if err := ca.Save(dir); err != nil {
				return err
			}
			cmd.Printf("wrote %s and %s; next: meridian ca issuer --dir %s\n", filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"), dir)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "mesh-ca", "directory for ca.crt and ca.key")
	cmd.Flags().StringVar(&name, "name", "Meridian mesh", "name of the CA in its certificate")
	cmd.Flags().IntVar(&days, "days", 3650, "days the CA is valid")
	return cmd
}

func newCAIssueCommand() *cobra.Command {
	var dir, node, out string
	var days int
	cmd := &cobra.Command{
		Use:     "issue --node ID",
		Short:   "Issue a node's certificate: ID.crt and ID.key",
		Example: "  meridian ca issue --dir ./mesh-ca --node us-east-1 --out ./us-east-1",
		Args:    cli.Takes("node"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			id, err := mesh.ParseNodeID(node)
			if err != nil {
				return cli.UsageError("--node: %w", err)
			}
			if days < 1 {
				return cli.UsageError("--days must be at least 1, not %d", days)
			}
			ca, err := openCA(dir)
			if err != nil {
				return err
			}
			certPEM, keyPEM, err := ca.Issue(id, time.Duration(days)*cli.Day)
			if err != nil {
				return err
			}
			if out == "" {
				out = dir
			}
			if err := os.MkdirAll(out, 0o700); err != nil {
				return fmt.Errorf("ca issue: %w", err)
			}
			certFile, keyFile := filepath.Join(out, node+".crt"), filepath.Join(out, node+".key")
			if err := cli.WriteNew(keyFile, keyPEM, 0o600); err != nil {
				return err
			}
			if err := cli.WriteNew(certFile, certPEM, 0o644); err != nil {
				return err
			}
			cmd.Printf("wrote %s and %s, valid for %d days\n", certFile, keyFile, days)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "mesh-ca", "directory with ca.crt and ca.key")
	cmd.Flags().StringVar(&node, "node", "", "node ID, as in the node's configuration (required)")
	cmd.Flags().StringVar(&out, "out", "", "directory for the certificate and key (default: the CA's)")
	cmd.Flags().IntVar(&days, "days", 365, "days the certificate is valid")
	_ = cmd.MarkFlagRequired("node")
	return cmd
}
