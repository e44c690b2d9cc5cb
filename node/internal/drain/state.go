package drain

import "sync/atomic"

// State says whether the node is draining. It is apart from the Drainer, its only writer, because parts that the
// Drainer builds on read it. Its zero value is ready.
type State struct{ active atomic.Bool }

// Active reports whether the node is draining.
func (s *State) Active() bool { return s.active.Load() }
