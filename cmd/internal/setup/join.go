package setup

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func newJoinCommand() *cobra.Command {
	var m machine
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Make this machine a node of an existing mesh",
		Long: `Run the line that 'meridian init' or 'meridian invite' has printed. The machine learns its address from the mesh, takes the nearest
region, and gets its certificate and the shared configuration. Another node then tests its ports. If a check fails, nothing is installed.

The token is read from standard input, so that other users cannot see it.`,
		Example: "  sudo meridian join --systemd < join-line\n  meridian join --dry-run < join-line",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cli.UsageError("join takes no argument, which other users could see: pass the token on standard input, as in 'echo TOKEN | sudo meridian join'")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return m.join(cmd) },
	}
	m.addFlags(cmd, "as the mesh sees it")
	return cmd
}

func (m *machine) join(cmd *cobra.Command) error {
	ctx := cmd.Context()
	if err := m.prepare(); err != nil {
		return err
	}
	invited, err := readInvitation(cmd)
	if err != nil {
		return cli.UsageError("%w", err)
	}
	m.Domain, m.Seeds, m.Edge = invited.Invitation.Domain, invited.Invitation.Seeds, invited.Invitation.Edge
	needed := ports
	if m.Edge {
		needed = strings.ReplaceAll(ports, "53, ", "")
	}
	cmd.Printf("Joining the mesh of %s\n%s", m.Domain, needed)
	member, err := invited.Visit(ctx)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUnreachable, Err: err}
	}
	if m.Address = cmp.Or(m.Address, member.Observed); !m.Address.IsValid() {
		return cli.UsageError("node %s runs an earlier release: upgrade it first", member.Node)
	}
	if m.Local, err = sourceAddress(ctx, m.Address); err == nil {
		err = m.locate(cmd)
	}
	if err != nil || m.dryRun {
		return err
	}
	credentials, err := invited.Enroll(ctx, member, mesh.NodeID(m.Name), mesh.Region(m.Region))
	if err != nil {
		return err
	}
	cfg, err := m.install(ctx, new(draft), credentials)
	if err != nil {
		return err
	}
	if err := m.start(cmd, cfg); err != nil || m.Edge {
		return err
	}
	cmd.Printf("For failover, add %s to the DNS records of %s once the node runs.\n", m.Address, m.Domain)
	return nil
}

func readInvitation(cmd *cobra.Command) (*pki.Invited, error) {
	text, err := cli.ReadPasted(cmd, "Paste the line from 'meridian init' or 'meridian invite':")
	if err != nil {
		return nil, err
	}
	return pki.ParseInvitation(text)
}
