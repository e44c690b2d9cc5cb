package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/node/backup"
)

func newRestoreCommand() *cobra.Command {
	var config string
	var only []string
	var check bool
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a backup into an empty node, or verify it",
		Long: `Run this on each node that is lost, before you start it. It fills the node's data directory, and also the database in calls.database and the
directory or bucket in recording.storage. If those have survived, or another node has restored them, add '--only data'.

The whole backup and all targets are checked before anything is changed, and nothing is overwritten. If the command is interrupted, run it
again. A backup of SQLite can be restored into PostgreSQL, and the reverse. As root, it gives the files to the owner of the data directory.
A scheduled backup is decrypted with the keys of --config.

With --check it only reads and lists the backup, which may then be - for standard input. The exit code is then 4 for an incomplete one.`,
		Example: `  meridian restore --check mesh.tar
  meridian restore mesh.tar --config /etc/meridian/meridian.yaml`,
		Args: takesBackup,
		RunE: func(cmd *cobra.Command, args []string) error {
			if check {
				return checkBackup(cmd, args[0])
			}
			parts, err := parseParts(only)
			if err != nil {
				return err
			}
			if config == "" {
				return cli.UsageError("restore needs --config with the configuration of the node, or --check")
			}
			return restoreNode(cmd, args[0], config, parts)
		},
	}
	cmd.Flags().StringVarP(&config, "config", "c", "", "configuration file of the node")
	cmd.Flags().StringSliceVar(&only, "only", nil, "restore only these: data (the data directory, with SQLite if this node keeps it), database, storage")
	cmd.Flags().BoolVar(&check, "check", false, "check and list the backup, and change nothing")
	cmd.MarkFlagsMutuallyExclusive("check", "config")
	cmd.MarkFlagsMutuallyExclusive("check", "only")
	return cmd
}

func parseParts(only []string) (backup.Parts, error) {
	all := len(only) == 0
	parts := backup.Parts{Data: all, Database: all, Storage: all}
	for _, name := range only {
		part := map[string]*bool{"data": &parts.Data, "database": &parts.Database, "storage": &parts.Storage}[name]
		if part == nil {
			return parts, cli.UsageError("--only: %q is none of data, database, storage", name)
		}
		*part = true
	}
	return parts, nil
}

func checkBackup(cmd *cobra.Command, file string) error {
	in := cmd.InOrStdin()
	if file != "-" {
		f, err := os.Open(file) // #nosec G304 -- named by the user
		if err != nil {
			return cli.UsageError("%w", err)
		}
		defer func() { _ = f.Close() }()
		in = f
	}
	signal.Reset(os.Interrupt, syscall.SIGTERM) // There is nothing to clean up, and a read of standard input cannot be ended.
	bar := newProgressBar(cmd.ErrOrStderr())
	m, err := backup.Verify(io.TeeReader(in, &byteProgress{bar: bar, verb: "checked"}), cli.Version)
	if bar.clear(); err != nil {
		return explainBackup(file, err)
	}
	return listBackup(cmd.OutOrStdout(), m)
}

func restoreNode(cmd *cobra.Command, file, configFile string, parts backup.Parts) error {
	if info, err := os.Stat(file); file == "-" || err == nil && !info.Mode().IsRegular() {
		return cli.UsageError("a restore reads the backup twice, to check it before it changes anything: name a regular file")
	}
	c, err := readAsService(configFile)
	needsShared := errors.Is(err, config.ErrNoSharedCopy)
	if err != nil && !needsShared {
		return err
	}
	f, err := openArchive(cmd.Context(), file, &c)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	bar := newProgressBar(cmd.ErrOrStderr())
	defer bar.clear()
	archive := countedFile{f, &byteProgress{bar: bar, verb: "read, first to check and then to restore"}}
	if needsShared { // It may name the database and the storage.
		sealed, err := backup.SharedConfig(cmd.Context(), archive, new(c.Node.Stores()))
		if err != nil {
			return explainBackup(file, err)
		} else if sealed == nil {
			return cli.UsageError("%s has no shared configuration of node %s: use a later backup, or join the machine anew", file, c.Node.ID)
		}
		if c, err = (config.Source{File: configFile, Shared: sealed}).Read(); err != nil {
			return err
		}
	}
	restored, err := backup.Restore(cmd.Context(), archive, new(c.Node.Stores()), parts)
	if bar.clear(); err != nil {
		return explainBackup(file, err)
	}
	for _, done := range restored.Done {
		cmd.Println(printable(done))
	}
	listOmissions(cmd.OutOrStdout(), restored.Manifest)
	return nil
}

type archiveFile interface {
	io.ReaderAt
	io.Closer
}

// openArchive decrypts a file that is a scheduled backup as its storage has it.
func openArchive(ctx context.Context, file string, c *config.Loaded) (archiveFile, error) {
	f, err := os.Open(file) // #nosec G304 -- named by the user
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	if !backup.IsEncrypted(f) {
		return f, nil
	}
	_ = f.Close()
	decrypted, err := backup.Decrypt(ctx, file, c.Node.Backup.Storage.Key, c.BackupSecrets()...)
	if err != nil {
		return nil, explainBackup(file, err)
	}
	return decrypted, nil
}

// countedFile passes what is read of a file to a writer.
type countedFile struct {
	file io.ReaderAt
	to   io.Writer
}

func (f countedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.file.ReadAt(p, offset)
	_, _ = f.to.Write(p[:n]) // It only shows progress.
	return n, err
}

// explainBackup adds the way out to an error of an archive.
func explainBackup(file string, err error) error {
	switch {
	case errors.Is(err, backup.ErrEncrypted):
		return fmt.Errorf("%s: %w\n'meridian restore' and 'meridian backups --out FILE' take it from --config", file, err)
	case errors.Is(err, backup.ErrNoBackup):
		return fmt.Errorf("%s: %w: name a file that 'meridian backup' has written, "+
			"after you have decrypted or unpacked it", file, err)
	case errors.Is(err, backup.ErrCutShort), errors.Is(err, backup.ErrDamaged):
		return fmt.Errorf("%s: %w\ncopy the file again, or use an earlier backup", file, err)
	case errors.Is(err, backup.ErrNewer):
		return fmt.Errorf("%s: %w\nuse the program of that release, or a backup from before the upgrade", file, err)
	}
	return err
}
