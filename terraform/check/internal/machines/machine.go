//go:build linux

package machines

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/netns"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Machine is an instance that was booted.
type Machine struct {
	Instance

	cloud          *Cloud
	dir, root      string
	privateIP, mac string
	session        *session
	network        *netns.Namespace
	cgroup         string        // of the last start
	nspawn         *os.Process   // of the last start
	off            chan struct{} // closed when nspawn has ended
	cleanups       []func()
}

// Boot starts an instance with a new root disk, and returns without waiting for it. The machine is terminated with the test. If that
// has failed, the ends of its logs are printed.
func (c *Cloud) Boot(i Instance) *Machine {
	c.t.Helper()
	c.serials++
	m := &Machine{Instance: i, cloud: c, dir: filepath.Join(c.dir, i.ID), session: c.newSession(i)}
	c.t.Cleanup(m.Terminate)
	m.connect(c.serials)
	m.makeRoot()
	m.Start()
	return m
}

// Start turns the machine on.
func (m *Machine) Start() {
	t := m.cloud.t
	var err error
	m.cgroup, err = os.MkdirTemp(cgroups, m.ID+"-")
	require.NoError(t, err)
	cgroup, err := os.Open(m.cgroup)
	require.NoError(t, err)
	defer func() { _ = cgroup.Close() }()
	console, err := os.Create(m.dir + "/console")
	require.NoError(t, err)
	defer func() { _ = console.Close() }()

	cmd := exec.Command("systemd-nspawn", append([]string{ //nolint:noctx // ShutDown or Terminate ends it
		"--boot", "--directory=" + m.root, "--machine=" + m.ID, "--network-namespace-path=" + m.network.Path(),
		"--private-network", "--register=no", "--keep-unit", "--settings=no", "--link-journal=no", "--resolv-conf=off", "--timezone=off", "--console=read-only",
		"--kill-signal=SIGRTMIN+4", "--drop-capability=CAP_SYS_NICE", "--bind-ro=" + m.dir + "/hypervisor:/sys/hypervisor",
	}, m.diskOptions()...)...)
	cmd.Stdout, cmd.Stderr = console, console
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, UseCgroupFD: true, CgroupFD: int(cgroup.Fd())}
	require.NoError(t, cmd.Start())
	off := make(chan struct{})
	m.nspawn, m.off = cmd.Process, off
	go func() {
		_ = cmd.Wait()
		close(off)
	}()
}

// Await waits until cloud-init has finished, and fails the test if it reports an error.
func (m *Machine) Await() {
	t := m.cloud.t
	t.Helper()
	for deadline := time.Now().Add(2 * testneed.Patience); ; time.Sleep(500 * time.Millisecond) {
		if _, err := os.Stat("/proc/" + m.leader() + "/root/run/cloud-init/result.json"); err == nil {
			break
		}
		require.True(t, m.running(), "%s has stopped", m.Name)
		require.True(t, time.Now().Before(deadline), "cloud-init of %s does not finish", m.Name)
	}
	require.JSONEq(t, `{"v1": {"datasource": "DataSourceEc2Local", "errors": []}}`, m.Run("cat /run/cloud-init/result.json"), m.Name)
}

// Run runs a command of the shell as root, and returns its output. It fails the test if the command fails.
func (m *Machine) Run(command string) string {
	m.cloud.t.Helper()
	out, err := m.Try(command)
	require.NoError(m.cloud.t, err, "%s: %s\n%s", m.Name, command, out)
	return out
}

// Upload writes a file on the machine's root disk.
func (m *Machine) Upload(path string, content []byte) {
	require.NoError(m.cloud.t, os.WriteFile(filepath.Join(m.root, path), content, 0o644))
}

// Try is Run for a command that may fail.
func (m *Machine) Try(command string) (string, error) {
	leader := m.leader()
	if leader == "" {
		return "", fmt.Errorf("%s is not running", m.Name)
	}
	ctx, cancel := context.WithTimeout(m.cloud.t.Context(), testneed.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--target", leader, "--all", "/bin/sh", "-c", command)
	cmd.Env, cmd.WaitDelay = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin"}, time.Second
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// leader returns the process ID of the machine's systemd, or "".
func (m *Machine) leader() string {
	processes, _ := os.ReadFile(m.cgroup + "/payload/init.scope/cgroup.procs")
	for _, pid := range strings.Fields(string(processes)) {
		status, _ := os.ReadFile("/proc/" + pid + "/status")
		if strings.Contains(string(status), "\nNSpid:\t"+pid+"\t1\n") {
			return pid
		}
	}
	return ""
}

// ShutDown presses the power button, and waits until the machine is off.
func (m *Machine) ShutDown() {
	m.cloud.t.Helper()
	require.NoError(m.cloud.t, m.nspawn.Signal(syscall.SIGTERM))
	select {
	case <-m.off:
	case <-time.After(testneed.Patience):
		m.cloud.t.Fatalf("%s does not shut down", m.Name)
	}
}

func (m *Machine) running() bool {
	select {
	case <-m.off:
		return false
	default:
		return m.off != nil
	}
}

// Journal returns the journal of all starts, whether the machine is on or off. It takes options of journalctl.
func (m *Machine) Journal(options ...string) string {
	out, _ := exec.Command("journalctl", append([]string{"--directory", m.root + "/var/log/journal", "--all"}, options...)...).CombinedOutput() //nolint:noctx // also after the test
	return string(out)
}

// Logs returns the journal, the console and the logs of cloud-init, by name.
func (m *Machine) Logs() map[string]string {
	logs := map[string]string{"journal": m.Journal("--output=export")}
	for _, name := range []string{m.dir + "/console", m.root + "/var/log/cloud-init.log", m.root + "/var/log/cloud-init-output.log"} {
		text, _ := os.ReadFile(name)
		logs[filepath.Base(name)] = string(text)
	}
	return logs
}

// RoleSecrets returns the secret parts of the credentials that the metadata service gives the machine.
func (m *Machine) RoleSecrets() []string { return []string{m.session.secretKey, m.session.token} }

// Terminate cuts the power, and removes the machine with its root disk. Its volumes stay.
func (m *Machine) Terminate() {
	if m.running() {
		require.NoError(m.cloud.t, os.WriteFile(m.cgroup+"/cgroup.kill", []byte("1"), 0))
		<-m.off
	}
	if m.cloud.t.Failed() && m.off != nil && m.cleanups != nil {
		logs := m.Logs()
		m.cloud.t.Logf("%s\n-- console:\n%s\n-- cloud-init:\n%s\n-- meridian:\n%s",
			m.Name, tail(logs["console"], 5), tail(logs["cloud-init-output.log"], 15), tail(m.Journal("--output=cat", "--unit=meridian*"), 30))
	}
	cleanups := m.cleanups
	m.cleanups = nil
	for _, f := range slices.Backward(cleanups) {
		f()
	}
}

func (m *Machine) atEnd(f func()) { m.cleanups = append(m.cleanups, f) }

func tail(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
