package bench

import "github.com/spf13/cobra"

// Commands returns the commands that measure a mesh.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newBenchCommand(),
		newChaosCommand(),
	}
}
