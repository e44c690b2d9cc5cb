// Package nodeapi connects a command to a running node.
//
// [Flags] select the node by --url or --config. [Client] sends requests with internal/apiclient, and turns a failure into advice and an
// exit code.
package nodeapi
