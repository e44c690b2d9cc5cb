package bwe

import (
	"math/rand/v2"
	"time"
)

// scheduler simulates a program that sometimes gets no processor time: once in each period of 5/4 of maxSleep, for 5 ms to maxSleep.
type scheduler struct {
	maxSleep time.Duration // 0: the program always runs
	seed     uint64
}

// sleep returns the pause in the period that contains the given time.
func (s scheduler) sleep(at time.Duration) (from, until time.Duration) {
	if s.maxSleep == 0 {
		return 0, 0
	}
	span := s.maxSleep * 5 / 4
	slot := at / span
	r := rand.New(rand.NewPCG(s.seed, uint64(slot)))
	long := 5*ms + time.Duration(r.Int64N(int64(s.maxSleep-5*ms)))
	from = slot*span + time.Duration(r.Int64N(int64(span-long)))
	return from, from + long
}

// wake returns when the program does the work that is due at a given time.
func (s scheduler) wake(at time.Duration) time.Duration {
	if from, until := s.sleep(at); at >= from && at < until {
		return until
	}
	return at
}

// interrupted reports whether a pause begins within 5 ms before a given time, in the middle of the work that is due then.
func (s scheduler) interrupted(at time.Duration) bool {
	from, until := s.sleep(at)
	return at >= from && at < until && at < from+5*ms
}
