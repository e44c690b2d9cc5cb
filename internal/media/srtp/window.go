package srtp

// WindowSize is how many indices behind the newest one a packet may still be sealed or opened. It covers late
// packets, and retransmissions of all the video that is cached.
const WindowSize = 512

// Window ensures that each SRTP index of an SSRC (RFC 3711 §3.3.1: the 48-bit sequence number) is sealed once, or
// opened once (replay protection, §3.3.2). The zero value is empty.
type Window struct {
	begun  bool
	oldest uint64 // the lowest index ever taken
	newest uint64
	done   [WindowSize / 64]uint64 // a bit for each index, by index mod WindowSize
	barred [2]uint64               // range [from, to) of the indices taken before a restart
}

// Has reports whether an index was taken, or is too old to tell.
func (x *Window) Has(index uint64) bool {
	if x.barred[0] <= index && index < x.barred[1] {
		return true
	}
	if !x.begun || index > x.newest {
		return false
	}
	return x.newest-index >= WindowSize || x.done[index/64%uint64(len(x.done))]&(1<<(index%64)) != 0
}

// Take marks an index as taken. It returns false if the index was taken before.
func (x *Window) Take(index uint64) bool {
	if x.Has(index) {
		return false
	}
	if !x.begun {
		x.oldest = index
	}
	x.oldest = min(x.oldest, index)
	switch {
	case !x.begun || index >= x.newest+WindowSize:
		x.begun, x.newest, x.done = true, index, [len(x.done)]uint64{}
	case index > x.newest:
		for i := x.newest + 1; i <= index; i++ {
			x.done[i/64%uint64(len(x.done))] &^= 1 << (i % 64)
		}
		x.newest = index
	}
	x.done[index/64%uint64(len(x.done))] |= 1 << (index % 64)
	return true
}

// Precedes reports whether an index is older than the window and lower than all that were taken, so that it cannot be a
// replay.
func (x *Window) Precedes(index uint64) bool {
	return x.begun && index < x.oldest && x.newest-index >= WindowSize
}

// Restart begins a new window at an index that precedes the old one. Indices taken before remain taken. It returns the
// one that would have followed them.
func (x *Window) Restart(index uint64) (next uint64) {
	next = x.newest + 1
	*x = Window{barred: [2]uint64{x.oldest, max(next, x.barred[1])}}
	x.Take(index)
	return next
}

// Newest returns the highest index that was taken, or 0.
func (x *Window) Newest() uint64 { return x.newest }

// Continue makes an empty window go on after an index that another node has reached: that and all lower ones count as taken.
func (x *Window) Continue(index uint64) {
	x.Take(index)
	x.barred = [2]uint64{0, index + 1}
	x.oldest = 0
}

// Guess returns the most likely index of a sequence number (RFC 3711 §3.3.1): in cycle 0 for the first packet, then the
// one nearest to the newest index.
func (x *Window) Guess(sequenceNumber uint16) uint64 {
	if !x.begun {
		return uint64(sequenceNumber)
	}
	const cycle, half = 1 << 16, 1 << 15
	newest := uint16(x.newest)
	index := x.newest - uint64(newest) + uint64(sequenceNumber)
	switch {
	case newest < half && int(sequenceNumber)-int(newest) > half && index >= cycle:
		return index - cycle
	case newest >= half && int(newest)-half > int(sequenceNumber):
		return index + cycle
	}
	return index
}
