package wan

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/machine"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// MaxInFlight is the largest number of packets the router holds. Further packets are dropped and counted as overflow.
const MaxInFlight = 1 << 17

const (
	maxPacket = 2000 // bytes of an IP packet
	batchSize = 64   // packets processed under one lock
	perPass   = 1024 // packets read from one host before the next host
)

// packet is an IP packet in flight.
type packet struct {
	path *path
	to   int // destination host
	n    int
	buf  [maxPacket]byte
}

// path is one direction between two hosts.
type path struct {
	shaper  *testnet.Shaper // guarded by router.mu
	stats   testnet.Stats   // guarded by router.mu
	bytes   int64           // guarded by router.mu; bytes sent so far
	blocked bool            // guarded by router.mu
	cut     bool            // guarded by router.mu; separated by a partition
}

// router carries packets between devices. Only its own goroutine reads, writes and schedules.
type router struct {
	devices  []int           // file descriptors, non-blocking, by host
	hosts    map[[4]byte]int // guarded by mu; hosts by address
	waiter   *waiter
	tick     time.Duration
	cpu      atomic.Int64 // nanoseconds
	unrouted atomic.Uint64
	done     chan struct{}

	mu    sync.Mutex
	tap   func(from, to int, ip []byte) // guarded by mu; may be nil
	paths []path                        // guarded by mu; from*len(devices)+to

	line  testnet.Timeline[*packet] // packets in flight
	free  []*packet
	batch []*packet
}

// newRouter takes ownership of devices: it closes them if it fails, and otherwise when the router is closed.
func newRouter(devices []int, at map[[4]byte]int, tick time.Duration, shaper func(from, to int) *testnet.Shaper) (*router, error) {
	w, err := newWaiter(devices)
	if err != nil {
		for _, fd := range devices {
			_ = closeDevice(fd)
		}
		return nil, err
	}
	n := len(devices)
	r := &router{devices: devices, hosts: at, waiter: w, tick: tick, done: make(chan struct{}), paths: make([]path, n*n)}
	r.each(func(from, to int, p *path) { p.shaper = shaper(from, to) })
	go r.run()
	return r, nil
}

func (r *router) path(from, to int) *path { return &r.paths[from*len(r.devices)+to] }

func (r *router) each(f func(from, to int, p *path)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.paths {
		f(i/len(r.devices), i%len(r.devices), &r.paths[i])
	}
}

// run makes at most one pass per tick: a single packet is read at once, a stream of packets shares wake-ups.
func (r *router) run() {
	defer close(r.done)
	// The thread's CPU time is the router's. The goroutine never unlocks it, so the thread ends with its priority.
	runtime.LockOSThread()
	machine.Prefer(1)     // programs in the hosts must not delay their network
	before := threadCPU() // the thread may have run other goroutines before
	for passes := 0; ; passes++ {
		wait := time.Duration(-1) // until a packet arrives
		if next, ok := r.line.Next(); ok {
			wait = max(time.Until(next), 0)
		}
		if !r.waiter.waitForPackets(wait) {
			break
		}
		start := time.Now()
		more := false
		for host := range r.devices {
			if r.waiter.readable(host) {
				more = r.read(host) || more
			}
		}
		r.write(time.Now())
		if passes%16 == 0 {
			r.cpu.Store(int64(threadCPU() - before))
		}
		if rest := r.tick - time.Since(start); rest > 0 && !more && !r.waiter.sleep(rest) {
			break
		}
	}
	r.waiter.close()
	for _, fd := range r.devices {
		_ = closeDevice(fd)
	}
}

// read reads what a host has sent. It reports whether there may be more.
func (r *router) read(host int) bool {
	for range perPass / batchSize {
		r.batch = r.batch[:0]
		for len(r.batch) < batchSize {
			p := r.get()
			p.n = readDevice(r.devices[host], p.buf[:])
			if p.n <= 0 {
				r.free = append(r.free, p)
				break
			}
			r.batch = append(r.batch, p)
		}
		r.accept(host, time.Now()) // A time from before the reading would make the packets that were sent since early.
		if len(r.batch) < batchSize {
			return false
		}
	}
	return true
}

// accept decides which packets of the batch are delivered, and when.
func (r *router) accept(host int, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.batch {
		addr, ok := destination(p.buf[:p.n])
		to, known := r.hosts[addr]
		if !ok || !known {
			r.unrouted.Add(1)
			r.free = append(r.free, p)
			continue
		}
		p.to, p.path = to, r.path(host, to)
		p.path.bytes += int64(p.n)
		if r.tap != nil {
			r.tap(host, to, p.buf[:p.n])
		}
		if p.path.blocked || p.path.cut {
			p.path.stats.Blocked++
			r.free = append(r.free, p)
			continue
		}
		due, v := p.path.shaper.Packet(now, p.n)
		if v == testnet.Pass && r.line.Len() >= MaxInFlight {
			v = testnet.Overflow
		}
		switch v {
		case testnet.Lost:
			p.path.stats.Lost++
			r.free = append(r.free, p)
		case testnet.Overflow:
			p.path.stats.Overflow++
			r.free = append(r.free, p)
		default:
			r.line.Push(due, p)
		}
	}
}

// write delivers packets that are due.
func (r *router) write(now time.Time) {
	for {
		r.batch = r.batch[:0]
		r.mu.Lock()
		for len(r.batch) < batchSize {
			p, ok := r.line.PopDue(now)
			if !ok {
				break
			}
			if p.path.blocked || p.path.cut {
				p.path.stats.Blocked++
				r.free = append(r.free, p)
				continue
			}
			p.path.stats.Passed++
			r.batch = append(r.batch, p)
		}
		r.mu.Unlock()
		for _, p := range r.batch {
			if !writeDevice(r.devices[p.to], p.buf[:p.n]) {
				r.countUnreachable(p.path)
			}
		}
		r.free = append(r.free, r.batch...)
		if len(r.batch) < batchSize {
			return
		}
	}
}

func (r *router) countUnreachable(p *path) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p.stats.Passed--
	p.stats.Unreachable++
}

func (r *router) get() *packet {
	n := len(r.free) - 1
	if n < 0 {
		return new(packet)
	}
	p := r.free[n]
	r.free = r.free[:n]
	return p
}

// destination returns the destination address of an IPv4 packet.
func destination(b []byte) (addr [4]byte, ok bool) {
	if len(b) < 20 || b[0]>>4 != 4 {
		return addr, false
	}
	return [4]byte(b[16:20]), true
}

// close stops the goroutine and waits for it.
func (r *router) close() {
	r.waiter.stop()
	<-r.done
}
