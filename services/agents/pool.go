package agents

import (
	"math"
	"slices"
	"time"
)

const (
	maxStrikes  = 3           // failed jobs in a row, after which other workers come first for a while
	maxFailed   = 64          // jobs that are remembered for a worker
	passOver    = time.Minute // that while; doubled with each further failure
	maxPassOver = time.Hour
	maxOffers   = 16 // open at a worker at a time
)

// record is what a node knows of one of its workers. It is pure data.
type record struct {
	id     string
	group  group
	load   float32 // as reported, 0 to 1
	full   bool    // takes no jobs, as reported
	offers int     // waiting for its answer
	given  int     // jobs since its latest report of the load

	failed  []string  // the latest jobs at which it has failed
	strikes int       // jobs in a row that it took without joining, or whose offer it did not answer
	restsTo time.Time // until then other workers come first
}

// capacity returns how free a worker is: 1 without load, 0 if it gets no jobs. Jobs that its reported load cannot contain yet count a little, so
// that many rooms which start at once do not go to one worker.
func (r *record) capacity() float32 {
	if r.full || r.offers >= maxOffers {
		return 0
	}
	return max(0, 1-r.load-0.02*float32(r.given))
}

// report takes the worker's own words about its load. It returns false for a load that cannot be: the worker then gets no jobs until it reports a
// valid one.
func (r *record) report(load float32, full bool) bool {
	valid := !math.IsNaN(float64(load)) && !math.IsInf(float64(load), 0) && load >= 0
	r.given, r.full = 0, full
	if !valid {
		load = 1
	}
	r.load = min(load, 1)
	return valid
}

// fail notes that a job has failed at the worker. It reports whether that is the first time.
func (r *record) fail(job string) bool {
	if slices.Contains(r.failed, job) {
		return false
	}
	r.failed = append(r.failed[max(0, len(r.failed)-maxFailed+1):], job)
	return true
}

// strike notes that the worker has left a job undone, and returns for how long other workers come first for all jobs. Each job counts once,
// because the fault may be the job's.
func (r *record) strike(now time.Time, job string) (rest time.Duration) {
	if !r.fail(job) {
		return 0
	}
	if r.strikes++; r.strikes >= maxStrikes {
		rest = min(passOver<<min(r.strikes-maxStrikes, 10), maxPassOver)
		r.restsTo = now.Add(rest)
	}
	return rest
}

// succeed notes that an agent of the worker has joined its room, or has finished its job.
func (r *record) succeed() { r.strikes, r.restsTo = 0, time.Time{} }

// reliable reports whether the worker is among the first to be asked for a job. The others get it only if none of these takes it.
func (r *record) reliable(now time.Time, job string) bool {
	return !now.Before(r.restsTo) && !slices.Contains(r.failed, job)
}

// pick selects a worker of the group that has not been tried. random is from 0 to 1: the chance of a worker grows with its free capacity, so that a
// worker which claims to have no load does not get everything.
func pick(all []*record, g group, tried []string, random float32) *record {
	var sum float32
	var candidates []*record
	for _, r := range all {
		if free := r.capacity(); r.group == g && free > 0 && !slices.Contains(tried, r.id) {
			candidates = append(candidates, r)
			sum += free
		}
	}
	at := random * sum
	for _, r := range candidates {
		if at -= r.capacity(); at <= 0 {
			return r
		}
	}
	if len(candidates) > 0 {
		return candidates[len(candidates)-1] // rounding
	}
	return nil
}

// groups returns the capacity of each group, for the other nodes.
func groups(all []*record) map[group]float32 {
	out := make(map[group]float32)
	for _, r := range all {
		out[r.group] = max(out[r.group], r.capacity())
	}
	return out
}
