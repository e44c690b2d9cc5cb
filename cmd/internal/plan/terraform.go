package plan

import (
	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/plan/tfconfig"
)

// terraformFlags are the flags of 'meridian plan' that write a Terraform configuration.
type terraformFlags struct {
	options tfconfig.Options
	voters  int
}

func (f *terraformFlags) add(fl *pflag.FlagSet) {
	fl.StringVar(&f.options.Dir, "terraform", "", "directory for a Terraform configuration of the planned mesh")
	fl.StringVar(&f.options.Modules, "modules", "", "directory terraform/modules of a checkout, or its address for Terraform (default: the repository at this binary's version)")
	fl.BoolVar(&f.options.Force, "force", false, "replace main.tf in a directory that has a configuration")
	fl.StringSliceVar(&f.options.Quotas, "quota", nil, "a quota of your account, such as aws.addresses=20 or aws.eu-west-1.vcpus=64 (default: those of a new account)")
	fl.IntVar(&f.voters, "voters", 0, "for a plan of one or two nodes: 3 adds nodes for high availability (Raft keeps its quorum if one fails), and 1 does without")
}

// check refuses flags that would have no effect.
func (f *terraformFlags) check(fl *pflag.FlagSet) error {
	if fl.Changed("terraform") && f.options.Dir == "" {
		return cli.UsageError("--terraform needs a directory, such as --terraform mesh")
	}
	return onlyWith(fl, "terraform", "DIR", "modules", "force", "quota", "voters")
}

// prepare returns the configuration of a plan, or nil if none was requested. It writes nothing.
func (f *terraformFlags) prepare(in plan.Input, p plan.Plan, prices plan.Prices) (*tfconfig.Config, error) {
	if f.options.Dir == "" {
		return nil, nil
	}
	mesh, err := tfconfig.New(in, p, prices, f.voters)
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	f.options.Version = cli.Version
	config, err := tfconfig.Prepare(mesh, f.options)
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	return config, nil
}

// voterNotes warns of a plan whose mesh would not survive the loss of a node.
func voterNotes(p plan.Plan) []string {
	nodes := 0
	for _, r := range p.Regions {
		nodes += r.Fleet.Fixed
	}
	if tfconfig.Voters(len(p.Regions), nodes) > 1 {
		return nil
	}
	return []string{"A mesh of fewer than three nodes has one voter on room owners, and does not survive its loss. Run three nodes to be safe."}
}
