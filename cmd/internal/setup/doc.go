// Package setup has the commands that make a machine a node: init, join and invite, and that part of restore.
//
//	call.example.org         A   one or more nodes
//	edge.call.example.org    NS  call.example.org
//
// Every node serves the zone of the second record, so a joining machine has its name and certificate without a change of DNS.
//
// A command checks what it can before it writes, and removes what it has written if a later check fails. Once the node has started it stays,
// because it may be a voter by then.
package setup

import "github.com/spf13/cobra"

// Commands returns the commands.
func Commands() []*cobra.Command {
	return []*cobra.Command{newInitCommand(), newJoinCommand(), newInviteCommand()}
}
