package admin

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

func newCAImportCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "import",
		Short: "Write ca.crt and ca.key from the root key that 'meridian init' has printed",
		Long: `Run this on your own computer, not on a node. The other commands of 'meridian ca' then take the directory.
The key is read from standard input, so that other users cannot see it.`,
		Example: "  meridian ca import --dir ./mesh-ca",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cli.UsageError("import takes no argument, which other users could see: pass the key on standard input")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			ca, err := pastedCA(cmd)
			if err != nil {
				return err
			}
			if err := ca.Save(dir); err != nil {
				return err
			}
			cmd.Printf("wrote %s and %s\n", filepath.Join(dir, meshnet.CACertFile), filepath.Join(dir, meshnet.CAKeyFile))
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "mesh-ca", "directory for ca.crt and ca.key")
	return cmd
}

// pastedCA reads a root key from standard input.
func pastedCA(cmd *cobra.Command) (*meshnet.CA, error) {
	text, err := cli.ReadPasted(cmd, "Paste the root key from 'meridian init':")
	if err != nil {
		return nil, err
	}
	ca, err := meshnet.ParseRootKey(text)
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	return ca, nil
}
