package serve

import "github.com/spf13/cobra"

// Commands returns the commands that run a node or prepare its start.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newServeCommand(),
		newCheckConfigCommand(),
		newMigrateCommand(),
		newGenerateKeysCommand(),
		newDoctorCommand(),
		newDevCommand(),
	}
}
