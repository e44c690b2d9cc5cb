package rtpstream

// run is a range of the outgoing stream in which all packets have the same mapping. It extends to the start of the next run. Runs
// are the only record of what was sent. A record per packet would take 12 kB for each camera and subscriber, and a node has
// thousands of rewriters.
//
//	in   41 42 43 44 45 46 47 48     44 and 45 were left out on purpose, 47 was lost
//	out   9 10 11       12 13 14
//	run  from 41, −32 │ from 46, −34
type run struct {
	from uint64 // ExtSeq of the packet that has, or would have, the first number of the run
	m    mapping
}

// begins returns the first outgoing sequence number of the run.
func (x *run) begins() uint64 { return x.from + x.m.seq }

// fewRuns is the number of runs a rewriter has built-in memory for; a power of two. Most streams never need more.
const fewRuns = 4

// run returns the i-th newest run.
func (r *Rewriter) run(i int) *run {
	if i == 0 {
		return &r.head
	}
	return r.slot(i)
}

func (r *Rewriter) slot(i int) *run { return &r.runs[(r.newest-i)&(len(r.runs)-1)] }

// pop removes the newest run.
func (r *Rewriter) pop() {
	r.head = *r.slot(1)
	r.newest, r.numRuns, r.currentRuns = r.newest-1, r.numRuns-1, r.currentRuns-1
}

// push starts a run, replacing the newest one if that is still empty. The oldest run is forgotten once all of its packets are older
// than the history. Every run but the newest has a packet, so the number of runs hardly exceeds the length of the history.
func (r *Rewriter) push(n run) {
	if r.numRuns > 0 && r.head.begins() == n.begins() {
		r.head = n
		r.currentRuns = max(r.currentRuns, 1)
		return
	}
	if r.numRuns == len(r.runs) {
		if r.run(r.numRuns-2).begins()+uint64(r.cfg.History) > n.begins() {
			runs := make([]run, 2*r.numRuns)
			for i := range r.numRuns {
				runs[r.numRuns-1-i] = *r.run(i)
			}
			r.runs, r.newest = runs, r.numRuns-1
		} else {
			r.numRuns--
		}
	}
	*r.slot(0), r.head = r.head, n
	r.newest = (r.newest + 1) & (len(r.runs) - 1)
	r.numRuns++
	r.currentRuns = min(r.currentRuns+1, r.numRuns)
}

// late maps a packet that belongs before the newest one sent.
func (r *Rewriter) late(p *Packet) (Rewritten, bool) {
	next := r.last.extSeq + 1
	for i := range r.currentRuns {
		x := r.run(i)
		if x.m.encoding != paddingOnly && x.from <= p.ExtSeq {
			w := r.mapped(p, &x.m)
			// Otherwise it was left out, or is older than the history.
			return w, w.ExtSeq < next && r.last.extSeq-w.ExtSeq < uint64(r.cfg.History)
		}
		next = x.begins()
	}
	return Rewritten{}, false
}

// place returns the mapping and the extended value of an outgoing sequence number. It returns false if the number is older than the
// history.
func (r *Rewriter) place(sequenceNumber uint16) (m mapping, extSeq uint64, ok bool) {
	behind := uint64(uint16(r.last.extSeq) - sequenceNumber)
	if !r.started || behind >= uint64(r.cfg.History) {
		return m, 0, false
	}
	if extSeq = r.last.extSeq - behind; extSeq < r.forgotten {
		return m, 0, false
	}
	for i := range r.numRuns {
		if x := r.run(i); x.begins() <= extSeq {
			return x.m, extSeq, !x.m.replayed || i < r.currentRuns && r.replay.frames != nil
		}
	}
	return m, 0, false
}

// Origin returns the packet that was sent under a sequence number, even if it was lost before it reached this node. It returns
// false if the number is older than the history.
func (r *Rewriter) Origin(sequenceNumber uint16) (encoding uint8, extSeq uint64, ok bool) {
	m, out, ok := r.place(sequenceNumber)
	if !ok || m.encoding == paddingOnly {
		return 0, 0, false
	}
	return m.encoding, out - m.seq, true
}

// Again maps p exactly as when it was first sent under the sequence number. p must be the packet returned by Origin.
func (r *Rewriter) Again(sequenceNumber uint16, p *Packet) (Rewritten, bool) {
	m, out, ok := r.place(sequenceNumber)
	if !ok || m.encoding != p.Stream.Encoding || out-m.seq != p.ExtSeq {
		return Rewritten{}, false
	}
	return r.mapped(p, &m), true
}
