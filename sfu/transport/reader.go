package transport

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
	"github.com/meridian-sfu/meridian/sfu/internal/gather"
)

// readRetryDelay is the pause after a socket has returned an error.
const readRetryDelay = 10 * time.Millisecond

// Packets collect in a socket for a while and are then read in one batch. Reading each packet as it arrives would keep
// a processor busy with wake-ups (sfu/media/doc_design.go, "Packets gather"). These are the times of an idle node. A
// busy one adds the same to each of them (Flusher.Window).
const (
	minGather       = time.Millisecond        // while the processors are busy
	pollGather      = 1500 * time.Microsecond // while the socket is polled for media, on an idle node only
	MaxGather       = gather.Shortest
	minSecondGather = 300 * time.Microsecond // a shorter second pause is skipped
)

// manyRuns is the number of runs of packets in a batch from which on the reader polls the socket instead of waiting for
// it, as that is cheaper at high rates.
const manyRuns = 4

// A packet of burstBytes that has arrived within burstGap before it was read is probably followed by the rest of its frame. The reader then
// reads again, maxRereads times at most, because a frame that leaves in two rounds costs a further message for each viewer.
const (
	burstBytes = 600
	burstGap   = 100 * time.Microsecond
	maxRereads = 4
)

// bufferPerPacket is the size of a socket's buffer, in bytes, for each packet that may gather there because of a longer window. It
// is about twice what Linux charges for a packet, and allows 96 with the traditional net.core.rmem_max of 208 KiB.
const bufferPerPacket = 4400

// reader is a goroutine that reads a share of the packets of a Socket.
//
// Often the packet that wakes it is a report, or audio that is not forwarded. Once a batch has packets for clients,
// reader collects more until the first of them has waited for the window, and then has the workers send them all.
type reader struct {
	packetReader
	socket   *Socket
	flusher  *Flusher
	pause    *udpbatch.Pause
	stamped  bool                            // the system provides arrival times
	media    bool                            // the latest batch had packets for clients
	room     int                             // packets that may gather in the socket
	lookedAt time.Duration                   // when the socket was last read
	packets  int                             // read since the latest pause began
	extra    time.Duration                   // what the window adds to the pauses of this round
	runs     [udpbatch.ReadRuns]udpbatch.Run // of the latest read
}

// packetReader is a udpbatch.Reader or a udpbatch.PlainReader.
type packetReader interface {
	Stamp() bool
	Buffer() int
	Await() error
	Take() (int, error)
	More() bool
	Run(i int) udpbatch.Run
}

// Flusher connects the readers with the workers, so that packets are sent as soon as a batch was read.
type Flusher struct {
	Now       func() time.Duration // the clock of Packet.Arrival
	HasReady  func() bool          // a worker has packets to send
	Flush     func()               // makes the workers send now
	Window    *gather.Window       // says how long packets gather, and is told how long they take to read; may be nil
	Gathering atomic.Int32         // readers that are collecting packets after they have forwarded some; each calls flush
}

// run reads until the socket is closed.
func (r *reader) run() {
	r.stamped, r.room, r.pause = r.Stamp(), r.Buffer()/bufferPerPacket, new(udpbatch.Pause)
	if r.socket.plain == nil { // an emulated network may have a virtual clock, which the system's timers do not follow
		r.pause = udpbatch.NewPause()
	}
	defer r.pause.Close()
	many, late := false, false
	var before time.Duration // when the latest pause began
	for {
		var err error
		if !many {
			err = r.Await()
		}
		if err == nil {
			began, rest := r.flusher.Now(), MaxGather
			extra := r.flusher.Window.Extra(began)
			switch {
			case late:
				rest = minGather
			case many && r.media && extra == 0:
				rest = pollGather
			}
			r.extra = r.extraFor(extra, rest, r.packets, began-before)
			rest, before, r.packets = rest+r.extra, began, 0
			r.pause.Sleep(rest)
			late = r.flusher.Now()-began > rest+minGather/2
			many, err = r.gather(!late)
		}
		switch {
		case err == nil:
		case errors.Is(err, net.ErrClosed):
			return
		default:
			time.Sleep(readRetryDelay) // for example out of memory; the socket remains usable
		}
	}
}

// extraFor returns how much of the window's extra time a pause may take, after so many packets have arrived within a time. Where
// packets are dense, a long pause would overflow a small buffer.
func (r *reader) extraFor(extra, pause time.Duration, packets int, within time.Duration) time.Duration {
	if packets == 0 {
		return extra
	}
	return max(0, min(extra, within*time.Duration(r.room)/time.Duration(packets)-pause))
}

// gather reads all packets and has them sent. If patient, it first collects more while the first packet for a client
// may wait. It reports whether there were many runs.
func (r *reader) gather(patient bool) (many bool, err error) {
	defer r.flusher.Flush()
	if r.stamped { // without arrival times, the wait so far is unknown
		r.flusher.Gathering.Add(1)
		defer r.flusher.Gathering.Add(-1)
	}
	runs, first, err := r.takeAll()
	r.media = first > 0
	if patient && r.stamped && err == nil && runs < manyRuns && r.media {
		if left := first + MaxGather + r.extra - r.flusher.Now(); left >= minSecondGather {
			r.pause.Sleep(left)
			var more int
			more, _, err = r.takeAll()
			runs += more
		}
	}
	return runs >= manyRuns, err
}

// takeAll reads until the socket is empty, so that it does not overflow during the next pause. It returns the number of
// runs, and the arrival time of the first one after which a worker had packets to send; 0 if none had.
func (r *reader) takeAll() (runs int, first time.Duration, err error) {
	if r.socket.plain == nil { // on an emulated network, Take waits for a packet
		began := r.flusher.Now()
		defer func() {
			if first > 0 { // reports alone are no load: a longer window would delay a camera's viewers and save little
				r.flusher.Window.Worked(began, r.flusher.Now())
			}
		}()
	}
	for rereads := 0; ; {
		n, err := r.Take()
		if err != nil {
			return runs, first, err
		}
		now := r.flusher.Now()
		var wall time.Time
		if r.stamped {
			wall = time.Now()
		}
		for i := range n {
			r.runs[i] = r.Run(i)
		}
		sets := r.socket.workingSets(r.runs[:n])
		sets[0].Fetch()
		inBurst := false
		for i, run := range r.runs[:n] {
			if i+1 < n {
				sets[i+1].Fetch()
			}
			came := now
			if !run.Came.IsZero() { // the wall clock may have been set
				came -= min(max(wall.Sub(run.Came), 0), now-r.lookedAt)
			}
			inBurst = inBurst || len(run.Data) >= burstBytes && !run.Came.IsZero() && now-came < burstGap
			r.packets += (len(run.Data) + run.Segment - 1) / run.Segment
			r.socket.receive(run, came)
			if first == 0 && r.flusher.HasReady() {
				first = came
			}
		}
		switch runs += n; {
		case r.More():
		case inBurst && first > 0 && rereads < maxRereads:
			rereads++
		default:
			r.lookedAt = now
			return runs, first, nil
		}
	}
}
