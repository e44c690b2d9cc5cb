package ffmpeg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// Process is a running ffmpeg. It reads pipe:0 and writes pipe:1; Third is its second input, pipe:3, or its log. When this program dies,
// the pipes close and ffmpeg ends.
type Process struct {
	In, Out, Third *os.File
	Outputs        []*os.File // Out, and the further ones of StartWithOutputs
	pipes          []*os.File // our ends
	cmd            *exec.Cmd
	Stderr         LastLines // unless Third is the log

	wait func() error // for its end; may be called many times
}

// Use is the use of the third pipe.
type Use int

// The uses.
const (
	Unused Use = iota
	SecondInput
	LogOutput
)

// Start starts ffmpeg, which is killed when ctx ends. Close it.
func Start(ctx context.Context, third Use, args ...[]string) (*Process, error) {
	return start(ctx, third, 1, args)
}

// StartWithOutputs is Start for an ffmpeg that writes several pipes, which Output names. Windows has only one.
func StartWithOutputs(ctx context.Context, outputs int, args ...[]string) (*Process, error) {
	return start(ctx, Unused, outputs, args)
}

// Output returns ffmpeg's name for one of Process.Outputs.
func Output(i int) string {
	if i == 0 {
		return "pipe:1"
	}
	return fmt.Sprintf("pipe:%d", i+2)
}

func start(ctx context.Context, third Use, outputs int, args [][]string) (*Process, error) {
	common := []string{"-hide_banner", "-nostdin", "-nostats", "-loglevel", "error", "-filter_threads", "1"}
	p := &Process{cmd: exec.CommandContext(ctx, program, append(common, slices.Concat(args...)...)...)}
	// Ctrl-C must not reach ffmpeg, and the secrets in the environment are not for a program that parses foreign bytes.
	p.cmd.SysProcAttr, p.cmd.Stderr, p.cmd.WaitDelay = osprocess.OwnGroup(), &p.Stderr, time.Second
	p.cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return !strings.HasPrefix(v, "PATH=") && !strings.HasPrefix(v, "LD_") && !strings.HasPrefix(v, "DYLD_") && !strings.HasPrefix(v, "HOME=")
	})
	var theirs []*os.File
	defer func() { closeAll(theirs...) }()
	pipes := 1 + outputs
	if third != Unused {
		pipes++
	}
	for i := range pipes {
		r, w, err := os.Pipe()
		if err != nil {
			closeAll(p.pipes...)
			return nil, err
		}
		if i == 0 || i == 2 && third == SecondInput {
			r, w = w, r
		}
		p.pipes, theirs = append(p.pipes, r), append(theirs, w)
	}
	p.In, p.Out, p.Outputs = p.pipes[0], p.pipes[1], p.pipes[1:1+outputs]
	if third != Unused {
		p.Third = p.pipes[2]
	}
	p.cmd.Stdin, p.cmd.Stdout = theirs[0], theirs[1]
	if third == LogOutput {
		p.cmd.Stderr = theirs[2]
	} else {
		p.cmd.ExtraFiles = theirs[2:]
	}
	if err := p.cmd.Start(); err != nil {
		closeAll(p.pipes...)
		return nil, fmt.Errorf("start ffmpeg: %w", err)
	}
	p.wait = sync.OnceValue(func() error {
		if err := p.cmd.Wait(); err != nil {
			return fmt.Errorf("ffmpeg: %w: %s", err, p.Stderr.String())
		}
		return nil
	})
	return p, nil
}

// Niceness is the priority at which media is composed and transcoded, so that it never takes the CPU from calls.
const Niceness = 10

// Yield lowers the priority of ffmpeg to Niceness, where the system has priorities.
func (p *Process) Yield() { _ = osprocess.SetPriority(p.cmd.Process.Pid, Niceness) }

// Wait waits for the end of ffmpeg, and returns its error with its last lines. It may be called many times.
func (p *Process) Wait() error { return p.wait() }

// CloseInput says that no more input comes. ffmpeg puts out the rest, and ends.
func (p *Process) CloseInput() { closeAll(p.In) }

// Close ends ffmpeg at once, and waits for that.
func (p *Process) Close() {
	_ = p.cmd.Process.Kill()
	closeAll(p.pipes...)
	_ = p.wait()
}

// Explain replaces the error of reading ffmpeg's output, if that has ended, by ffmpeg's own error or else by io.EOF.
func (p *Process) Explain(err error) error {
	if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	if err := p.wait(); err != nil {
		return err
	}
	return io.EOF
}

func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// Words formats arguments, and splits them at spaces.
func Words(format string, args ...any) []string { return strings.Fields(fmt.Sprintf(format, args...)) }

// Input returns the options for an input that has one format and can open nothing else.
func Input(format string, fd int) []string {
	return Words("-protocol_whitelist pipe -f %s -i pipe:%d", format, fd)
}
