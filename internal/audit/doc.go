// Package audit records who changed what, when and from where. It writes one line of JSON for each change requested by a person, an
// application or a node, whether it succeeded or failed.
//
//	{"time":"2026-05-04T10:11:12.345678Z","msg":"audit","node":"us-east-1","project":"default","actor":"key:app","identity":"",
//	 "address":"203.0.113.9","action":"participant.remove","object":"room/standup/participant/bob","change":"","outcome":"ok","request":"RQ_…"}
//
// Every line has all fields. Lines never contain secrets, tokens, metadata or messages: callers name what was changed, not its
// contents.
//
//	Log.Add ─▶ queue ─┬─▶ outbox on disk ─▶ Store.Run ─▶ the mesh's database
//	                  └─▶ audit.file, or without people the node's log
//
// Lines are JSON, whatever the format of the node's log. If too many are queued, the newest are dropped, so that nobody can
// displace earlier lines by causing more.
//
// # Entry points
//
// [New], [Log.Run], [Log.Add], [Log.EraseEarlier]; [Destination]. [NewStore], [Store.Run], [Store.Find], [Store.Erase].
// Actions are the constants of this package; docs/operations/audit.md explains each (verified by a test).
//
// # Goroutines
//
// Log.Run writes the lines, and Store.Run sends them. Add is safe for concurrent use and never blocks.
//
// # Units and limits
//
// A value has at most 256 bytes. At most 1024 lines are queued; more are dropped, as are lines of unauthenticated
// callers beyond ten a second or 10,000 a day. Dropped lines are counted and reported in a line of their own
// (audit.lost). Up to 8 MiB of lines wait for a destination that fails, such as a full disk. The outbox is bounded by
// its disk.
package audit
