package call

import "time"

// Milestone is a step of a call that its backend is told of. Each happens at most once.
type Milestone struct {
	Name string // call_ringing, call_answered or call_ended
	At   time.Time
}

// Milestones returns those that the call has passed, oldest first. A later record of the call has the same ones, and perhaps more.
func (c *Call) Milestones() (passed []Milestone) {
	if c.Outcome != Outcome(Busy) && c.Link == "" { // The one ends before it rings, and the other starts without a ring.
		passed = append(passed, Milestone{"call_ringing", c.StartedAt})
	}
	if !c.AnsweredAt.IsZero() {
		passed = append(passed, Milestone{"call_answered", c.AnsweredAt})
	}
	if c.State == Ended {
		passed = append(passed, Milestone{"call_ended", c.EndedAt})
	}
	return passed
}
