// Package limits bounds how fast clients may join a node, so that a storm of joins does not disturb running calls, and a program in a
// loop hurts only itself.
//
//	join ─▶ participant? ─▶ room? ─▶ address? ─▶ API key? ─▶ the node's turn ─▶ admitted
//	            │ above a limit: waits up to maxWait, otherwise refused with the name of the limit
//
// Each project has its own count of a participant, a room, an address and a key, and an equal share of the node's turns (shares.go).
// Its running calls have another. These rates are fixed: package overload finds out what the node can do at the moment.
//
// # Entry points
//
// Config and its DefaultConfig have all limits on clients, also those that other packages apply. New, Joins.Wait. NewRequests, Requests.AllowIn.
//
// # Goroutines
//
// None.
//
// # Units and limits
//
// Rates are per second. Ten seconds' worth may come at once, except for the node's turn. Each limit remembers at most maxTracked
// addresses, rooms, keys or participants, until their rate has recovered.
package limits
