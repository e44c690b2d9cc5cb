// Package survey requests a view of every node of the mesh, and collects the responses that arrive in time. With it a console that is
// connected to one node shows all of them.
//
//	console ── Ask ──▶ Survey ─┬─ own View
//	                           ├─ cluster ──▶ node B: View
//	                           └─ cluster ──▶ node C: View
//
// A view is opaque to this package.
//
// # Entry points
//
// [New] creates a survey, which answers other nodes; [Survey.Ask] queries all nodes, and [Survey.AskUsage] does so for the
// histories of their load. [Deps] holds the functions of the node that it uses.
//
// # Goroutines
//
// None but those of the cluster.
//
// # Units and limits
//
// Config.Timeout limits the time for all answers together. Answers are reused for Config.Keep, so that ten open consoles cause no more
// requests than one. An answer has at most 1 MiB, a question at most 1 KiB, and it has to arrive within five seconds.
//
// # References
//
// proto/README.md.
package survey
