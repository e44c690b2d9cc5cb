package stage

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"github.com/meridian-sfu/meridian/bench/internal/child"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// Program is a running command.
type Program struct {
	name    string
	process *os.Process
	in      io.WriteCloser
	last    child.Tail    // end of its output on stderr
	gone    chan struct{} // closed when it has ended
}

// Start runs a command in a host until the stage closes. name is used in errors; hear is called with each line of its output. Its
// standard input stays open.
func (s *Stage) Start(host, name string, command []string, hear func(line []byte)) (*Program, error) {
	p := &Program{name: name, gone: make(chan struct{})}
	fail := func(err error) (*Program, error) { return nil, fmt.Errorf("%s: %w", name, err) }
	cmd := s.Net.Host(host).Command(s.ctx, command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "TMPDIR="+s.dir) // killed browsers leave their profiles there
	cmd.Stderr = &p.last
	if s.OwnSessions {
		osprocess.OwnSession(cmd.SysProcAttr)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return fail(err)
	}
	if p.in, err = cmd.StdinPipe(); err != nil {
		return fail(err)
	}
	if err = cmd.Start(); err != nil {
		return fail(err)
	}
	p.process = cmd.Process
	s.wg.Go(func() {
		defer close(p.gone)
		lines := bufio.NewScanner(out)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			hear(lines.Bytes())
		}
		_, _ = io.Copy(io.Discard, out) // after a line that is too long
		_ = cmd.Wait()                  // it was killed, or its last output explains the error
	})
	if s.nice != 0 {
		if err := osprocess.SetPriority(cmd.Process.Pid, s.nice); err != nil {
			return fail(fmt.Errorf("priority: %w", err))
		}
	}
	return p, nil
}

// Tell writes a line to the program's standard input.
func (p *Program) Tell(line string) error {
	_, err := io.WriteString(p.in, line+"\n")
	return err
}

// Signal sends a signal to the program.
func (p *Program) Signal(sig os.Signal) error { return p.process.Signal(sig) }

// PID returns the ID of the program's process.
func (p *Program) PID() int { return p.process.Pid }

// Done is closed when the program has ended.
func (p *Program) Done() <-chan struct{} { return p.gone }

// Said returns the end of the program's output on stderr.
func (p *Program) Said() string { return p.last.String() }
