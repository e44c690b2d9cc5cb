// Package journal holds the timelines that a node writes, and gets them to the database and to an OpenTelemetry collector.
//
//	room ──▶ session.Log ── start, every 10 s, and end ─┬─▶ queue ── batches ──▶ database
//	                                                    └─▶ queue ── batches ──▶ collector: a log record for each entry
//
// A queue (package writebehind) has blocks, each with its leg. A block that has grown replaces its shorter copy, so a queue grows by what is
// measured, however long its destination is away. The database gets a block whole each time, and the collector only its new entries.
//
// The database gets nothing of a pinned room unless it is inside the pin. That is decided before each write, because a node may learn of a pin
// after a join, and the database may change its node.
//
// # Entry points
//
// [New], [Journal.Run]; [Journal.Open] for each leg; [Journal.Erase] and [Journal.Delete]; [Journal.Problem] for operators.
//
// # Goroutines
//
// Run collects from the logs. It starts one goroutine for each queue, and one that deletes expired timelines every hour. Apart from that one, all
// sleep while the node has no sessions.
//
// # Units and limits
//
// A queue takes about 64 MiB at most, and keeps nothing for longer than its project would. When it is full, it drops the oldest block of the project
// that takes the most. It waits a second for more before it writes, and after a failure up to 10 s. A batch has at most 500 blocks.
// Run ends within a second of its context.
//
// # References
//
// OTLP 1.x, "OTLP/HTTP Response": which requests are repeated.
package journal
