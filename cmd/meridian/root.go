package main

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/admin"
	"github.com/meridian-sfu/meridian/cmd/internal/bench"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/serve"
	"github.com/meridian-sfu/meridian/cmd/internal/setup"
)

// version is set by the linker (make build). Otherwise it is Go's build information: a tag or commit with 'go install' and in a
// checkout.
var version = "dev"

func init() {
	cli.Version = version
	if info, ok := debug.ReadBuildInfo(); ok && version == "dev" && info.Main.Version != "" && info.Main.Version != "(devel)" {
		cli.Version = info.Main.Version
	}
}

func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "meridian",
		Short: "A self-hosted, cascading WebRTC SFU mesh",
		Long: `Meridian is a mesh of WebRTC Selective Forwarding Units (SFUs). Every region runs the same binary. Nodes find each other by gossip,
assign room owners with Raft, and cascade each track once to every region that subscribes to it. LiveKit client SDKs connect without changes.

Try it:        meridian dev
Start a mesh:  sudo meridian init --domain call.example.org --systemd
Migrate:       meridian serve --config livekit.yaml`,
		Version:       versionText(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.NoArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetVersionTemplate("meridian {{.Version}}\n")
	root.SetOut(os.Stdout) // by default cobra prints to standard error
	root.AddCommand(setup.Commands()...)
	root.AddCommand(serve.Commands()...)
	root.AddCommand(admin.Commands()...)
	root.AddCommand(bench.Commands()...)
	root.AddCommand(plan.Command(), newVersionCommand())
	cli.ExplainArguments(root)
	return root
}

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { cmd.Println("meridian " + versionText()) },
	}
}

func versionText() string {
	return fmt.Sprintf("%s %s %s/%s", cli.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// arguments returns the command line as root is to parse it.
func arguments(root *cobra.Command, args []string) []string {
	return withServe(root, cli.Normalize(root, args))
}

// withServe puts "serve" before a command line that has only flags and begins with one of that command. LiveKit's server is started that way.
func withServe(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find([]string{"serve"})
	if err != nil || len(args) == 0 {
		return args
	}
	for i := 0; i < len(args); i++ {
		name, isFlag := strings.CutPrefix(args[i], "--")
		name, _, hasValue := strings.Cut(name, "=")
		switch flag := cmd.Flags().Lookup(name); {
		case !isFlag || flag == nil && i == 0:
			return args
		case flag == nil, name == "keys": // serve says what is wrong with an unknown flag, and with keys that lack their quotes
			i = len(args)
		case flag.NoOptDefVal == "" && !hasValue:
			i++
		}
	}
	return append([]string{"serve"}, args...)
}
