package child

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// failure takes the place of any message of a process that has failed.
type failure struct {
	Error string `json:"error"`
}

// Parent is the benchmark, as its child sees it.
type Parent struct {
	orders chan []byte
	out    *json.Encoder
}

// Serve calls run with a context that ends when in or ctx does. It tells the parent an error that run returns before that.
func Serve(ctx context.Context, in io.Reader, out io.Writer, run func(context.Context, *Parent) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := &Parent{orders: make(chan []byte), out: json.NewEncoder(out)}
	go func() {
		defer cancel() // the parent has ended, or has closed in to stop this process
		for lines := bufio.NewScanner(in); lines.Scan(); {
			select {
			case p.orders <- bytes.Clone(lines.Bytes()):
			case <-ctx.Done():
				return
			}
		}
	}()
	if err := run(ctx, p); err != nil && ctx.Err() == nil {
		return errors.Join(err, p.Tell(failure{err.Error()}))
	}
	return nil
}

// Hear reads the next order.
func (p *Parent) Hear(ctx context.Context, into any) error {
	select {
	case line := <-p.orders:
		if err := json.Unmarshal(line, into); err != nil {
			return fmt.Errorf("order of the benchmark: %w", err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Tell sends a message.
func (p *Parent) Tell(message any) error { return p.out.Encode(message) }

// Ask sends a message, and reads the order that follows it.
func (p *Parent) Ask(ctx context.Context, message, into any) error {
	if err := p.Tell(message); err != nil {
		return err
	}
	return p.Hear(ctx, into)
}

// Finish sends the last message and then waits for ctx to end, because other processes may still need this one.
func (p *Parent) Finish(ctx context.Context, message any) error {
	if err := p.Tell(message); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}
