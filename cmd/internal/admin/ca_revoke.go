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

// RevokedFile is the name of the list of revocations, next to the CA and in the data folder of nodes.
const RevokedFile = "revoked"

func newCARevokeCommand() *cobra.Command {
	var dir, nodes, issuer, token string
	var tell []string
	var pasted bool
	cmd := &cobra.Command{
		Use:   "revoke (--node ID | --issuer FILE | --token ID) [--tell HOST:PORT]",
		Short: "Revoke a node, an intermediate CA or a join token",
		Long: `Adds an entry to the revocation list next to the CA and signs the list. Any node that gets the list forwards
it: send it to one with --tell, or copy the file "revoked" into its data_dir. Connections of revoked nodes are
closed at once; no quorum is needed.

--node revokes every certificate the node has now; a new join token admits it again. --issuer revokes an
issuer (given by its file, or the fingerprint of its certificate) and everything it signed. --token revokes a
join token. With --tell alone, the list is signed again and sent. --tell first adds the entries of that node's
list. No list lifts an earlier revocation.`,
		Example: `  meridian ca revoke --dir ./mesh-ca --node eu-west-2 --tell eu-west-1.example.org:7946
  meridian ca revoke --root-key --node us-east-1,ap-south-1 --tell eu-west-1.example.org:7946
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
			if pasted {
				return revokeByRootKey(cmd, what, tell)
			}
			return revokeInDirectory(cmd, dir, what, tell)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "mesh-ca", "directory with ca.crt, ca.key and the list")
	cmd.Flags().StringVar(&nodes, "node", "", "node ID, or several with commas")
	cmd.Flags().StringVar(&issuer, "issuer", "", "file of 'meridian ca issuer', or SHA-256 of its certificate in hex")
	cmd.Flags().StringVar(&token, "token", "", "ID of a join token (its claim id)")
	cmd.Flags().StringSliceVar(&tell, "tell", nil, "mesh address of a node to send the list to")
	cmd.Flags().BoolVar(&pasted, "root-key", false,
		"read the root key of 'meridian init' from standard input, and write no file; needs --tell")
	cmd.MarkFlagsMutuallyExclusive("node", "issuer", "token")
	cmd.MarkFlagsMutuallyExclusive("dir", "root-key")
	return cmd
}

func revokeByRootKey(cmd *cobra.Command, what []pki.Revocation, tell []string) error {
	if len(tell) == 0 {
		return cli.UsageError("--root-key writes no list: name a node with --tell HOST:7946")
	}
	ca, err := pastedCA(cmd)
	if err != nil {
		return err
	}
	list, err := withRevocations(ca, "", what)
	if err != nil {
		return err
	}
	return tellNodes(cmd, ca, list, what, tell, func(string) error { return nil })
}

func revokeInDirectory(cmd *cobra.Command, dir string, what []pki.Revocation, tell []string) error {
	ca, err := openCA(dir)
	if err != nil {
		return err
	}
	file := filepath.Join(dir, RevokedFile)
	earlier, err := userinput.ReadFile(file)
	if err != nil && (what[0] == (pki.Revocation{}) || !errors.Is(err, os.ErrNotExist)) {
		return err
	}
	list, err := withRevocations(ca, string(earlier), what)
	if err != nil {
		return err
	}
	keep := func(list string) error { return os.WriteFile(file, []byte(list+"\n"), 0o600) }
	if err := keep(list); err != nil {
		return err
	}
	cmd.Printf("wrote %s\n", file)
	if len(tell) == 0 {
		cmd.Printf("no node has the list yet: run this again with only --tell HOST:7946, "+
			"or copy %s into the data_dir of any node\n", file)
	}
	return tellNodes(cmd, ca, list, what, tell, keep)
}

func withRevocations(ca *meshnet.CA, list string, what []pki.Revocation) (_ string, err error) {
	for _, one := range what {
		if list, err = pki.Revoke(ca, list, one, time.Now()); err != nil {
			return "", err
		}
	}
	return list, nil
}

func tellNodes(
	cmd *cobra.Command, ca *meshnet.CA, list string, what []pki.Revocation, nodes []string, keep func(string) error,
) (err error) {
	for _, addr := range nodes {
		if list, err = sendRevocations(cmd, config.WithMeshPort(addr), ca, list, what, keep); err != nil {
			return &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("%s: %w", addr, err)}
		}
		cmd.Printf("%s has the list and forwards it\n", addr)
	}
	return nil
}

// sendRevocations completes a list by that of a node, stores it, and sends it there.
func sendRevocations(
	cmd *cobra.Command, addr string, ca *meshnet.CA, list string, what []pki.Revocation, keep func(string) error,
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
	if err := keep(list); err != nil {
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
