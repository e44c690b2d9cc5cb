package osprocess

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

const (
	probeInterval = 50 * time.Millisecond
	maxLineBytes  = 1 << 20
)

// Child is a process that has been started. It is safe for concurrent use.
type Child struct {
	name    string
	process *os.Process
	stdin   io.WriteCloser
	stderr  Tail          // empty if the command has its own Stderr
	done    chan struct{} // closed after the exit
	err     error         // result of the process; valid once done is closed
}

// Start starts cmd, which errors call name. Its standard input stays open while this process lives, so that 'meridian serve --tethered' cannot
// outlive it. onLine gets each line of standard output, valid only during the call; with nil the output goes to cmd.Stdout.
func Start(name string, cmd *exec.Cmd, onLine func([]byte)) (*Child, error) {
	c := &Child{name: name, done: make(chan struct{})}
	if cmd.Stderr == nil {
		cmd.Stderr = &c.stderr
	}
	var stdout io.Reader
	var err error
	if c.stdin, err = cmd.StdinPipe(); err == nil && onLine != nil {
		stdout, err = cmd.StdoutPipe()
	}
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	c.process = cmd.Process
	go func() {
		defer close(c.done)
		if onLine != nil {
			lines := bufio.NewScanner(stdout)
			lines.Buffer(nil, maxLineBytes)
			for lines.Scan() {
				onLine(lines.Bytes())
			}
			_, _ = io.Copy(io.Discard, stdout) // after a line that is too long
		}
		c.err = cmd.Wait()
	}()
	return c, nil
}

// AwaitReady polls probe until it returns nil. It fails if the child exits, the timeout passes or ctx ends.
func (c *Child) AwaitReady(ctx context.Context, timeout time.Duration, probe func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error
	for {
		err := probe(limited)
		if err == nil {
			return nil
		}
		if last == nil || limited.Err() == nil { // an interrupted probe says less than the one before
			last = err
		}
		select {
		case <-c.done:
			return errors.Join(ctx.Err(), c.Exited())
		case <-limited.Done():
			return cmp.Or(ctx.Err(), fmt.Errorf("%s is not ready after %v (%w)%s", c.name, timeout, last, c.stderrSuffix()))
		case <-time.After(probeInterval):
		}
	}
}

// PID returns the process ID.
func (c *Child) PID() int { return c.process.Pid }

// WriteLine writes a line to standard input.
func (c *Child) WriteLine(line string) error {
	_, err := io.WriteString(c.stdin, line+"\n")
	return err
}

// Stderr returns the end of standard error, unless the command sends that elsewhere.
func (c *Child) Stderr() string { return c.stderr.String() }

// Signal sends a signal.
func (c *Child) Signal(sig os.Signal) error { return c.process.Signal(sig) }

// Stop ends the child as a service manager does: it asks, kills after the grace period, and returns the result of Wait.
func (c *Child) Stop(grace time.Duration) error {
	if Stop(c.process) != nil {
		_ = c.stdin.Close() // ends a tethered node on systems without a signal for it
	}
	defer time.AfterFunc(grace, c.Kill).Stop()
	return c.Wait()
}

// Kill ends the child at once, and waits for its exit.
func (c *Child) Kill() {
	_ = c.process.Kill() // it may have exited
	<-c.done
}

// Done is closed once the child has exited and its output has been read.
func (c *Child) Done() <-chan struct{} { return c.done }

// Wait waits for Done, and returns the result of the process.
func (c *Child) Wait() error {
	<-c.done
	return c.err
}

// Exited returns nil while the child runs. After any exit it returns an error with the status and the last output.
func (c *Child) Exited() error {
	select {
	case <-c.done:
		return fmt.Errorf("%s ended (%w)%s", c.name, cmp.Or(c.err, errors.New("exit status 0")), c.stderrSuffix())
	default:
		return nil
	}
}

func (c *Child) stderrSuffix() string {
	if text := c.Stderr(); text != "" {
		return ": " + text
	}
	return ""
}
