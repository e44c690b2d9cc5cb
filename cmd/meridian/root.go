package main

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// version is set by the linker (make build). Otherwise it is Go's build information: a tag or commit with 'go install' and in a
// checkout.
var version = "dev"

func init() {
	if info, ok := debug.ReadBuildInfo(); ok && version == "dev" && info.Main.Version != "" && info.Main.Version != "(devel)" {
		version = info.Main.Version
	}
}

// executable returns the path of this program, for commands that start it again.
func executable() string {
	self, err := os.Executable()
	if err != nil {
		return os.Args[0]
	}
	return self
}

// Exit codes: 0 success, 1 other errors, 2 wrong usage or configuration, 3 the mesh could not be reached, and exitIncomplete.
const (
	exitUsage       = 2
	exitUnreachable = 3
)

// exitError is an error with an exit code.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func usageError(format string, args ...any) error {
	return &exitError{exitUsage, fmt.Errorf(format, args...)}
}

func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "meridian",
		Short: "One call, every continent: a self-hosted, edge-distributed SFU mesh",
		Long: `Meridian is a mesh of Selective Forwarding Units. Every region runs the same program. Nodes find each other, assign an owner to
every room, and send each track once to every region that watches it. LiveKit client SDKs connect without changes.

Try it:        meridian dev
Run a node:    meridian ca init && meridian ca issuer && meridian serve --config meridian.yaml   (mesh.issuer: issuer.pem)
Move over:     meridian serve --config livekit.yaml`,
		Version:       versionText(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.NoArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetVersionTemplate("meridian {{.Version}}\n")
	root.SetOut(os.Stdout) // by default cobra prints to standard error
	root.AddCommand(
		newServeCommand(),
		newCheckConfigCommand(),
		newMigrateCommand(),
		newGenerateKeysCommand(),
		newDoctorCommand(),
		newDrainCommand(),
		newUndrainCommand(),
		newNewDatabaseCommand(),
		newBackupCommand(),
		newRestoreCommand(),
		newCallsCommand(),
		newDevCommand(),
		newEdgeCommand(),
		newStatusCommand(),
		newSessionsCommand(),
		newProjectsCommand(),
		newWebhooksCommand(),
		newTokenCommand(),
		newCACommand(),
		newComposeCommand(),
		newPlanCommand(),
		newBenchCommand(),
		newChaosCommand(),
		newVersionCommand(),
	)
	explainArguments(root)
	return root
}

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { cmd.Println("meridian " + versionText()) },
	}
}

func versionText() string {
	return fmt.Sprintf("%s %s %s/%s", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
