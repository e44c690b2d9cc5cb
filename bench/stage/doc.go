// Package stage runs real servers, load generators and browsers in the hosts of an emulated network (bench/wan), and removes all of
// them afterwards.
//
//	stage.Up ─▶ hosts ─▶ Serve (a server, until it answers)
//	                  ─▶ Start (any program; each line of its output is passed on)
//	                  ─▶ Close (kills all programs, removes hosts and temporary files)
//
// # Entry points
//
// Up creates the network and a temporary folder. Serve starts a Server and waits for it. Start starts any other program. Until
// waits for a program to be ready. Wait waits for some time, or until a program fails. Sample is the report of a page of
// web/e2e/seen.mjs on the media it receives; Since and Window evaluate a sequence of them.
//
// # Goroutines
//
// Two per started program, which read its output and wait for its exit, and the router of bench/wan. Close waits for them.
//
// # Units and limits
//
// Those of bench/wan: Linux, root, /dev/net/tun, the ip command. Times of samples are milliseconds since 1970 by the machine's
// clock.
//
// # References
//
// W3C webrtc-stats (inbound-rtp).
package stage
