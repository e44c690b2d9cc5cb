package trunk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
)

// trial runs one contestant in one cell.
func (b *Bench) trial(ctx context.Context, name string, cell Cell) (*trial, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	j := job{Contestant: name, Cell: cell, Warmup: b.cfg.Warmup, Seed: b.cfg.Seed, Emulate: !b.cfg.Bare && name != Null}
	oj, rj, sj := j, j, j
	oj.Role, rj.Role, sj.Role = roleEmulator, roleReceiver, roleSender
	oj.WakeSender = true
	var err error
	if rj.Credentials, err = issue(b.ca, receiverID); err != nil {
		return nil, err
	}
	if sj.Credentials, err = issue(b.ca, senderID); err != nil {
		return nil, err
	}
	woken, waker, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("trunk: wake-up pipe: %w", err)
	}
	defer func() { _, _ = woken.Close(), waker.Close() }()
	how := start{command: b.cfg.Command, nice: b.cfg.Nice, cpu: -1}
	first, second := b.places()
	oh, rh, sh := how, how, how
	oh.wakePipe, sh.wakePipe = waker, woken
	sh.cpu, rh.cpu = first, second
	o, err := startProcess(ctx, oh, &oj)
	if err != nil {
		return nil, err
	}
	defer o.Stop()
	r, err := startProcess(ctx, rh, &rj)
	if err != nil {
		return nil, err
	}
	defer r.Stop()
	s, err := startProcess(ctx, sh, &sj)
	if err != nil {
		return nil, err
	}
	defer s.Stop()
	if err := introduce(ctx, o, r, s); err != nil {
		return nil, err
	}
	return b.measure(ctx, cell, o, r, s)
}

// measure starts a prepared trial and collects its reports.
func (b *Bench) measure(ctx context.Context, cell Cell, o, r, s *process) (*trial, error) {
	c, err := newClock()
	if err != nil {
		return nil, err
	}
	begin := (c.now()/int64(grid) + 1) * int64(grid)
	begin += int64(200 * time.Millisecond)
	now := order{Start: begin}
	if err := errors.Join(o.Tell(now), r.Tell(now), s.Tell(now)); err != nil {
		return nil, err
	}
	stolen := machine.ReadTimes().Steal
	t := &trial{cell: cell}
	patience := b.cfg.Warmup + cell.Duration + 5*cell.RTT + 20*time.Second
	for _, p := range []struct {
		process *process
		into    **report
	}{{s, &t.sender}, {r, &t.receiver}, {o, &t.emulator}} {
		m, err := p.process.Hear(ctx, patience)
		if err != nil {
			return nil, err
		}
		if m.Report == nil || (p.process == o) != (m.Report.Emulator != nil) {
			return nil, fmt.Errorf("%s has no report", p.process.Name)
		}
		*p.into = m.Report
	}
	t.stallMax, t.stallSum = b.watching().Stalls(time.Now().Add(c.until(begin)), time.Now())
	t.steal = machine.ReadTimes().Steal - stolen
	return t, nil
}

// introduce gives each process the addresses of the others and returns when all are ready. Without an emulator, or if nothing is
// sent, the nodes are connected directly.
func introduce(ctx context.Context, o, r, s *process) error {
	var receiver, sender, emulator message
	for _, p := range []struct {
		process *process
		into    *message
	}{{r, &receiver}, {s, &sender}, {o, &emulator}} {
		if p.process == nil {
			continue
		}
		m, err := p.process.Hear(ctx, setupTimeout)
		if err != nil {
			return err
		}
		*p.into = m
	}
	forReceiver, forSender := order{Peer: sender.Listening}, order{Peer: receiver.Listening}
	if emulator.Listening.IsValid() {
		forReceiver.Peer, forSender.Peer = emulator.Other, emulator.Listening
	}
	if o != nil { // before any packet arrives
		if err := o.Tell(order{Peer: sender.Listening, Other: receiver.Listening}); err != nil {
			return err
		}
		if _, err := o.Hear(ctx, setupTimeout); err != nil {
			return err
		}
	}
	if err := errors.Join(r.Tell(forReceiver), s.Tell(forSender)); err != nil {
		return err
	}
	for _, p := range []*process{r, s} {
		if _, err := p.Hear(ctx, setupTimeout+5*time.Second); err != nil {
			return err
		}
	}
	return nil
}

// places returns the processors of the next sender and receiver; negative: any.
func (b *Bench) places() (sender, receiver int) {
	cpus := machine.Processors()
	if len(cpus) < 2 {
		return -1, -1
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	first := b.turn
	b.turn = (b.turn + 2) % (len(cpus) / 2 * 2)
	return cpus[first%len(cpus)], cpus[(first+1)%len(cpus)]
}
