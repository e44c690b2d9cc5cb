package child

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// Process is a running child that sends messages of type M.
type Process[M any] struct {
	Name     string // Errors begin with it.
	cmd      *exec.Cmd
	in       io.WriteCloser
	messages chan json.RawMessage // closed when the process closes its output
	stderr   osprocess.Tail
}

// Start starts a process and sends it its job. launch must call cmd.Start, and may set how the process is scheduled.
func Start[M any](name string, cmd *exec.Cmd, launch func() error, job any) (*Process[M], error) {
	p := &Process[M]{Name: name, cmd: cmd, messages: make(chan json.RawMessage, 4)}
	cmd.Stderr = &p.stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		p.in, err = cmd.StdinPipe()
	}
	if err == nil {
		err = launch()
	}
	if err != nil {
		if cmd.Process != nil {
			_, _ = cmd.Process.Kill(), cmd.Wait()
		}
		return nil, fmt.Errorf("%s cannot start: %w", name, err)
	}
	go func() {
		defer close(p.messages)
		for dec := json.NewDecoder(out); ; {
			var m json.RawMessage
			if dec.Decode(&m) != nil {
				return
			}
			p.messages <- m
		}
	}()
	if err := p.Tell(job); err != nil {
		p.Stop()
		return nil, err
	}
	return p, nil
}

// Tell sends the process an order.
func (p *Process[M]) Tell(order any) error {
	switch err := json.NewEncoder(p.in).Encode(order); {
	case errors.Is(err, syscall.EPIPE):
		return p.gone()
	case err != nil:
		return fmt.Errorf("%s: %w: %s", p.Name, err, &p.stderr)
	}
	return nil
}

func (p *Process[M]) gone() error { return fmt.Errorf("%s ended by itself: %s", p.Name, &p.stderr) }

// Hear returns the next message, or the error with which the process failed.
func (p *Process[M]) Hear(ctx context.Context, patience time.Duration) (m M, err error) {
	select {
	case text, ok := <-p.messages:
		if !ok {
			return m, p.gone()
		}
		var failed failure
		if json.Unmarshal(text, &failed) == nil && failed.Error != "" {
			return m, errors.New(failed.Error)
		}
		err = json.Unmarshal(text, &m)
		return m, err
	case <-ctx.Done():
		return m, ctx.Err()
	case <-time.After(patience):
		return m, fmt.Errorf("%s sent no message for %v: %s", p.Name, patience, &p.stderr)
	}
}

// Stop closes the input of the process, kills it if it does not exit, and waits for it. It does nothing if p is nil.
func (p *Process[M]) Stop() {
	if p == nil {
		return
	}
	_ = p.in.Close()
	kill := time.AfterFunc(3*time.Second, func() { _ = p.cmd.Process.Kill() })
	defer kill.Stop()
	for range p.messages { // so that writing its last messages does not block it
	}
	_ = p.cmd.Wait() // errors were reported in its messages
}
