package cascade

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
)

// laneSet holds the lanes of a link. It is safe for concurrent use.
type laneSet struct {
	lanes      int           // maximum number; set before link.run
	lanesAsked atomic.Uint32 // number that the peer asks for

	laneMu   sync.Mutex
	attached []*sender.Lane // guarded by laneMu; at most one for each index
	ended    bool           // guarded by laneMu; no lane can be attached any more
	want     int            // guarded by laneMu; number of lanes to keep connected
	dialing  [maxLanes]bool // guarded by laneMu; dialLane runs for this index
}

// addLane adds a lane, starts to serve it, and closes an older one with the same index. It returns false if the link
// has ended.
func (s *laneSet) addLane(ln *sender.Lane, serve func()) bool {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	if s.ended {
		return false
	}
	if i := slices.IndexFunc(s.attached, func(old *sender.Lane) bool { return old.Index == ln.Index }); i >= 0 {
		_ = s.attached[i].Conn.Close(codeOK, "lane replaced")
		s.attached = slices.Delete(s.attached, i, i+1)
	}
	s.attached = append(s.attached, ln)
	serve() // closeLanes waits for the lock, and the end of the link for what was started before
	return true
}

// removeLane removes a lane that has ended.
func (s *laneSet) removeLane(ln *sender.Lane) {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	s.attached = slices.DeleteFunc(s.attached, func(other *sender.Lane) bool { return other == ln })
}

// closeLanes closes all lanes. None can be added afterwards.
func (s *laneSet) closeLanes() {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	s.ended = true
	for _, ln := range s.attached {
		_ = ln.Conn.Close(codeOK, "link closed")
	}
}

// laneStatus returns the number of lanes, the number wanted, and the rate that their congestion windows allow, 0 if
// unknown.
func (s *laneSet) laneStatus() (lanes, want int, room rate.Bitrate) {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	for _, ln := range s.attached {
		room += ln.Room()
	}
	return len(s.attached), s.want, room
}

// wantsLane reports whether a lane has to be dialled. If not, its dialLane ends.
func (s *laneSet) wantsLane(index int) bool {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	if index >= s.want || s.ended {
		s.dialing[index] = false
		return false
	}
	return true
}

// setLanes dials lanes up to n. It returns the others: they get no more packets, and are closed when their queues have
// been sent. Called by the dialling side only, while the link runs.
func (s *laneSet) setLanes(n int, dial func(index int)) (surplus []*sender.Lane) {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	if s.ended {
		return nil
	}
	s.want = n
	for i := range n {
		if !s.dialing[i] {
			s.dialing[i] = true
			dial(i)
		}
	}
	for _, ln := range s.attached {
		if ln.Index >= n && !ln.Retired.Swap(true) {
			surplus = append(surplus, ln)
		} else if ln.Index < n {
			ln.Retired.Store(false)
		}
	}
	return surplus
}

// unlimited reports whether the lanes have no congestion windows. A few lanes then carry everything.
func (s *laneSet) unlimited() bool {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	for _, ln := range s.attached {
		if !ln.Unlimited() {
			return false
		}
	}
	return len(s.attached) > 0
}

// attachedLanes returns the number of lanes.
func (s *laneSet) attachedLanes() int {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	return len(s.attached)
}

// roundTrip returns the smoothed round trip of the fastest lane, 0 before the first measurement.
func (s *laneSet) roundTrip() time.Duration {
	rtt, _ := s.nearest()
	return rtt
}

// nearest returns the smoothed round trip of the fastest lane and its mean deviation, 0 before the first measurement.
func (s *laneSet) nearest() (rtt, jitter time.Duration) {
	s.laneMu.Lock()
	defer s.laneMu.Unlock()
	for _, ln := range s.attached {
		if own := time.Duration(ln.RTT.Load()); own > 0 && (rtt == 0 || own < rtt) {
			rtt, jitter = own, time.Duration(ln.Jitter.Load())
		}
	}
	return rtt, jitter
}
