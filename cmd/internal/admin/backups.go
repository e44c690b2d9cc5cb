package admin

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/node/backup"
)

func newBackupsCommand() *cobra.Command {
	var configFile, name, out string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "backups",
		Short: "List the scheduled backups, or download one",
		Long: `Reads backup.storage of a node's configuration, by default data_dir/backups, or of a file with only
that section and the key, and needs no running node. With --out it
downloads the latest complete backup, or that of --name, decrypts it and checks it. 'meridian restore' takes that file.`,
		Example: `  meridian backups --config /etc/meridian/meridian.yaml
  meridian backups --config /etc/meridian/meridian.yaml --out mesh.tar`,
		Args: cli.Takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if name != "" && out == "" {
				return cli.UsageError("--name needs --out: the file to which the backup is downloaded")
			}
			repo, err := openRepository(configFile)
			if err != nil {
				return err
			}
			list, err := repo.List(cmd.Context())
			if err != nil {
				return fmt.Errorf("backup.storage: %w", err)
			}
			if out == "" {
				return cli.PrintAs(cmd.OutOrStdout(), asJSON, new(append([]backup.Stored{}, list...)), printBackups)
			}
			i := slices.IndexFunc(list, func(b backup.Stored) bool { return b.Name == name || name == "" && b.Complete })
			if i < 0 {
				return cli.UsageError("backup.storage has no such backup: list them without --out, and choose one with --name")
			}
			var m *backup.Manifest
			if err := writeWhole(out, func(w io.Writer) (err error) {
				bar := newProgressBar(cmd.ErrOrStderr())
				defer bar.clear()
				m, err = repo.Get(cmd.Context(), list[i].Name, io.MultiWriter(w, &byteProgress{bar: bar, verb: "written"}), cli.Version)
				return err
			}); err != nil {
				return err
			}
			return listBackup(cmd.OutOrStdout(), m)
		},
	}
	cmd.Flags().StringVarP(&configFile, "config", "c", config.SystemFile, "configuration file of a node")
	cmd.Flags().StringVar(&out, "out", "", "download a backup to this file")
	cmd.Flags().StringVar(&name, "name", "", "the backup for --out (default: the latest complete one)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the list as JSON")
	cmd.MarkFlagsMutuallyExclusive("json", "out")
	return cmd
}

func openRepository(configFile string) (*backup.Repository, error) {
	c, err := readAsService(configFile)
	if errors.Is(err, config.ErrNoSharedCopy) {
		if err = nil; !c.Node.Backup.Enabled() || c.Node.Backup.OnNodes && !isDir(c.Node.Backup.Storage.Folder) {
			err = cli.UsageError("%w, so name the storage by variables, such as MERIDIAN_BACKUP_STORAGE_FOLDER, and MERIDIAN_BACKUP_STORAGE_KEY if that was set", config.ErrNoSharedCopy)
		}
	}
	if err != nil && (c.File.Node.ID != "" || !c.Node.Backup.Enabled()) { // The section backup alone is enough.
		return nil, err
	}
	if folder := c.Node.Backup.Storage.Folder; folder != "" && !c.Node.Backup.OnNodes {
		if _, err := os.Stat(folder); err != nil {
			return nil, fmt.Errorf("backup.storage.folder: %w: check the name, or wait for the first backup", err)
		}
	}
	if !c.Node.Backup.Enabled() {
		return nil, cli.UsageError("%s schedules no backups: set backup.storage.folder or backup.storage.s3.bucket, or make one with 'meridian backup'", configFile)
	}
	return backup.OpenRepository(c.Node.Backup.Storage, c.BackupSecrets()...)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func printBackups(out io.Writer, list *[]backup.Stored) error {
	if len(*list) == 0 {
		_, err := fmt.Fprintln(out, "There is no backup yet. 'meridian status' warns if one has failed.")
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "NAME\tAGE\tSTATE")
	for _, b := range *list {
		state := "complete"
		if !b.Complete {
			state = "incomplete"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", b.Name, ageText(b.Created, time.Now()), state)
	}
	return w.Flush()
}
