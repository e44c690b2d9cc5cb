package fairness

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/child"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/trunk"
	"github.com/meridian-sfu/meridian/bench/wan"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// Hosts, and the port on which TCP listens at b.
const (
	hostA   = "a"
	hostB   = "b"
	tcpPort = 5001
)

// patience is how long a process may take for a message.
const patience = 20 * time.Second

// Progress is called at the start of each phase with the remaining time of the whole run. It may be nil.
type Progress func(what string, left time.Duration)

// Bench runs measurements. Run must not be called concurrently.
type Bench struct{ cfg Config }

// New returns a bench. It starts nothing.
func New(cfg Config) (*Bench, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return &Bench{cfg}, nil
}

// Run measures once. Its error is of ctx, or names what this machine lacks (see wan.Available; a congestion control) or the process
// that failed. Run always removes its namespaces and processes.
func (b *Bench) Run(ctx context.Context, progress Progress) (res *Result, err error) {
	if progress == nil {
		progress = func(string, time.Duration) {}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	network, err := wan.Up(wan.Topology{Hosts: []string{hostA, hostB}, Seed: b.cfg.Seed, Links: []wan.Pair{wan.Both(hostA, hostB, b.cfg.link())}})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, network.Close()) }()
	r := &run{cfg: b.cfg, course: b.cfg.schedule(), net: network}
	defer r.close()
	progress("network and processes", b.cfg.Takes())
	if r.receiver, err = r.startTCP(ctx, hostB); err != nil {
		return nil, err
	}
	if r.sender, err = r.startTCP(ctx, hostA); err != nil {
		return nil, err
	}
	if !b.cfg.Cold {
		if err := r.startMedia(ctx); err != nil {
			return nil, err
		}
	}
	now, err := trunk.Now()
	if err != nil {
		return nil, err
	}
	const soon = 300 * time.Millisecond
	r.start, r.began = now+int64(soon), time.Now().Add(soon)
	if err := r.begin(ctx); err != nil {
		return nil, err
	}
	return r.watch(ctx, progress)
}

// run is the state of one measurement.
type run struct {
	cfg    Config
	course schedule
	net    *wan.Net
	start  int64     // on the clock of trunk.Now
	began  time.Time // the same time

	sender, receiver *child.Process[tcpMessage]
	media            *trunk.Live
}

func (r *run) close() {
	r.sender.Stop()
	r.receiver.Stop()
	if r.media != nil {
		r.media.Close()
	}
}

// startTCP starts the TCP process of a host, and waits until it is ready. The one at hostA sends.
func (r *run) startTCP(ctx context.Context, host string) (*child.Process[tcpMessage], error) {
	cmd := r.command(ctx, host, r.cfg.TCPNode)
	launch := func() error {
		if err := cmd.Start(); err != nil || r.cfg.Nice == 0 {
			return err
		}
		return osprocess.SetPriority(cmd.Process.Pid, r.cfg.Nice)
	}
	p, err := child.Start[tcpMessage]("fairness: a TCP process", cmd, launch, &tcpJob{
		Send: host == hostA, Addr: netip.AddrPortFrom(r.net.Host(hostB).Addr(), tcpPort), Control: r.cfg.Control, Flows: r.cfg.Flows,
		Times: r.course.tcp[:], End: r.course.end,
	})
	if err == nil {
		_, err = p.Hear(ctx, patience)
	}
	return p, err // run.close stops it
}

func (r *run) startMedia(ctx context.Context) (err error) {
	a, b := r.net.Host(hostA), r.net.Host(hostB)
	r.media, err = trunk.StartLive(ctx, trunk.LiveConfig{
		Sender:   trunk.LiveEnd{Addr: a.Addr(), Command: r.command(ctx, hostA, r.cfg.MediaNode)},
		Receiver: trunk.LiveEnd{Addr: b.Addr(), Command: r.command(ctx, hostB, r.cfg.MediaNode)},
		Rate:     r.cfg.Offered, Seed: r.cfg.Seed, From: r.course.mediaFrom, To: r.course.mediaTo,
		Late: r.cfg.RTT/2 + r.cfg.Queue + trunk.Slack, Windows: r.course.windows, Nice: r.cfg.Nice,
	})
	return err
}

func (r *run) command(ctx context.Context, host string, command []string) *exec.Cmd {
	return r.net.Host(host).Command(ctx, command[0], command[1:]...)
}

// begin sends the start time to all processes.
func (r *run) begin(ctx context.Context) error {
	if err := errors.Join(r.receiver.Tell(r.start), r.sender.Tell(r.start)); err != nil {
		return err
	}
	if r.cfg.Cold {
		if err := sleepUntil(ctx, r.began.Add(r.course.mediaFrom/2)); err != nil {
			return err
		}
		if err := r.startMedia(ctx); err != nil {
			return err
		}
		if late := time.Since(r.began) - r.course.mediaFrom; late > 0 {
			return fmt.Errorf("fairness: the link was ready %v too late; use a longer duration", late.Round(time.Millisecond))
		}
	}
	return r.media.Begin(r.start)
}

// watch reports progress, counts packets dropped at the bottleneck, and collects the reports.
func (r *run) watch(ctx context.Context, progress Progress) (*Result, error) {
	res := &Result{Config: r.cfg, Time: r.began.UTC().Truncate(time.Second)}
	passed := make([]testnet.Stats, 0, len(r.course.windows)+1)
	for i, w := range r.course.windows {
		if err := sleepUntil(ctx, r.began.Add(w.From)); err != nil {
			return nil, err
		}
		progress(r.course.names[i], r.course.end-w.From)
		before := r.net.Stats(hostA, hostB)
		if err := sleepUntil(ctx, r.began.Add(w.To)); err != nil {
			return nil, err
		}
		after := r.net.Stats(hostA, hostB)
		passed = append(passed, testnet.Stats{Passed: after.Passed - before.Passed, Overflow: after.Overflow - before.Overflow})
	}
	media, err := r.media.Report(ctx, patience)
	if err != nil {
		return nil, err
	}
	got, err := r.receiver.Hear(ctx, patience)
	if err != nil {
		return nil, err
	}
	sent, err := r.sender.Hear(ctx, patience)
	if err != nil {
		return nil, err
	}
	if got.Report == nil || sent.Report == nil {
		return nil, errors.New("a TCP process sent no report")
	}
	res.account(r.course, media, got.Report, sent.Report, passed)
	return res, nil
}
