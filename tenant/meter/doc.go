// Package meter counts what each project uses, by day and region, exactly enough to write bills from.
//
//	rooms, recordings, pushes ─ every second ─▶ counter of the day ─▶ unstored rows ─┬─ every second ─▶ a neighbour's unstored rows
//	                                                  │                              ├─ every 10 s ───▶ database
//	                                               metrics                           └─ until stored ──▶ file
//
// A counter belongs to one process and one day, and only grows. Of two copies of a row the larger one holds, so anybody may write a row twice or
// late. That is why the neighbour writes its copies without asking whether their node lives.
//
// A node that is killed loses the last second. Without a neighbour it loses the last ten. An idle node sends and writes nothing.
//
// # Entry points
//
// [New], [Meter.Run], [Meter.Pushed]; [Meter.Report] for the sums.
//
// # Goroutines
//
// [Meter.Run] counts and copies, and has one more goroutine that writes.
//
// # Units and limits
//
// Days are those of UTC by the node's clock. A node keeps at most 100,000 unstored rows, for 90 days. The database has a row for each day, project
// and process that served it; after 120 days one for each day, project and region. Only a node that writes on that 120th day adds them up.
package meter
