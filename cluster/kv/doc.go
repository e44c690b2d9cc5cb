// Package kv is the mesh's key-value store: small records in Raft, which every node has in memory.
//
//	Put, Update, Delete ─▶ Log (package raft) ─▶ each voter's Table ─▶ each node's Store ─┬─▶ Get, All, Watch
//	                        ▲                                                             └─▶ its copy on disk
//	                        └── pending: what a node knows, and the group lacks ◀── Offer, a copy, a former group
//
// A key's first part, up to the slash, names its space. Each user of the store has one, with a quota of bytes
// (spaces.go). A read never blocks, and may lag: after Sync it has all that was committed before.
//
// # Restores, and groups that meet
//
// A backup has no Raft log, and a node that leaves its group for another sets its log aside. So each node keeps a copy
// of some spaces (file.go), and gives a group what that lacks (pending.go). A copy never replaces a record of the
// group, except by a higher version in a space whose versions only grow.
//
// # Upgrade from 0.4
//
// While a mesh has a node of 0.4, the log has that release's format, and the store translates (release04.go). Then
// one command converts the table, and there is no way back. See [Store.Upgraded].
//
// # Goroutines
//
// Run has two: one commits what is pending, one writes the copy. Both sleep while nothing is to be done.
//
// # Units and limits
//
// A key has at most 128 bytes of UTF-8, and a value 64 KiB. A change costs the logarithm of the number of records.
// A record takes about 100 bytes of memory besides its key and value, and twice that on a voter.
package kv
