package stage

import (
	"fmt"
	"os"

	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// Program is a running command.
type Program struct {
	_     [0]func() // not comparable
	child *osprocess.Child
}

// Start runs a command in a host until the stage closes. name is used in errors; hear is called with each line of its output. Its
// standard input stays open.
func (s *Stage) Start(host, name string, command []string, hear func(line []byte)) (*Program, error) {
	cmd := s.Net.Host(host).Command(s.ctx, command[0], command[1:]...)
	cmd.Env = append(os.Environ(), "TMPDIR="+s.dir) // killed browsers leave their profiles there
	if s.OwnSessions {
		osprocess.OwnSession(cmd.SysProcAttr)
	}
	child, err := osprocess.Start(name, cmd, hear)
	if err != nil {
		return nil, err
	}
	s.wg.Go(func() { <-child.Done() })
	if s.nice != 0 {
		if err := osprocess.SetPriority(child.PID(), s.nice); err != nil {
			return nil, fmt.Errorf("%s: priority: %w", name, err)
		}
	}
	return &Program{child: child}, nil
}

// Tell writes a line to the program's standard input.
func (p *Program) Tell(line string) error { return p.child.WriteLine(line) }

// Signal sends a signal to the program.
func (p *Program) Signal(sig os.Signal) error { return p.child.Signal(sig) }

// PID returns the ID of the program's process.
func (p *Program) PID() int { return p.child.PID() }

// Done is closed when the program has ended.
func (p *Program) Done() <-chan struct{} { return p.child.Done() }

// Said returns the end of the program's output on stderr.
func (p *Program) Said() string { return p.child.Stderr() }
