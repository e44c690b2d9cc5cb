package fairness

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/child"
	"github.com/meridian-sfu/meridian/bench/trunk"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// tcpJob is the first message to a TCP process. The second is the start time, in nanoseconds on the clock of trunk.Now.
type tcpJob struct {
	Send    bool           `json:"send"`
	Addr    netip.AddrPort `json:"addr"` // of the receiver
	Control string         `json:"control"`
	Flows   int            `json:"flows"`
	Times   []trunk.Window `json:"times"` // when to send, each time with new connections
	End     time.Duration  `json:"end"`
}

// tcpMessage is sent by a TCP process: first that it is ready, then its report.
type tcpMessage struct {
	Ready  bool       `json:"ready,omitzero"`
	Report *tcpReport `json:"report,omitempty"`
}

// tcpReport is what one TCP process measured.
type tcpReport struct {
	Arrived []uint64    `json:"arrived,omitempty"` // receiver: payload bytes by time of arrival, in steps of trunk.LiveStep
	Samples []tcpSample `json:"samples,omitempty"` // sender: its first connection, about every trunk.LiveStep
}

// tcpSample is the kernel's state of a connection.
type tcpSample struct {
	At          time.Duration `json:"at"`
	RTT         time.Duration `json:"rtt"`
	Window      uint32        `json:"window"` // segments
	Retransmits uint32        `json:"retransmits"`
}

// Node runs a TCP process of a bench. It reads orders from in and writes answers to out, one JSON object a line. It returns when in
// or ctx ends.
func Node(ctx context.Context, in io.Reader, out io.Writer) error {
	return child.Serve(ctx, in, out, runTCP)
}

func runTCP(ctx context.Context, parent *child.Parent) error {
	var j tcpJob
	if err := parent.Hear(ctx, &j); err != nil {
		return err
	}
	t := &tcpEnd{job: j}
	if !j.Send {
		ln, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(j.Addr))
		if err != nil {
			return fmt.Errorf("fairness: %w", err)
		}
		t.arrived = make([]atomic.Uint64, j.End/trunk.LiveStep+1)
		defer context.AfterFunc(ctx, func() { _ = ln.Close() })()
		t.wg.Go(func() { t.accept(ctx, ln) })
		defer t.wg.Wait()
		defer func() { _ = ln.Close() }()
	} else if err := canControl(j.Control); err != nil {
		return err
	}
	if err := parent.Ask(ctx, tcpMessage{Ready: true}, &t.start); err != nil {
		return err
	}
	t.started.Store(true)
	now, err := trunk.Now()
	if err != nil {
		return err
	}
	t.origin = time.Now().Add(time.Duration(t.start - now))
	r := new(tcpReport)
	if j.Send {
		if r.Samples, err = t.send(ctx); err != nil {
			return err
		}
	} else {
		if err := sleepUntil(ctx, t.origin.Add(j.End)); err != nil {
			return err
		}
		for i := range t.arrived {
			r.Arrived = append(r.Arrived, t.arrived[i].Load())
		}
	}
	return parent.Finish(ctx, tcpMessage{Report: r})
}

// tcpEnd is one end of all TCP connections.
type tcpEnd struct {
	job     tcpJob
	start   int64
	origin  time.Time // start time; written before started is set
	started atomic.Bool
	arrived []atomic.Uint64
	wg      sync.WaitGroup
}

func (t *tcpEnd) accept(ctx context.Context, ln net.Listener) {
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		t.wg.Go(func() {
			defer func() { _ = c.Close() }()
			defer context.AfterFunc(ctx, func() { _ = c.Close() })()
			b := make([]byte, 64<<10)
			for {
				n, err := c.Read(b)
				if t.started.Load() {
					if step := int(time.Since(t.origin) / trunk.LiveStep); step >= 0 && step < len(t.arrived) {
						t.arrived[step].Add(uint64(n)) // #nosec G115 -- not negative
					}
				}
				if err != nil {
					return
				}
			}
		})
	}
}

// send sends as fast as TCP allows during its windows.
func (t *tcpEnd) send(ctx context.Context) (samples []tcpSample, err error) {
	for _, w := range t.job.Times {
		if err := sleepUntil(ctx, t.origin.Add(w.From)); err != nil {
			return nil, err
		}
		if samples, err = t.sendFor(ctx, t.origin.Add(w.To), samples); err != nil {
			return nil, err
		}
	}
	return samples, nil
}

func (t *tcpEnd) sendFor(ctx context.Context, end time.Time, samples []tcpSample) ([]tcpSample, error) {
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	var conns []*net.TCPConn
	var wg sync.WaitGroup
	defer wg.Wait()
	defer func() {
		for _, c := range conns {
			_ = c.SetLinger(0) // the receiver no longer needs what is still in the socket
			_ = c.Close()
		}
	}()
	for range t.job.Flows {
		c, err := dialTCP(ctx, t.job.Addr, t.job.Control)
		if err != nil {
			return nil, fmt.Errorf("fairness: TCP: %w", err)
		}
		conns = append(conns, c)
		wg.Go(func() {
			b := make([]byte, 64<<10)
			for {
				if _, err := c.Write(b); err != nil {
					return // closed at the end of the window
				}
			}
		})
	}
	tick := time.NewTicker(trunk.LiveStep)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return samples, nil
		case <-tick.C:
			s, err := inspect(conns[0])
			if err != nil {
				return nil, err
			}
			s.At = time.Since(t.origin)
			samples = append(samples, s)
		}
	}
}

func sleepUntil(ctx context.Context, at time.Time) error {
	wait.For(ctx, time.Until(at))
	return ctx.Err()
}
