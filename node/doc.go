// Package node assembles a node of the mesh: it checks the configuration, builds the parts in order, and starts and
// stops them.
//
//	clients ─ws─▶ signal ─▶ admission ─▶ localroom ─┬─▶ sfu ─▶ cascade ─QUIC─▶ other nodes
//	                                                └─▶ directory ─▶ raft ─▶ gossip: the members
//
// Start at assemble.go. It builds these layers, each by its constructor from those before it:
//
//	process.go     the configuration, logs and API keys
//	mesh.go        the mesh network, gossip, cluster, Raft, node certificates, revocations, projects
//	media.go       rooms, the directory, the cascade, the SFU, TURN, edge selection
//	names.go       certificates for clients, DNS, the advertised addresses
//	services.go    webhooks, reloads, readiness, the database, timelines, recordings, calls, broadcasts
//	entry.go       admission, agents, ingress, signalling, WHIP
//	operations.go  drain, backups, status, the API
//	http.go        the HTTP server
//
// What involves several components is in packages under internal, none of which imports this one: admission, drain,
// edge, load, roomsapi, status, and bridge with the adapters between services and rooms. What stays here works on the
// Config: its validation, reloads, API keys, the public address, and the checks of 'meridian doctor'.
//
// # Entry points
//
//   - Config, New, Run: a node, from its configuration to its shutdown.
//   - DryRun, Examine: checks of a configuration, without joining the mesh.
//
// # Goroutines
//
//   - Run: one for each of assembly.components, stopped in the reverse order of their start.
//
// # References
//
// ARCHITECTURE.md.
package node
