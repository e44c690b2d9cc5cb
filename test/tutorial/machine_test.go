package tutorial

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
	"github.com/meridian-sfu/meridian/test/support/testpage"
)

// machine is a computer at which the reader types. It has the meridian program of this source in its PATH.
type machine struct {
	t       *testing.T
	home    string          // the working folder
	host    *testhosts.Host // nil for the machine of the test itself
	env     []string
	prelude string // shell commands that run before those of each step
}

// newMachine returns a machine with an empty working folder. host may be nil.
func newMachine(t *testing.T, host *testhosts.Host) *machine {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("needs a Unix shell: run the tests in WSL")
	}
	testneed.Programs(t, "bash")
	bin := t.TempDir()
	require.NoError(t, os.Symlink(testneed.Meridian(t), filepath.Join(bin, "meridian")))
	m := &machine{t: t, home: t.TempDir(), host: host}
	m.env = []string{"HOME=" + m.home, "TMPDIR=" + t.TempDir(), "PATH=" + bin + ":" + standIns(t) + ":" + os.Getenv("PATH")}
	return m
}

// standIns returns the folder of the scripts that replace scp and systemctl. It reads them, so that Go's test cache notices a change.
func standIns(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("testdata", "bin"))
	require.NoError(t, err)
	scripts, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, script := range scripts {
		_, err := os.ReadFile(filepath.Join(dir, script.Name()))
		require.NoError(t, err)
	}
	return dir
}

// connect lets scp on each machine copy to the working folders of all, by their addresses.
func connect(t *testing.T, machines ...*machine) {
	t.Helper()
	homes := t.TempDir()
	for _, m := range machines {
		require.NoError(t, os.Symlink(m.home, filepath.Join(homes, m.host.Addr().String())))
		m.env = append(m.env, "HOMES="+homes)
	}
}

// online returns the machine with the network and the environment of the test itself, in which package registries can be reached.
func (m *machine) online() *machine {
	return &machine{t: m.t, home: m.home, env: append(os.Environ(), "npm_config_audit=false", "npm_config_prefer_offline=true", "npm_config_update_notifier=false")}
}

// write creates a file and its folder.
func (m *machine) write(name, text string) {
	m.t.Helper()
	require.NoError(m.t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(m.t, os.WriteFile(name, []byte(text), 0o644))
}

// shell returns a command that runs a script, and stops at the first command of it that fails.
func (m *machine) shell(ctx context.Context, script string) *exec.Cmd {
	args := []string{"--norc", "-euo", "pipefail", "-c", m.prelude + script}
	cmd := exec.CommandContext(ctx, "bash", args...)
	if m.host != nil {
		cmd = m.host.Command(ctx, "bash", args...)
	}
	cmd.Dir, cmd.Env, cmd.WaitDelay = m.home, slices.Clone(m.env), testneed.Patience
	return cmd
}

// try runs a script. It returns an error unless the script succeeds and prints what is shown.
func (m *machine) try(script, shown string) (printed string, err error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), testneed.Patience)
	defer cancel()
	out, err := m.shell(ctx, script).CombinedOutput()
	if err == nil && !testpage.Shows(shown, string(out)) {
		err = fmt.Errorf("the output should be:\n%s", shown)
	}
	if err != nil {
		err = fmt.Errorf("%s\n%w\nit printed:\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// run is try, and fails the test on an error. what names the step in that case.
func (m *machine) run(what, script, shown string) (printed string) {
	m.t.Helper()
	printed, err := m.try(script, shown)
	if err != nil {
		m.t.Fatalf("%s: %v", what, err)
	}
	return printed
}

// until repeats a script that only looks, until it succeeds and prints what is shown.
func (m *machine) until(what, script, shown string) (printed string) {
	m.t.Helper()
	for end := time.Now().Add(testneed.Patience); ; time.Sleep(500 * time.Millisecond) {
		printed, err := m.try(script, shown)
		if err == nil {
			return printed
		}
		if time.Now().After(end) {
			m.t.Fatalf("%s: %v", what, err)
		}
	}
}

// terminal runs a program that the reader leaves running.
type terminal struct {
	t     *testing.T
	cmd   *exec.Cmd
	log   string        // the file with what it has printed
	ended chan struct{} // closed when the program has ended
	err   error         // the program's result; read after ended is closed
}

// start runs a script in a new terminal. Its last command replaces the shell, and ends with the test at the latest.
func (m *machine) start(script string) *terminal {
	m.t.Helper()
	out, err := os.Create(filepath.Join(m.t.TempDir(), "terminal"))
	require.NoError(m.t, err)
	defer out.Close()
	term := &terminal{t: m.t, cmd: m.shell(m.t.Context(), strings.TrimSpace(script)), log: out.Name(), ended: make(chan struct{})}
	term.cmd.Stdout, term.cmd.Stderr = out, out
	require.NoError(m.t, term.cmd.Start())
	go func() {
		term.err = term.cmd.Wait()
		close(term.ended)
	}()
	m.t.Cleanup(func() {
		<-term.ended
		if m.t.Failed() {
			m.t.Logf("%s\n%s", script, term.printed())
		}
	})
	return term
}

func (term *terminal) printed() string {
	text, err := os.ReadFile(term.log)
	require.NoError(term.t, err)
	return string(text)
}

// await waits until the program has printed what is shown.
func (term *terminal) await(what, shown string) {
	term.t.Helper()
	for hung := time.After(testneed.Patience); !testpage.Shows(shown, term.printed()); {
		select {
		case <-term.ended:
			term.t.Fatalf("%s: the program has ended (%v), and should have printed:\n%s", what, term.err, shown)
		case <-hung:
			term.t.Fatalf("%s: the program should have printed:\n%s", what, shown)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// interrupt presses Ctrl-C, and waits until the program has ended.
func (term *terminal) interrupt() {
	term.t.Helper()
	if err := term.cmd.Process.Signal(os.Interrupt); errors.Is(err, os.ErrProcessDone) {
		term.t.Fatalf("%s ended by itself", term.cmd)
	}
	select {
	case <-term.ended:
	case <-time.After(testneed.Patience):
		term.t.Fatalf("%s does not end with Ctrl-C", term.cmd)
	}
}
