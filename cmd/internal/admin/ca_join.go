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
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/userinput"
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

// RevokedFile is the name of the list of revocations, next to the CA and in the data folder of nodes.
const RevokedFile = "revoked"

func newCARevokeCommand() *cobra.Command {
	var dir, nodes, issuer, token string
	var tell []string
	cmd := &cobra.Command{
		Use:   "revoke (--node ID | --issuer FILE | --token ID) [--tell HOST:PORT]",
		Short: "Revoke a node, an intermediate CA or a join token",
		Long: `Adds an entry to the revocation list next to the CA and signs the list. Any node that gets the list forwards it: send it to one with
--tell, or copy the file "revoked" into its data_dir. Connections of revoked nodes are closed at once; no quorum is needed.

--node revokes every certificate the node has now; a new join token admits it again. --issuer revokes an issuer (given by its file, or the
fingerprint of its certificate) and everything it signed. --token revokes a join token. With --tell alone, the list is signed again and
sent. --tell first adds the entries of that node's list. No list lifts an earlier revocation.`,
		Example: `  meridian ca revoke --dir ./mesh-ca --node eu-west-2 --tell eu-west-1.example.org:7946
  meridian ca revoke --issuer ./issuer.pem`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			what, err := revocations(nodes, issuer, token)
			if err != nil {
				return err
			}
			if what[0] == (pki.Revocation{}) && len(tell) == 0 {
				return cli.UsageError("nothing to revoke: use --node, --issuer or --token")
			}
			ca, err := openCA(dir)
			if err != nil {
				return err
			}
			file := filepath.Join(dir, RevokedFile)
			list, err := userinput.ReadFile(file)
			if err != nil && (what[0] == (pki.Revocation{}) || !errors.Is(err, os.ErrNotExist)) {
				return err
			}
			text := string(list)
			for _, one := range what {
				if text, err = pki.Revoke(ca, text, one, time.Now()); err != nil {
					return err
				}
			}
			if err := os.WriteFile(file, []byte(text+"\n"), 0o600); err != nil {
				return err
			}
			cmd.Printf("wrote %s\n", file)
			if len(tell) == 0 {
				cmd.Printf("no node has the list yet: run this again with only --tell HOST:7946, or copy %s into the data_dir of any node\n", file)
			}
			for _, addr := range tell {
				if text, err = sendRevocations(cmd, config.WithMeshPort(addr), ca, file, text, what); err != nil {
					return &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("%s: %w", addr, err)}
				}
				cmd.Printf("%s has the list and forwards it\n", addr)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "mesh-ca", "directory with ca.crt, ca.key and the list")
	cmd.Flags().StringVar(&nodes, "node", "", "node ID, or several with commas")
	cmd.Flags().StringVar(&issuer, "issuer", "", "file of 'meridian ca issuer', or SHA-256 of its certificate in hex")
	cmd.Flags().StringVar(&token, "token", "", "ID of a join token (its claim id)")
	cmd.Flags().StringSliceVar(&tell, "tell", nil, "mesh address of a node to send the list to")
	cmd.MarkFlagsMutuallyExclusive("node", "issuer", "token")
	return cmd
}

// sendRevocations completes a list by that of a node, stores it, and sends it there.
func sendRevocations(
	cmd *cobra.Command, addr string, ca *meshnet.CA, file, list string, what []pki.Revocation,
) (string, error) {
	for _, one := range what {
		completed, notMember, err := pki.Consult(cmd.Context(), addr, ca, list, one.Node)
		if err != nil {
			return "", err
		}
		if list = completed; notMember {
			cmd.Printf("%s knows no node named %s: check the name with 'meridian status'\n", addr, one.Node)
		}
	}
	if err := os.WriteFile(file, []byte(list+"\n"), 0o600); err != nil {
		return "", err
	}
	return list, pki.Tell(cmd.Context(), addr, ca.Fingerprint(), list)
}

// revocations converts the flags to at least one revocation, which may be empty.
func revocations(nodes, issuer, token string) (all []pki.Revocation, _ error) {
	for node := range strings.SplitSeq(nodes, ",") {
		one, err := revocation(strings.TrimSpace(node), issuer, token)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

// revocation converts the flags to a revocation.
func revocation(node, issuer, token string) (what pki.Revocation, err error) {
	switch {
	case node != "":
		id, err := mesh.ParseNodeID(node)
		if err != nil {
			return what, cli.UsageError("--node: %w", err)
		}
		return pki.Revocation{Node: id}, nil
	case token != "":
		if t, err := pki.ParseToken(token); err == nil { // the whole token is accepted too
			token = t.ID
		}
		return pki.Revocation{Token: token}, nil
	case issuer != "":
		if f, err := meshnet.ParseFingerprint(issuer); err == nil {
			return pki.Revocation{Issuer: f}, nil
		}
		text, err := userinput.ReadFile(issuer)
		if err != nil {
			return what, cli.UsageError("--issuer: %w", err)
		}
		i, err := meshnet.ParseIssuer(text)
		if err != nil {
			return what, cli.UsageError("--issuer: %s: %w", issuer, err)
		}
		return pki.Revocation{Issuer: i.Fingerprint()}, nil
	}
	return what, nil
}
