package session

// Failures counts the legs that had a failure which their score may not show.
type Failures struct {
	Refused        int64 `json:"refused,omitempty"`
	NeverConnected int64 `json:"never_connected,omitempty"` // admitted, but media never connected
	Limited        int64 `json:"limited,omitempty"`         // video paused by the project's bit rate limit
	NodeFailed     int64 `json:"node_failed,omitempty"`     // node failed, or stopped under its client
}

// Add adds o, n times.
func (f *Failures) Add(o Failures, n int64) {
	f.Refused += n * o.Refused
	f.NeverConnected += n * o.NeverConnected
	f.Limited += n * o.Limited
	f.NodeFailed += n * o.NodeFailed
}

// Failures returns 1 for each kind of failure that the leg had.
func (l *Leg) Failures() (f Failures) {
	if l.Reason == Refused {
		f.Refused = 1
	}
	// An open leg that has just failed over also has an outage and no sample yet.
	if l.Reason == NeverConnected || l.Reason != "" && l.Totals.MeasuredMs == 0 && l.Totals.OutageMs > 0 {
		f.NeverConnected = 1
	}
	if l.Limited {
		f.Limited = 1
	}
	if l.NodeFailed || l.Reason == NodeStopped {
		f.NodeFailed = 1
	}
	return f
}
