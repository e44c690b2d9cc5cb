package meshnet

const (
	maxBatch      = 64        // packets per batch
	maxBatchBytes = 65_000    // bytes per batch: a message with segments must fit into a UDP datagram
	batchCapacity = 64 << 10  // capacity of a batch's buffer
	maxDirect     = 1500 - 48 // largest direct packet in bytes of UDP payload, for IPv6 over Ethernet
)

// run is a part of a batch that can be sent as one message with segments (UDP GSO): packets of equal size, except that the last may
// be shorter.
type run struct {
	start, end int // offsets in the batch's buffer
	size       int // of each packet but the last, bytes
	closed     bool
}

// batch collects encrypted packets back to back. Its buffer is allocated at first use.
type batch struct {
	buf  []byte
	runs []run
	n    int // packets
}

// fits reports whether a packet of size bytes can be added.
func (b *batch) fits(size int) bool { return b.n < maxBatch && len(b.buf)+size <= maxBatchBytes }

func (b *batch) allocate() {
	if b.buf == nil {
		b.buf = make([]byte, 0, batchCapacity)
		b.runs = make([]run, 0, maxBatch)
	}
}

// grew records that a packet of size bytes was appended to buf.
func (b *batch) grew(size int) {
	b.n++
	end := len(b.buf)
	if len(b.runs) > 0 {
		if r := &b.runs[len(b.runs)-1]; !r.closed && size <= r.size {
			r.end, r.closed = end, size < r.size
			return
		}
	}
	b.runs = append(b.runs, run{start: end - size, end: end, size: size})
}

func (b *batch) reset() {
	b.buf, b.runs, b.n = b.buf[:0], b.runs[:0], 0
}
