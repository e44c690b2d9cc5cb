package trunk

import (
	"context"
	"net/netip"
	"os"
	"runtime"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// grid is the interval in which packets leave the sender and the emulator: waking up for each packet would cost more than the
// packet.
const grid = 500 * time.Microsecond

// Directions of the path.
const (
	toReceiver = iota // sender to receiver
	toSender
	directions
)

// Marks are datagrams that a node sends in order with its packets, to tell the emulator that the counted time begins or ends.
const (
	markBegin = iota
	markEnd
	marks
)

const (
	markMagic        = "MT-ocean-mark-"
	markTimeout      = 5 * time.Second // after the end of the counted time
	emulatorPriority = 1
	maxDatagram      = 2048 // bytes; larger datagrams are dropped and count as overflow
	datagramBatch    = 64
	maxInFlight      = 1 << 17 // datagrams; further ones are dropped and count as overflow
)

// pathCounters count the datagrams that a node sent in one direction.
type pathCounters struct {
	Packets  uint64 `json:"packets"`
	Bytes    uint64 `json:"bytes"`    // UDP payload
	Lost     uint64 `json:"lost"`     // by emulated packet loss
	Overflow uint64 `json:"overflow"` // by the queue of the bottleneck, or by the emulator itself
}

func (s pathCounters) minus(o pathCounters) pathCounters {
	return pathCounters{Packets: s.Packets - o.Packets, Bytes: s.Bytes - o.Bytes, Lost: s.Lost - o.Lost, Overflow: s.Overflow - o.Overflow}
}

// emulatorReport is what the emulator measured during the counted time.
type emulatorReport struct {
	Sent       [directions]pathCounters `json:"sent"`
	Missed     bool                     `json:"missed"`   // some marks are missing, so Sent is not of the counted time
	LateMax    time.Duration            `json:"late_max"` // most that a datagram left too late
	Bottleneck *bottleneckReport        `json:"narrow,omitempty"`
}

// datagram is a datagram in flight.
type datagram struct {
	due       int64
	direction int
	n         int
	buf       [maxDatagram]byte
}

// emulator is a process that emulates the path between the two nodes. They send to it, and it forwards each datagram when the path
// would deliver it. It also knows the sender's schedule and wakes the sender by a pipe when packets are due, as a network wakes a
// node. So the measured processes run no timers of the harness.
//
//	sender ──▶ ends[toReceiver] ═ shaper, line ═ ends[toSender] ──▶ receiver      and the same from receiver to sender
//
// One thread does everything, every half millisecond. No packet wakes it, so that sending a packet costs the contestants as much as
// passing it to a network card. The kernel's time stamp says when a packet arrived, so a late pass delays only packets that are
// already due.
type emulator struct {
	job      *job
	ends     [directions]*pathEnd // a datagram arrives at the end of its direction and leaves by the other end
	shapers  [directions]*testnet.Shaper
	line     testnet.Timeline[*datagram]
	wakePipe *os.File // nil if the emulator does not wake the sender
	load     *workload

	sent   [directions]pathCounters
	marked [directions][marks]bool
	at     [directions][marks]pathCounters
	last   [directions]int64 // when the last packet arrived
	late   time.Duration
	// lateCounted is late at the end of the counted time.
	lateCounted time.Duration
	out         [directions][]*datagram
	bottleneck  *bottleneck // nil unless the bottleneck is temporary, and before the start
}

func newEmulator(j *job, pulse *os.File) (*emulator, error) {
	o := &emulator{job: j, wakePipe: pulse, load: newWorkload(j.Cell.Rate, j.Seed)}
	if !j.Emulate {
		return o, nil
	}
	for way := range o.ends {
		var err error
		if o.ends[way], err = openPathEnd(); err != nil {
			o.close()
			return nil, err
		}
		begin := j.Cell
		if begin.temporaryBottleneck() {
			begin = begin.withoutBottleneck()
		}
		o.shapers[way] = testnet.NewShaper(begin.link(), j.Seed, uint64(way))
	}
	return o, nil
}

func (o *emulator) close() {
	for _, s := range o.ends {
		if s != nil {
			s.close()
		}
	}
}

// runEmulator runs a node process with roleEmulator.
func (n *node) runEmulator(ctx context.Context) error {
	var pulse *os.File
	if n.job.WakeSender {
		pulse = os.NewFile(wakeDescriptor, "pulse")
	}
	o, err := newEmulator(&n.job, pulse)
	if err != nil {
		return err
	}
	defer o.close()
	var m message
	if n.job.Emulate {
		m.Listening, m.Other = o.ends[toReceiver].addr, o.ends[toSender].addr
	}
	var peers order
	if err := n.parent.Ask(ctx, m, &peers); err != nil {
		return err
	}
	if n.job.Emulate {
		o.ends[toReceiver].peer, o.ends[toSender].peer = peers.Peer, peers.Other
	}
	starts, reports, done := make(chan int64, 1), make(chan report, 1), make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	go func() { // ends with ctx
		defer close(done)
		o.run(ctx, n.clock, starts, reports)
	}()
	defer func() { // the last pass still needs the sockets
		cancel()
		<-done
	}()
	var start order
	if err := n.parent.Ask(ctx, message{Ready: true}, &start); err != nil {
		return err
	}
	starts <- start.Start
	select {
	case r := <-reports:
		return n.parent.Finish(ctx, message{Report: &r})
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run makes a pass every grid until ctx ends. Its thread stays locked and ends with it.
func (o *emulator) run(ctx context.Context, c clock, starts <-chan int64, reports chan<- report) {
	runtime.LockOSThread()
	machine.Prefer(emulatorPriority)
	var start, from, to int64
	var used, spent usage
	const before, counting, counted, over = 0, 1, 2, 3
	phase := before
	for next := c.now(); ctx.Err() == nil; {
		sleepUntil(next)
		now := c.now()
		if start == 0 {
			select {
			case start = <-starts:
				from = start + int64(o.job.Warmup)
				to = from + int64(o.job.Cell.Duration)
				if o.job.Emulate && o.job.Cell.temporaryBottleneck() {
					o.bottleneck = newBottleneck(o.job.Cell, from)
				}
				next = start - (start-now)/int64(grid)*int64(grid) // aligned with the sender's schedule
			default:
			}
		} else {
			o.wakeSender(now - start)
		}
		switch {
		case phase == before && start != 0 && now >= from:
			phase, used, o.late = counting, readUsage(), 0
		case phase == counting && now >= to:
			phase, spent = counted, readUsage().minus(used)
			o.lateCounted = o.late
		case phase == counted && (o.complete() || now > to+int64(markTimeout)):
			phase = over
			reports <- o.report(spent)
		}
		if o.job.Emulate {
			o.pass(now)
		}
		for next += int64(grid); next <= now; {
			next += int64(grid)
		}
	}
}

// wakeSender wakes the sender if packets are due on its grid. Packets due a little later wait for the next call.
func (o *emulator) wakeSender(since int64) {
	since -= since % int64(grid)
	if o.wakePipe == nil || o.load.peek() > time.Duration(since) {
		return
	}
	for o.load.peek() <= time.Duration(since) {
		o.load.take()
	}
	_, _ = o.wakePipe.Write([]byte{1}) // a full pipe wakes the sender as well
}

// pass receives what has arrived and sends what is due.
func (o *emulator) pass(now int64) {
	if o.bottleneck != nil {
		o.bottleneck.update(now, o.shapers[:])
	}
	for way := range o.ends {
		o.ends[way].receive(func(p *datagram, from netip.AddrPort, came int64) {
			o.enqueue(way, p, from, came)
		})
	}
	for {
		p, ok := o.line.PopDue(time.Unix(0, now))
		if !ok {
			break
		}
		o.late = max(o.late, time.Duration(now-p.due))
		o.out[p.direction] = append(o.out[p.direction], p)
	}
	for way := range o.out {
		if len(o.out[way]) == 0 {
			continue
		}
		o.ends[directions-1-way].send(o.out[way])
		for i, p := range o.out[way] {
			o.ends[way].release(p)
			o.out[way][i] = nil
		}
		o.out[way] = o.out[way][:0]
	}
}

// enqueue puts a datagram in flight, or drops it.
func (o *emulator) enqueue(way int, p *datagram, from netip.AddrPort, came int64) {
	s := o.ends[way]
	if from != s.peer {
		if mark, ok := parseMark(p.buf[:p.n]); ok {
			o.marked[way][mark], o.at[way][mark] = true, o.sent[way]
		}
		s.release(p)
		return
	}
	came = max(came, o.last[way])
	o.last[way] = came
	count := &o.sent[way]
	count.Packets++
	count.Bytes += uint64(p.n)
	wait := o.shapers[way].Wait(time.Unix(0, came))
	due, v := o.shapers[way].Packet(time.Unix(0, came), p.n)
	if o.bottleneck != nil && way == toReceiver {
		o.bottleneck.packet(came, p.n, wait, v)
	}
	switch {
	case v == testnet.Lost:
		count.Lost++
	case v == testnet.Overflow || p.n > maxDatagram || o.line.Len() >= maxInFlight:
		count.Overflow++
	default:
		p.due, p.direction = due.UnixNano(), way
		o.line.Push(due, p)
		return
	}
	s.release(p)
}

func (o *emulator) complete() bool {
	for way := range o.marked {
		if o.ends[way] == nil {
			continue
		}
		for _, came := range o.marked[way] {
			if !came {
				return false
			}
		}
	}
	return true
}

func (o *emulator) report(spent usage) report {
	r := report{Usage: spent, Emulator: &emulatorReport{Missed: !o.complete(), LateMax: o.lateCounted}}
	if o.bottleneck != nil {
		r.Emulator.Bottleneck = o.bottleneck.report()
	}
	for way, s := range o.ends {
		if s == nil {
			continue
		}
		r.Emulator.Sent[way] = o.at[way][markEnd].minus(o.at[way][markBegin])
		r.SocketDrops += socketDrops(s.addr.Port()) + s.rejected
	}
	return r
}

// putMark and parseMark write and read the datagram of a mark.
func putMark(mark int) []byte { return append([]byte(markMagic), byte('0'+mark)) }

func parseMark(b []byte) (mark int, ok bool) {
	if len(b) != len(markMagic)+1 || string(b[:len(markMagic)]) != markMagic {
		return 0, false
	}
	mark = int(b[len(markMagic)]) - '0'
	return mark, mark >= 0 && mark < marks
}
