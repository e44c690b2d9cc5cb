package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/deploy/systemd"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node"
)

const (
	serviceName  = "meridian" // also its user
	unitFile     = "/etc/systemd/system/meridian.service"
	readyTimeout = 2 * time.Minute // includes a second order of the certificate
)

func hasUnit() bool { return exists(unitFile) || exists("/usr/lib/systemd/system/meridian.service") }

func (m *machine) isService() bool { return m.DataDir == config.SystemDataDir && hasUnit() }

// installUnit does what the package does.
func installUnit(ctx context.Context, d *draft) error {
	if hasUnit() {
		return nil
	}
	program, err := os.ReadFile(cli.Executable())
	if err != nil {
		return err
	}
	d.write("/usr/local/bin/meridian", program, 0o755)
	d.write("/etc/sysusers.d/meridian.conf", systemd.Sysusers, 0o644)
	d.write("/etc/sysctl.d/90-meridian.conf", systemd.Sysctl, 0o644)
	if d.write(unitFile, systemd.Unit, 0o644); d.err != nil {
		return d.err
	}
	_ = run(ctx, "/usr/lib/systemd/systemd-sysctl", "90-meridian.conf") // A container may not set these.
	return run(ctx, "systemd-sysusers", "meridian.conf")
}

func run(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, out)
	}
	return nil
}

// giveToService lets the service own its data, and read its configuration.
func (m *machine) giveToService(d *draft) error {
	u, err := user.Lookup(serviceName)
	if err != nil {
		return fmt.Errorf("%w: the unit needs it: install deploy/systemd/meridian.sysusers.conf", err)
	}
	uid, _ := strconv.Atoi(u.Uid) // numbers on Linux
	gid, _ := strconv.Atoi(u.Gid)
	errs := []error{os.Chown(m.DataDir, uid, gid), disk.GiveToOwner(m.DataDir, m.DataDir)}
	for _, name := range d.made {
		if filepath.Dir(name) == m.Dir {
			errs = append(errs, os.Chown(name, 0, gid), os.Chmod(name, 0o640))
		}
	}
	return errors.Join(errs...)
}

// start starts the node and waits until it is ready, or says how to start it.
func (m *machine) start(cmd *cobra.Command, cfg *node.Config) error {
	cmd.Printf("Wrote %s\n", m.configFile())
	if !m.systemd {
		how := "meridian serve " + shellWord(m.configFile())
		if m.isService() {
			how = "sudo systemctl enable --now " + serviceName
		}
		cmd.Printf("Start the node with: %s\n", how)
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), readyTimeout)
	defer cancel()
	if err := run(ctx, "systemctl", "enable", "--now", "--no-block", serviceName); err != nil {
		return err
	}
	client := nodeapi.NewLocalClient(cfg, "")
	var said []string
	for wait.For(ctx, time.Second) {
		reasons := notReady(ctx, client)
		if len(reasons) == 0 {
			cmd.Printf("%s is ready at %s\n", m.Name, cfg.ClientURL())
			return nil
		}
		for _, reason := range reasons {
			if !slices.Contains(said, reason) && ctx.Err() == nil {
				said = append(said, reason)
				cmd.PrintErrln("waiting: " + reason)
			}
		}
	}
	return &cli.ExitError{Code: cli.ExitUnreachable, Err: errors.New("the node is installed, but not ready for the reason above, and keeps trying\n" +
		"its certificate needs TCP port 80 here, and port 53 at the machines in the domain's A records. " +
		"After a correction, run 'systemctl restart meridian'; 'journalctl -u meridian' has the log")}
}

func notReady(ctx context.Context, client *nodeapi.Client) []string {
	err := client.API.Get(ctx, "/readyz", nil)
	var answer struct {
		Reasons []string `json:"reasons"`
	}
	if refused, ok := errors.AsType[*apiclient.StatusError](err); ok {
		_ = json.Unmarshal(refused.Body, &answer)
	}
	if err != nil && len(answer.Reasons) == 0 {
		return []string{"the node does not answer yet"}
	}
	return answer.Reasons
}

// shellWord quotes a path if a shell would not take it as it is.
func shellWord(s string) string {
	if !strings.ContainsAny(s, " \t\n\"'`$&;|<>()*?[]{}#!\\") {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
