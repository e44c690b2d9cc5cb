// Package store keeps users, devices, consents, links, calls and their quality in SQLite or PostgreSQL. The engines and the migrations are in
// cluster/db/sqldb, whose timelines, usage and dumps other programs reach through this package.
//
// # Entry points
//
// [Open] migrates the schema. [Store.Do] executes a [Request]. Requests and responses are plain data, so that a node can pass
// them to the node that keeps the SQLite file, and one round trip does all that a ring needs.
//
// [Store.Dump] and [Dump] write all rows as text, and [Load] puts them into a database of either engine.
//
// A request reads and changes one project, and its names are those within that.
//
// # Goroutines
//
// Those of the engine, which Close ends. A Store is safe for concurrent use.
package store
