package trunk

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/child"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// Roles of node processes.
const (
	roleSender   = "sender"
	roleReceiver = "receiver"
	roleEmulator = "emulator" // the path between them
)

// job is the first message to a node process.
type job struct {
	Contestant  string        `json:"contestant"`
	Role        string        `json:"role"`
	Cell        Cell          `json:"cell"`
	Warmup      time.Duration `json:"warmup"`
	Seed        uint64        `json:"seed"`
	Emulate     bool          `json:"emulate"` // false: the nodes are connected directly, and nothing counts what they send
	WakeSender  bool          `json:"pulse"`   // emulator only: it wakes the sender
	Credentials credentials   `json:"credentials"`
	Live        *livePlan     `json:"live,omitempty"` // for a Live, instead of Cell
}

// order is a message to a node process after its job. Each field is sent once.
type order struct {
	Peer  netip.AddrPort `json:"peer,omitzero"`  // to a node: its peer, or the emulator's socket for it; to the emulator: the sender
	Other netip.AddrPort `json:"other,omitzero"` // to the emulator: the receiver
	Start int64          `json:"start,omitzero"` // when the sender starts, ns of the monotonic clock
}

// message is sent by a node process, in this order: its address, that it is ready, its report.
type message struct {
	Listening netip.AddrPort `json:"listening,omitzero"` // emulator: the address for the sender
	Other     netip.AddrPort `json:"other,omitzero"`     // emulator: the address for the receiver
	Ready     bool           `json:"ready,omitzero"`
	Report    *report        `json:"report,omitempty"`
	Live      *LiveReport    `json:"live,omitempty"`
}

// report is what one process measured during the counted time.
type report struct {
	Usage       usage           `json:"usage"`
	Counters    counters        `json:"counters"`
	SocketDrops uint64          `json:"socket_drops"`
	Emulator    *emulatorReport `json:"ocean,omitempty"` // of the emulator, which reports nothing else but usage and drops

	Offered      uint64        `json:"offered"` // sender: packets
	OfferedAudio uint64        `json:"offered_audio"`
	OfferedBytes uint64        `json:"offered_bytes"`
	LateP99      time.Duration `json:"late_p99"` // sender, relative to its schedule
	LateMax      time.Duration `json:"late_max"`

	Arrivals arrivals        `json:"arrivals"`         // receiver
	Recovery *recoveryReport `json:"course,omitempty"` // receiver, if the bottleneck is temporary
}

// setupTimeout bounds the time until the start.
const setupTimeout = 20 * time.Second

// Node runs a node process of a bench. It reads orders from in and writes answers to out, one JSON object a line. It returns when
// in or ctx ends.
func Node(ctx context.Context, in io.Reader, out io.Writer) error {
	return child.Serve(ctx, in, out, func(ctx context.Context, parent *child.Parent) error {
		n := &node{parent: parent}
		return n.run(ctx)
	})
}

type node struct {
	parent *child.Parent
	job    job
	wire   *wire
	clock  clock
	load   *workload
	start  int64
}

func (n *node) run(ctx context.Context) (err error) {
	if err := n.parent.Hear(ctx, &n.job); err != nil {
		return err
	}
	live, addr := n.job.Live != nil, netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if live {
		addr = n.job.Live.Listen
	} else if err := n.job.Cell.Validate(); err != nil {
		return err
	}
	if n.clock, err = newClock(); err != nil {
		return err
	}
	if n.job.Role == roleEmulator {
		return n.runEmulator(ctx)
	}
	n.load = newWorkload(n.job.Cell.Rate, n.job.Seed)
	if n.wire, err = openWire(addr); err != nil {
		return err
	}
	defer func() { _ = n.wire.Close() }()
	if !live {
		_, _ = n.wire.SetReadBuffer(socketBuffer), n.wire.SetWriteBuffer(socketBuffer) // the kernel may grant less; drops are reported
	}
	var o order
	if err := n.parent.Ask(ctx, message{Listening: netip.AddrPortFrom(addr, n.wire.port)}, &o); err != nil {
		return err
	}
	if n.job.Emulate {
		if err := n.wire.connect(o.Peer); err != nil {
			return err
		}
	}
	switch sends := n.job.Role == roleSender; {
	case live && sends:
		return n.liveSender(ctx, o.Peer)
	case live:
		return n.liveReceiver(ctx, o.Peer)
	case sends:
		return n.sender(ctx, o.Peer)
	}
	return n.receiver(ctx, o.Peer)
}

// begin reports that this node is ready, and returns when the start time is known.
func (n *node) begin(ctx context.Context, ready func(context.Context) error) error {
	setup, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if err := ready(setup); err != nil {
		return fmt.Errorf("%s of %s is not ready: %w", n.job.Role, n.job.Contestant, err)
	}
	var o order
	if err := n.parent.Ask(ctx, message{Ready: true}, &o); err != nil {
		return err
	}
	n.start = o.Start
	return nil
}

func (n *node) sender(ctx context.Context, peer netip.AddrPort) error {
	p, err := openWakePipe(ctx)
	if err != nil {
		return err
	}
	s, err := newPacketSender(ctx, &n.job, n.wire, peer, n.load)
	if err != nil {
		return err
	}
	defer s.close()
	if err := n.begin(ctx, s.ready); err != nil {
		return err
	}
	r, err := n.pace(ctx, s, p)
	if err != nil {
		return err
	}
	r.SocketDrops = socketDrops(n.wire.port)
	return n.parent.Finish(ctx, message{Report: r})
}

func (n *node) receiver(ctx context.Context, peer netip.AddrPort) error {
	cell := n.job.Cell
	audio := make([]bool, len(n.load.streams))
	for i, s := range n.load.streams {
		audio[i] = s.audio
	}
	packets := float64(cell.Rate) / 8 / 900 * cell.Duration.Seconds() // estimate
	m := newMeter(audio, int(packets))
	if cell.temporaryBottleneck() {
		m.log = newArrivalLog(cell, n.job.Warmup, n.job.Seed)
	}
	v, err := newPacketReceiver(ctx, &n.job, n.wire, peer, n.load, m, n.clock)
	if err != nil {
		return err
	}
	defer v.close()
	if err := n.begin(ctx, v.ready); err != nil {
		return err
	}
	var r report
	from := n.start + int64(n.job.Warmup)
	if null, ok := v.(*nullReceiver); ok {
		null.begin(ctx, n.start)
	}
	if err := n.sleep(ctx, from); err != nil {
		return err
	}
	used := readUsage()
	n.wire.sendMark(markBegin)
	if err := n.sleep(ctx, from+int64(cell.Duration)); err != nil {
		return err
	}
	n.wire.sendMark(markEnd)
	r.Usage = readUsage().minus(used)
	inTime, late := cell.limits()
	if err := n.sleep(ctx, from+int64(cell.Duration+late+cell.RTT+straggle)); err != nil {
		return err
	}
	r.Counters, r.Arrivals = v.counters(), m.report(inTime, late)
	if cell.temporaryBottleneck() {
		r.Recovery = m.log.report(cell, audio, inTime, late)
	}
	r.SocketDrops = socketDrops(n.wire.port)
	return n.parent.Finish(ctx, message{Report: &r})
}

// straggle is how long the receiver waits beyond the late limit, so that a late packet counts as late and not as lost.
const straggle = 500 * time.Millisecond

func (n *node) sleep(ctx context.Context, until int64) error {
	wait.For(ctx, n.clock.until(until))
	return ctx.Err()
}
