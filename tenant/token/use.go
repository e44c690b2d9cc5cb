package token

// Use is what the bearer of a participant's token wants to do in its room. A valid token may be refused for one use and not for another, as when its
// call has ended.
type Use uint8

// The uses.
const (
	Join    Use = iota // to join, to resume, or to stay in the room
	Route              // to get an edge, and the same token for it
	Act                // to answer for a recording
	Review             // to list the room's recordings
	Discard            // to delete one of them
	Record             // to start or stop one
	Obtain             // as Route, but from a node that gives tokens to anybody
)
