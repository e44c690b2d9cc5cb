package admin

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/node/backup"
)

func newCallsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "calls", Short: "Work with the calls database", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newCallsCopyCommand())
	return cmd
}

func newCallsCopyCommand() *cobra.Command {
	var config, from, to string
	var onlyAudit bool
	cmd := &cobra.Command{
		Use:   "copy",
		Short: "Copy the calls database from SQLite to PostgreSQL, or back",
		Long: `Copies all rows into a database that has none, reads them back, and compares each with the source. If anything fails, the target stays as
it was. The source is never changed. Stop all nodes first, and the SQLite database's leader last: copy there.

With --config, the source is that node's SQLite file, and the target its calls.database. Other users of the machine can see a password in a
flag, so put the URL into MERIDIAN_CALLS_DATABASE, or the password into PGPASSWORD.`,
		Example: `  meridian calls copy --config /etc/meridian/meridian.yaml
  PGPASSWORD=… meridian calls copy --from calls.db --to postgres://meridian@db.example.org/meridian`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 { // They are not repeated, since one may have a password.
				return cli.UsageError("%s takes no arguments: name the databases with --from and --to", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, postgres := "", os.Getenv("MERIDIAN_CALLS_DATABASE")
			if config != "" {
				c, err := readAsService(config)
				if err != nil {
					return err
				}
				file, postgres = new(c.Node.Stores()).Database().File, c.Node.Calls.Database
			}
			source, err := parseDatabase("--from", cmp.Or(from, file), "name an SQLite file or a URL of PostgreSQL, or give --config")
			if err != nil {
				return err
			}
			target, err := parseDatabase("--to", cmp.Or(to, postgres), "name a URL of PostgreSQL there, in MERIDIAN_CALLS_DATABASE, or in calls.database of --config")
			if err != nil {
				return err
			}
			if onlyAudit {
				return copyAudit(cmd, source, target)
			}
			return copyCalls(cmd, source, target)
		},
	}
	cmd.Flags().StringVarP(&config, "config", "c", "", "configuration file of the node that has led the SQLite database")
	cmd.Flags().StringVar(&from, "from", "", "SQLite file or URL of PostgreSQL (default: the SQLite file of --config)")
	cmd.Flags().StringVar(&to, "to", "", "URL of PostgreSQL or SQLite file (default: MERIDIAN_CALLS_DATABASE, else calls.database of --config)")
	cmd.Flags().BoolVar(&onlyAudit, "audit", false,
		"only add the audit lines that a restored PostgreSQL lacks of the former one; the nodes may run")
	return cmd
}

func copyAudit(cmd *cobra.Command, source, target sqldb.Config) error {
	if source.Postgres == "" || target.Postgres == "" {
		return cli.UsageError("--audit copies from one PostgreSQL to another: with SQLite, the nodes keep the lines")
	}
	var logs [2]sqldb.AuditLog
	for i, c := range []sqldb.Config{source, target} {
		engine, err := sqldb.Open(cmd.Context(), c)
		if err != nil {
			return fmt.Errorf("%s: %w", nameDatabase(c), err)
		}
		defer func() { _ = engine.Close() }() // Each write was committed.
		logs[i].Engine = engine
	}
	lines, err := logs[0].CopyTo(cmd.Context(), logs[1])
	if err != nil {
		return fmt.Errorf("not all lines were copied, so run this again: %w", err)
	}
	cmd.Printf("%s has the %d audit lines of %s\n", nameDatabase(target), lines, nameDatabase(source))
	return nil
}

// parseDatabase takes all that may have a password for a URL, because errors quote the name of a file.
func parseDatabase(flag, text, advice string) (sqldb.Config, error) {
	if text == "" {
		return sqldb.Config{}, cli.UsageError("%s is missing: %s", flag, advice)
	}
	if isFile(text) || !strings.ContainsAny(text[len(filepath.VolumeName(text)):], ":@=") {
		return sqldb.Config{File: text}, nil
	}
	if sqldb.CheckPostgres(text) != nil {
		return sqldb.Config{}, cli.UsageError(
			"%s is neither a file nor a URL such as postgres://user@host:5432/database", flag)
	}
	return sqldb.Config{Postgres: text}, nil
}

// nameDatabase leaves out the user and the query, which may have a password.
func nameDatabase(c sqldb.Config) string {
	if u, err := url.Parse(c.Postgres); err == nil && c.Postgres != "" {
		return "postgres://" + u.Host + u.Path
	}
	return c.File
}

// holderOf returns the node whose data folder an SQLite file would be in.
func holderOf(c sqldb.Config) *backup.Node {
	return &backup.Node{DataDir: filepath.Join(filepath.Dir(c.File), "..")}
}

func copyCalls(cmd *cobra.Command, source, target sqldb.Config) error {
	for _, c := range []sqldb.Config{source, target} {
		if c.File != "" && holderOf(c).Running() {
			return fmt.Errorf("a node is running with %s, and what it writes from now on would be lost: stop it, and copy then", c.File)
		}
	}
	if source.File != "" {
		if err := db.CheckLast(source.File); err != nil {
			return err
		}
	}
	if source.Postgres == target.Postgres && source.File == target.File {
		return cli.UsageError("--from and --to are the same database")
	}
	holder := holderOf(target)
	ofNode := target.File != "" && filepath.Clean(target.File) == holder.Database().File
	if err := disk.CheckLinks(target.File, holder.DataDir); ofNode && err != nil {
		return err
	}
	bar := newProgressBar(cmd.ErrOrStderr())
	verbs := []string{"copied", "compared"}
	summary, err := sqldb.Load(cmd.Context(), target, func(w io.Writer) error {
		progress := &byteProgress{bar: bar, verb: verbs[0]}
		verbs = verbs[1:]
		if _, err := sqldb.Dump(cmd.Context(), source, false, io.MultiWriter(w, progress)); err != nil {
			return fmt.Errorf("read %s: %w", nameDatabase(source), err)
		}
		return nil
	})
	switch bar.clear(); {
	case errors.Is(err, sqldb.ErrNotEmpty):
		return fmt.Errorf("%s: %w\nnothing was copied: create an empty database, and start no node with it before the copy", nameDatabase(target), err)
	case errors.Is(err, sqldb.ErrDiffers):
		return fmt.Errorf("%w\nnothing was copied: if %s is still being written, stop the nodes that use it, and copy again", err, nameDatabase(source))
	case err != nil:
		return fmt.Errorf("nothing was copied to %s: %w", nameDatabase(target), err)
	}
	if ofNode {
		if err := sqldb.Impose(cmd.Context(), target.File); err != nil {
			return err
		}
		if err := disk.GiveToOwner(filepath.Dir(target.File), holder.DataDir); err != nil {
			return fmt.Errorf("%s is whole, but the node cannot read it: %w", target.File, err)
		}
	}
	for _, table := range slices.Sorted(maps.Keys(summary.Rows)) {
		cmd.Printf("%-14s %9d\n", table, summary.Rows[table])
	}
	cmd.Printf("%s has the %d rows of %s, read back and compared\n", nameDatabase(target), summary.Total(), nameDatabase(source))
	if target.Postgres != "" {
		cmd.Println("set calls.database on all nodes, remove calls.database_node, and restart them")
	}
	return nil
}
