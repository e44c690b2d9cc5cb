// Package db is the mesh's database, which calls, accounts, timelines, usage and backups share.
//
//	user ─▶ writebehind.Queue ─▶ Router ─┬─▶ PostgreSQL, from every node
//	                                     └─▶ the leader ─▶ Raft log ─▶ the SQLite file of each voter
//
// This package decides where the database is, and takes requests there. Package sqldb has the engines and the
// migrations, package raft the replication, and package writebehind the queue in which rows wait while the database is
// away.
//
// # Replication
//
// The embedded database is a Raft group of its own (raft.Replica), whose state is an SQLite file (sqldb.File). The
// leader executes all requests. A write returns when a majority has it in its log, and a read waits for nobody.
//
// The group that owns rooms has a record that says which group is the mesh's database, and who is in it (placement.go).
// Each node compares its file with that, and starts, stops or sets aside its copy (copy.go). The mesh founds its first
// database when a request needs one. It never replaces a lost one by itself, but it goes on from the best copy that is
// left, or from a file that an operator offers (found.go). upgrade.go takes over the single file of release 0.4.
//
// A mesh can have several databases, each with a name, a folder and regions of its own.
//
// # Entry points
//
// [New], [DB.Run], [DB.HandOver]; [DB.Timelines], [DB.Usage], [DB.Dump]; [DB.Status]; [Create] and [CheckLast] for
// operators. A user with statements of its own adds a [Router], whose handler calls [DB.Local].
//
// # Goroutines
//
// Run has two, and one for the replica. With PostgreSQL, one runs while the database is being opened. Other nodes are
// answered in goroutines of the cluster.
//
// # Units and limits
//
// A message between nodes has at most 32 MiB. A request looks for a leader for four seconds. A node that sends a copy
// of the file needs the space for a second one.
package db
