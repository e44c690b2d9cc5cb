package trunk

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"github.com/meridian-sfu/meridian/bench/internal/child"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// process is a running node process.
type process = child.Process[message]

// start holds options for starting a process.
type start struct {
	command  []string
	nice     int
	cpu      int      // processor it is bound to; negative: any
	wakePipe *os.File // passed as descriptor wakeDescriptor; may be nil
}

// startProcess starts a node process and sends it its job. Its goroutines run on one thread at a time, as on a machine with many
// nodes, so its processor time contains no spinning of idle threads.
func startProcess(ctx context.Context, how start, j *job) (*process, error) {
	cmd := exec.CommandContext(ctx, how.command[0], how.command[1:]...) // #nosec G204 -- the program itself
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	if j.Role != roleEmulator {
		cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
	}
	if how.wakePipe != nil {
		cmd.ExtraFiles = []*os.File{how.wakePipe}
	}
	return startCommand(cmd, how.nice, how.cpu, j)
}

// startCommand starts a node process by a command with SysProcAttr set, and sends it its job.
func startCommand(cmd *exec.Cmd, nice, cpu int, j *job) (*process, error) {
	osprocess.OwnSession(cmd.SysProcAttr) // Ctrl-C reaches only this process, which then stops the node
	launch := func() error {
		if err := startOn(cmd, cpu); err != nil || nice == 0 {
			return err
		}
		if err := setNice(cmd.Process.Pid, nice); err != nil {
			return fmt.Errorf("priority %d: %w", nice, err)
		}
		return nil
	}
	return child.Start[message]("trunk: the "+j.Role, cmd, launch, j)
}

// setNice sets the priority of a process that leads its session. It sets the priority of all current threads, which later threads
// inherit, and of the session where Linux schedules sessions against each other (sched(7), autogroup).
func setNice(pid, nice int) error {
	if err := osprocess.SetPriority(pid, nice); err != nil {
		return err
	}
	group := fmt.Sprintf("/proc/%d/autogroup", pid)
	if _, err := os.Stat(group); err != nil {
		return nil //nolint:nilerr // this kernel has no autogroups
	}
	return os.WriteFile(group, []byte(strconv.Itoa(nice)), 0)
}
