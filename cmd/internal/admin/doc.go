// Package admin has the operator's commands: status, sessions, edges, projects, tokens, the CA, draining, backup and restore, and compositing.
//
// Names in a node's responses are chosen by users, so they are escaped before a terminal shows them (terminal.go).
package admin
