// Package store keeps users, devices, consents, links, calls and their quality in SQLite or PostgreSQL.
// The engines, the migrations and the dumps are in cluster/db/sqldb.
//
// # Entry points
//
// [Open] migrates the schema. [Store.Do] executes a [Request]. Requests and responses are plain data, so that a node can pass
// them to the node that keeps the SQLite file, and one round trip does all that a ring needs.
//
// A request reads and changes one project, and its names are those within that.
//
// # Goroutines
//
// Those of the engine, which Close ends. A Store is safe for concurrent use.
package store
