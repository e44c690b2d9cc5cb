package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// backupTime is how long a node may take for a backup.
const backupTime = 48 * time.Hour

type backupFlags struct {
	nodeapi.Flags
	withoutRecordings, fromDisk bool
}

func newBackupCommand() *cobra.Command {
	var flags backupFlags
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up a running mesh into one file",
		Long: `Asks one node for the calls database, the open rooms, the recordings and the data of all nodes, while calls go on. FILE is a tar archive
that is written atomically, and only its owner can read it. With - it goes to standard output.

With --config, on a node's machine, the backup also has that node's configuration and private keys. No node sends those over the network.
With --url it needs MERIDIAN_ADMIN_TOKEN, MERIDIAN_API_KEY and MERIDIAN_API_SECRET.

The command lists what the backup has and what it leaves out. The exit code is 4 if the file was written, but a node, the database or a
storage could not be read. 'meridian restore --check FILE' checks a backup later.`,
		Example: `  meridian backup mesh.tar --config /etc/meridian/meridian.yaml
  meridian backup - --url https://fra1.example.org | age -r age1… >mesh.tar.age`,
		RunE: func(cmd *cobra.Command, args []string) error {
			write, err := flags.source(cmd.Context())
			if err != nil {
				return err
			}
			bar := newProgressBar(cmd.ErrOrStderr())
			var m *backup.Manifest
			counted := func(w io.Writer) (err error) {
				defer bar.clear()
				m, err = write(io.MultiWriter(w, &byteProgress{bar: bar, verb: "written"}))
				return err
			}
			listing := cmd.OutOrStdout()
			if args[0] != "-" {
				err = writeWhole(args[0], counted)
			} else if listing = cmd.ErrOrStderr(); newProgressBar(cmd.OutOrStdout()).terminal {
				return cli.UsageError("standard output is a terminal or a device: name a file, or send the backup into a pipe")
			} else {
				err = counted(cmd.OutOrStdout())
			}
			if err != nil {
				return err
			}
			return listBackup(listing, m)
		},
	}
	flags.Add(cmd, "URL of any node")
	flags.AddAdminToken(cmd)
	cmd.Args = takesBackup
	cmd.Flags().BoolVar(&flags.withoutRecordings, "without-recordings", false, "leave out the files of recordings, but keep their list")
	cmd.Flags().BoolVar(&flags.fromDisk, "from-disk", false, "read only the node of --config, without asking it: for one that is stopped, or runs an earlier release")
	return cmd
}

func takesBackup(cmd *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" || strings.Contains(args[0], "://") {
		return cli.UsageError("%s takes the file of the backup as its only argument\nsee '%[1]s --help'", cmd.CommandPath())
	}
	return nil
}

// source returns the function that writes the backup.
func (f *backupFlags) source(ctx context.Context) (func(io.Writer) (*backup.Manifest, error), error) {
	var local *backup.Machine
	key, secret := os.Getenv("MERIDIAN_API_KEY"), os.Getenv("MERIDIAN_API_SECRET")
	if f.Config != "" {
		c, err := readAsService(f.Config)
		if err != nil {
			return nil, err
		}
		local = &backup.Machine{Node: c.Node.Stores(), Config: filesToKeep(&c.File, f.Config)}
		key, secret = c.Node.Keys.SignerFor(mesh.DefaultProject, "")
	}
	switch {
	case f.fromDisk && local == nil:
		return nil, cli.UsageError("--from-disk needs --config")
	case f.fromDisk:
		return func(w io.Writer) (*backup.Manifest, error) {
			return backup.FromDisk(ctx, w, local, f.withoutRecordings)
		}, nil
	case key == "" || secret == "":
		return nil, cli.UsageError("a backup needs an API key of the mesh: set MERIDIAN_API_KEY and MERIDIAN_API_SECRET, or use --config on a node's machine")
	}
	client, err := f.AdminClient()
	if err != nil {
		return nil, err
	}
	grant := token.Grant{RoomCreate: true, RoomList: true, RoomRecord: true}
	access, err := token.Mint(key, secret, token.Claims{Grant: grant}, 10*time.Minute, time.Now().Add(-5*time.Minute))
	client.API.Header = http.Header{"Meridian-Access-Token": {access}}
	return func(w io.Writer) (*backup.Manifest, error) {
		return downloadBackup(ctx, client, w, local, f.withoutRecordings)
	}, err
}

// environmentFile returns the file from which the systemd unit sets further keys of a configuration.
func environmentFile(file string) string { return filepath.Join(filepath.Dir(file), "environment") }

var assignment = regexp.MustCompile(`(?m)^[ \t]*(MERIDIAN_\w+)=`)

// readAsService reads a configuration. It refuses one whose environmentFile has variables that this process lacks, because they may name another
// database or storage.
func readAsService(file string) (config.Loaded, error) {
	env := environmentFile(file)
	text, err := os.ReadFile(env) // #nosec G304 -- beside the file that the user has named
	if err != nil && isFile(env) {
		return config.Loaded{}, cli.UsageError("%w: it may set further keys, so run this as root", err)
	}
	for _, match := range assignment.FindAllSubmatch(text, -1) {
		if !slices.ContainsFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, string(match[1])+"=") }) {
			return config.Loaded{}, cli.UsageError("%s sets %s for the node, but this command does not have it: first run 'set -a; . %[1]s'", env, match[1])
		}
	}
	return config.Source{File: file}.Read()
}

// isFile also reports true for a path that may not be looked at, so that reading it gives the error.
func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() || errors.Is(err, os.ErrPermission)
}

func downloadBackup(ctx context.Context, c *nodeapi.Client, w io.Writer, local *backup.Machine, withoutRecordings bool) (m *backup.Manifest, err error) {
	if refused := c.Do(ctx, http.MethodGet, fmt.Sprintf("/v1/backup?recordings=%t", !withoutRecordings), backupTime, func(res *http.Response) {
		m, err = backup.AddMachine(w, res.Body, local)
		if cause := res.Trailer.Get("Meridian-Error"); cause != "" {
			err = errors.New(cause)
		}
	}); refused != nil {
		return nil, fmt.Errorf("%w\nfor a node that is stopped, or runs an earlier release, use --from-disk on its machine", refused)
	}
	if err != nil {
		return nil, fmt.Errorf("no backup was made: %w", err)
	}
	return m, nil
}

// writeWhole writes a new file that only its owner can read. It appears when it is whole and on the disk.
func writeWhole(name string, write func(io.Writer) error) error {
	if _, err := os.Lstat(name); err == nil {
		return cli.UsageError("%s exists, and a backup replaces no file: choose another name", name)
	}
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-*"+disk.DraftExt)
	if err != nil {
		return cli.UsageError("cannot write %s: %w", name, errors.Unwrap(err))
	}
	defer func() { _ = os.Remove(f.Name()) }()
	if err = write(backup.Sparing(f, filepath.Dir(name))); err == nil {
		err = f.Sync()
	} else if errors.Is(err, disk.ErrLow) {
		err = fmt.Errorf("%w, write to another disk or into a pipe, or add --without-recordings", err)
	}
	if closed := f.Close(); err != nil || closed != nil {
		return cmp.Or(err, closed)
	}
	return os.Rename(f.Name(), name)
}

// filesToKeep returns a configuration file, and then the small files outside the data folder that it names.
func filesToKeep(f *config.File, name string) []string {
	absolute := func(path string) string {
		abs, _ := filepath.Abs(path) // It fails only without a current folder, where no relative path can be read.
		return abs
	}
	files, paths := []string{absolute(name)}, f.Paths()
	if env := environmentFile(files[0]); isFile(env) {
		files = append(files, env)
	}
	for _, key := range slices.Sorted(maps.Keys(paths)) {
		file := absolute(*paths[key])
		inData := strings.HasPrefix(file, absolute(f.DataDir)+string(filepath.Separator)) && backup.Knows(file[len(absolute(f.DataDir))+1:])
		if key != "geo.database" && key != "audit.file" && key != "node.rollout_file" && !inData && isFile(file) && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}
