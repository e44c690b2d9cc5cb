// Package sqldb is an open database in SQLite or PostgreSQL, with one schema and one set of statements. It has the migrations of all tables, and the
// statements for timelines and usage. Those for calls are in services/calls/store.
//
// # Entry points
//
// [Open] migrates the schema. [Scope.Do] runs the statements of a [Session]. [Scope.Timelines] and [Usage] execute requests.
//
// Engine.Dump and [Dump] write all rows as text, and [Load] puts them into a database of either engine. Backups, restores and copies all use these.
// They take the tables and columns from the migrations, and refuse a type that they cannot carry.
//
// # Projects
//
// A request reads and changes one project, and its names are those within that. Its sessions know the project: scope.go has what their statements
// use. Every table has the column project, except that a block of a timeline belongs to its leg.
//
// # Replication
//
// A [File] is one copy of a replicated SQLite database, and [File.Lead] its Engine on the leader. The log has the
// statements that write, so each must do the same on every copy: no clock, no random number. A statement that
// returns rows must not write.
//
// # PostgreSQL
//
// The database may be on another continent, so round trips count. Statements wait in a session until a result is needed, and travel together.
// Requests that wait for a connection share its next round trips, and their transaction. The lookups of rings have two connections of their own,
// which stay open. Nothing is left in the server's session, so PgBouncer may give it to another client after each transaction.
//
// A connection is replaced, and its requests are repeated, if it is broken or its server refuses to write (SQLSTATE 25006, after a switch-over).
// When a write succeeds after that, the connections that only read are replaced too.
//
// # Timelines
//
// They are most of the rows, and no ring needs them. So they have connections of their own, and each of their statements is short: a transaction
// changes about 400 rows, a query reads a range of one index, and a sum is made of slices of time. With SQLite they pause between transactions.
//
// # Formats
//
// Each file in migrations is one format, and is never changed after a release. services/calls/store/testdata has a database of each format, which must open.
// The files in additions change nothing that an earlier release uses. They are counted apart from the format, so that release still opens the database.
//
// # Goroutines
//
// With SQLite those of database/sql. With PostgreSQL one for each of the nine connections, which Close ends. Load has one for its source.
// An Engine is safe for concurrent use.
//
// # References
//
// modernc.org/sqlite needs no C compiler, so the program stays one static file. pgx is the maintained driver of PostgreSQL. goose migrates both.
package sqldb
