// Package db is the mesh's database, which calls, timelines, usage and backups share.
//
//	user ─▶ writebehind.Queue ─▶ Router ─┬─▶ PostgreSQL, from every node
//	                                     └─▶ the host's SQLite file
//
// This package decides where the database is, and takes requests there. Package sqldb has the engines and the migrations, and package writebehind
// the queue in which rows wait while the database is away.
//
// # Placement
//
// The mesh chooses the host of the SQLite file when it first needs the database (host.go), and records that in Raft (placement.go). A file that is
// empty, unrelated or older than the latest checkpoint is refused (stamp.go, checkpoint.go). A mesh that stores only timelines depends on no node for
// them (interim.go).
//
// # Entry points
//
// [New], [DB.Run]; [DB.Timelines], [DB.Usage], [DB.Dump]; [Create] for operators. A user with statements of its own adds a [Router], whose
// handler calls [DB.Local], [DB.Wrote], and [DB.Checkpoint] before it acknowledges what no stale copy may undo.
//
// # Goroutines
//
// Run, and one while the database is being opened. Other nodes are answered in goroutines of the cluster.
//
// # Units and limits
//
// A message between nodes has at most 32 MiB. With a quorum, a checkpoint follows a noted write within a second.
package db
