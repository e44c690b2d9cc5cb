// Package gather decides how long packets gather before a node forwards them. Waking up and writing a message cost more than a
// further packet in it, so a longer window saves processor time and adds delay. The window is short on an idle node, where the
// time is free, and grows with the load.
//
//	window  Longest ┤            ┌──────
//	                │        ┌───┘
//	                │    ┌───┘
//	       Shortest ┼────┘
//	                └────┬───────┬────── share of the processors that forwarding takes
//	                  idleLoad busyLoad
//
// # Entry points
//
//   - Rule: the window for a load. It has no lock and no clock.
//   - Window: a node's Rule. The goroutines that forward packets tell it how long they worked, and read its length.
//
// A node has one Window. Packets of clients wait for it before they are read (sfu/transport), and packets of other nodes before
// they are sent to clients (sfu/media). So a packet waits once on each node, and the round trips of links do not include it.
//
// # Goroutines
//
// None.
//
// # Units and limits
//
// Times are monotonic durations of the caller. The load is the mean of about two seconds. In virtual time work takes no time, so
// the window stays at Shortest.
package gather
