package call

// Reconcile returns the version of a call that has won against another, with the answer or the hang-up that only the other has. changed is false if
// it lacks neither. A call that has ended stays so.
func Reconcile(lost, won *Call) (c Call, changed bool) {
	lostAnswered, wonAnswered := !lost.AnsweredAt.IsZero(), !won.AnsweredAt.IsZero()
	// A node that is cut off also ends calls by a timeout, which no user was promised.
	hungUp := lost.State == Ended && !lost.timedOut()
	if changed = lostAnswered && !wonAnswered || lostAnswered == wonAnswered && hungUp && (won.State != Ended || won.timedOut()); !changed {
		return won.Clone(), false
	}
	if c = lost.Clone(); won.State == Ended {
		at, cause := won.EndedAt, ConnectionLost
		if at.Before(c.ChangedAt) {
			at = c.ChangedAt
		}
		if won.Cause != "" {
			cause = won.Cause
		}
		c.End(Failed, cause, at)
	}
	c.Version = max(c.Version, won.Version) + 1
	return c, true
}

func (c *Call) timedOut() bool {
	return c.Outcome == Failed && !c.HungUp || c.Outcome == Outcome(Missed)
}
