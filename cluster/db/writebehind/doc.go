// Package writebehind is the queue in which calls, timelines and usage wait for the database.
//
//	Put ─▶ Queue ── Take ─▶ write ─┬─ success ─▶ Ack: the row leaves, unless it has changed meanwhile
//	                               └─ failure:   the row keeps its place
//
// A [Queue] has the latest row of each key, so it grows with the keys, however long the database is away. A row is written at least once, unless it
// is deleted or the queue overflows. So writes must be idempotent.
//
// A [Writer] runs one write at a time, which keeps an earlier row of a key from overtaking a later one. One write may take from several queues.
//
// # Goroutines
//
// None besides [Writer.Run]. The owner of a Queue guards it with the lock of its own state, so that an erasure finds a row in one or the other.
package writebehind
