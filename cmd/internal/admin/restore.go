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
	"github.com/meridian-sfu/meridian/cmd/internal/setup"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/backup"
)

func newRestoreCommand() *cobra.Command {
	var config string
	var only []string
	var check, allNodes bool
	var machine setup.Replacement
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a mesh or a node from a backup, or verify that",
		Long: `If all machines of a mesh from 'meridian init' are lost, point its DNS record at a new one, run this there,
and paste the root key. The machine becomes the first node, with the data of all former ones. Others then join it.

With --config it restores that node, before you start it. A node that the backup does not have gets the data of all.

It also fills the database in calls.database, and the directory or bucket in recording.storage. If those have survived,
or another node has restored them, add '--only data'. Operators cannot sign in until 'meridian operators confirm'.

The whole backup and all targets are checked before anything is changed, and nothing is overwritten. If the command is interrupted, run it
again. A backup of SQLite can be restored into PostgreSQL, and the reverse. As root, it gives the files to the owner of the data directory.
FILE may be a directory of scheduled backups, of which the latest complete one is taken.

With --check it only reads and lists the backup, which may then be - for standard input. The exit code is then 4 for an incomplete one.`,
		Example: `  sudo meridian restore backups --systemd
  meridian restore --check mesh.tar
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
			if parts.AllNodes = allNodes || config == ""; parts.AllNodes && !parts.Data {
				return cli.UsageError("--only without data needs --config, and excludes --all-nodes")
			}
			file, err := chooseBackup(cmd, args[0])
			if err != nil {
				return err
			}
			if config == "" {
				return restoreMachine(cmd, file, &machine, parts)
			}
			return restoreNode(cmd, file, config, parts)
		},
	}
	cmd.Flags().StringVarP(&config, "config", "c", "", "configuration file of the node")
	cmd.Flags().StringSliceVar(&only, "only", nil,
		"restore only these: data (the data directory, with SQLite if this node keeps it), database, storage, "+
			"pinned (the pinned rooms and recordings that a restore of all nodes has left to this region)")
	cmd.Flags().BoolVar(&allNodes, "all-nodes", false, "give this node the database and the recordings of all nodes")
	cmd.Flags().BoolVar(&check, "check", false, "check and list the backup, and change nothing")
	cmd.MarkFlagsMutuallyExclusive("check", "config")
	cmd.MarkFlagsMutuallyExclusive("check", "only")
	cmd.MarkFlagsMutuallyExclusive("check", "all-nodes")
	machine.AddFlags(cmd, "check", "config")
	return cmd
}

func parseParts(only []string) (backup.Parts, error) {
	all := len(only) == 0
	parts := backup.Parts{Data: all, Database: all, Storage: all}
	for _, name := range only {
		part := map[string]*bool{
			"data": &parts.Data, "database": &parts.Database, "storage": &parts.Storage, "pinned": &parts.Pinned,
		}[name]
		if part == nil {
			return parts, cli.UsageError("--only: %q is none of data, database, storage, pinned", name)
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

// chooseBackup returns the file that the argument names, or the latest backup in a directory.
func chooseBackup(cmd *cobra.Command, name string) (string, error) {
	info, err := os.Stat(name)
	switch {
	case name == "-" || err == nil && !info.Mode().IsRegular() && !info.IsDir():
		return "", cli.UsageError("a restore reads the backup twice, to check it before it changes anything: " +
			"name a regular file")
	case err != nil:
		return "", cli.UsageError("%w", err)
	case !info.IsDir():
		return name, nil
	}
	file, later, err := backup.Latest(cmd.Context(), name)
	if err != nil {
		return "", cli.UsageError("%s: %w", name, err)
	}
	if cmd.Println("Using " + file); len(later) > 0 {
		cmd.Printf("%s is later, but incomplete. To restore that, name its file.\n", later[0])
	}
	return file, nil
}

// restoreMachine makes a new machine the first node of the mesh in a backup.
func restoreMachine(cmd *cobra.Command, file string, machine *setup.Replacement, parts backup.Parts) error {
	if err := machine.Prepare(cmd); err != nil {
		return err
	}
	f, err := openArchive(cmd.Context(), file, "", machine.Secrets)
	for i := 0; i < len(machine.Secrets) && errors.Is(err, backup.ErrEncrypted); i++ { // One may be backup.storage.key.
		if opened, other := openArchive(cmd.Context(), file, machine.Secrets[i], nil); other == nil {
			f, err = opened, nil
		}
	}
	if errors.Is(err, backup.ErrEncrypted) {
		return setup.ErrWrongSecret
	} else if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	archive := newCountedFile(cmd, f)
	sealed, m, err := backup.SharedConfig(cmd.Context(), archive, &backup.Node{Release: cli.Version})
	if archive.bar.clear(); err != nil {
		return explainBackup(file, err)
	}
	return machine.Install(cmd, m, sealed, func(cfg *node.Config) error {
		return archive.restore(cmd, file, cfg, parts)
	})
}

func restoreNode(cmd *cobra.Command, file, configFile string, parts backup.Parts) error {
	c, err := readAsService(configFile)
	needsShared := errors.Is(err, config.ErrNoSharedCopy)
	if err != nil && !needsShared {
		return err
	}
	f, err := openArchive(cmd.Context(), file, c.Node.Backup.Storage.Key, c.BackupSecrets())
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	archive := newCountedFile(cmd, f)
	defer archive.bar.clear()
	if needsShared { // It may name the database and the storage.
		sealed, _, err := backup.SharedConfig(cmd.Context(), archive, new(c.Node.Stores()))
		if err != nil {
			return explainBackup(file, err)
		} else if sealed == nil {
			return cli.UsageError("%s has no shared configuration: name a backup of this mesh, "+
				"or take mesh.shared_key_file out of %s", file, configFile)
		}
		if c, err = (config.Source{File: configFile, Shared: sealed}).Read(); err != nil {
			return err
		}
	}
	return archive.restore(cmd, file, &c.Node, parts)
}

type archiveFile interface {
	io.ReaderAt
	io.Closer
}

// openArchive decrypts a file that is a scheduled backup as its storage has it.
func openArchive(ctx context.Context, file, key string, secrets []string) (archiveFile, error) {
	f, err := os.Open(file) // #nosec G304 -- named by the user
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	if !backup.IsEncrypted(f) {
		return f, nil
	}
	_ = f.Close()
	decrypted, err := backup.Decrypt(ctx, file, key, secrets...)
	if err != nil {
		return nil, explainBackup(file, err)
	}
	return decrypted, nil
}

// countedFile shows how much of a backup has been read.
type countedFile struct {
	file io.ReaderAt
	*byteProgress
}

func newCountedFile(cmd *cobra.Command, f io.ReaderAt) countedFile {
	bar := newProgressBar(cmd.ErrOrStderr())
	return countedFile{f, &byteProgress{bar: bar, verb: "read, first to check and then to restore"}}
}

func (f countedFile) restore(cmd *cobra.Command, name string, cfg *node.Config, parts backup.Parts) error {
	restored, err := backup.Restore(cmd.Context(), f, new(cfg.Stores()), parts)
	if f.bar.clear(); err != nil {
		return explainBackup(name, err)
	}
	listOmissions(cmd.OutOrStdout(), restored.Manifest)
	for _, done := range restored.Done {
		cmd.Println(printable(done))
	}
	return nil
}

func (f countedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.file.ReadAt(p, offset)
	_, _ = f.Write(p[:n]) // It only shows progress.
	return n, err
}

// explainBackup adds the way out to an error of an archive.
func explainBackup(file string, err error) error {
	switch {
	case errors.Is(err, backup.ErrEncrypted):
		return fmt.Errorf("%s: %w\n'meridian restore' and 'meridian backups --out FILE' take it from --config. "+
			"To check a backup with the root key, run 'meridian restore FILE --dry-run'", file, err)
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
