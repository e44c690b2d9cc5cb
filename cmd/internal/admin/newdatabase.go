package admin

import (
	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
)

func newNewDatabaseCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "new-database",
		Short: "Create an empty calls database in place of one that is lost",
		Long: `A mesh that has had a calls database does not replace a missing one by itself, so that no users, blocks and history vanish unnoticed.
If you have no backup, this command creates an empty one. Running nodes use it within seconds. It never changes a database that exists.

Run it on any node, as its user. With SQLite, the mesh ignores the new file if a node still has a copy.`,
		Example: "  runuser -u meridian -- meridian new-database --config /etc/meridian/meridian.yaml",
		Args:    cli.Takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(file)
			if err != nil {
				return err
			}
			if err := cfg.NewCallsDatabase(cmd.Context()); err != nil {
				return err
			}
			cmd.Println("created an empty calls database")
			return nil
		},
	}
	cmd.Flags().StringVarP(&file, "config", "c", "", "configuration file of the node (required)")
	_ = cmd.MarkFlagRequired("config")
	return cmd
}
