package videoheader

// bitReader reads the header of a keyframe, the most significant bit first. Beyond the end it returns zeros and sets overrun.
type bitReader struct {
	b       []byte
	at      int // bits read
	overrun bool
}

// take reads n bits, at most 32.
func (r *bitReader) take(n int) (v uint32) {
	for range n {
		if r.skip(1); r.overrun {
			return 0
		}
		v = v<<1 | uint32(r.b[(r.at-1)/8]>>(-r.at&7)&1)
	}
	return v
}

func (r *bitReader) skip(n int) {
	r.at += n
	r.overrun = r.overrun || r.at > 8*len(r.b)
}

func (r *bitReader) flag() bool { return r.take(1) == 1 }

// golomb reads an unsigned Exp-Golomb code: ue(v) of H.264 §9.1, and uvlc() of AV1.
func (r *bitReader) golomb() uint32 {
	for zeros := range 32 {
		if r.flag() {
			return 1<<zeros - 1 + r.take(zeros)
		}
	}
	r.overrun = true
	return 0
}
