package admin

import "github.com/spf13/cobra"

// Commands returns the commands that operate a mesh.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newDrainCommand(),
		newUndrainCommand(),
		newReloadCommand(),
		newConfigCommand(),
		newNewDatabaseCommand(),
		newBackupCommand(),
		newBackupsCommand(),
		newRestoreCommand(),
		newCallsCommand(),
		newEdgeCommand(),
		newStatusCommand(),
		newSessionsCommand(),
		newProjectsCommand(),
		newUsersCommand(),
		newIngressCommand(),
		newOperatorsCommand(),
		newWebhooksCommand(),
		newTokenCommand(),
		newCACommand(),
		newComposeCommand(),
	}
}
