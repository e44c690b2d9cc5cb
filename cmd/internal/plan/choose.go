package plan

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/plan/siting"
)

// chooseFlags are the flags of 'meridian plan' that choose regions.
type chooseFlags struct {
	request siting.Request
	rttFile string
	on      bool
}

func (f *chooseFlags) add(fl *pflag.FlagSet) {
	fl.IntVar(&f.request.Regions, "choose-regions", 0, "choose this many regions with the lowest mean latency, and compare all smaller numbers")
	fl.StringVar(&f.rttFile, "rtt", "", "CSV file of measured RTTs, which replace the estimates: a matrix with names of places, or rows of from, to, ms")
	fl.StringSliceVar(&f.request.Clouds, "clouds", nil, "clouds to choose from: aws, gcp, hetzner (default: all of the price table)")
	fl.StringSliceVar(&f.request.Keep, "keep", nil, "regions that every choice has: names of the scenario or of a cloud, such as eu-west-1")
	fl.StringSliceVar(&f.request.Exclude, "exclude", nil, "regions not to choose: names, patterns such as 'us-*', or opt-in for those that an account must enable")
	fl.StringSliceVar(&f.request.Machines, "machines", nil, "machine types for new regions, where they are offered (default: those of the scenario, else the cheapest)")
}

// check refuses flags that would have no effect.
func (f *chooseFlags) check(fl *pflag.FlagSet) error {
	f.on = fl.Changed("choose-regions")
	return onlyWith(fl, "choose-regions", "N", "clouds", "keep", "exclude", "machines")
}

// onlyWith refuses some flags if the one that they belong to is missing.
func onlyWith(fl *pflag.FlagSet, main, value string, others ...string) error {
	for _, name := range others {
		if fl.Changed(name) && !fl.Changed(main) {
			return cli.UsageError("--%s has no effect without --%s: add --%[2]s %s", name, main, value)
		}
	}
	return nil
}

// place returns a valid scenario whose calls are in regions: the chosen ones, or else its own. The choice is nil in that case. name is
// the scenario's in errors.
func (f *chooseFlags) place(name string, in plan.Input, costs plan.Calibration, prices plan.Prices) (plan.Input, *siting.Choice, error) {
	var choice *siting.Choice
	var err error
	if f.request.RTTs, err = siting.ReadRTTs(f.rttFile, in.Regions, prices); err != nil {
		return in, nil, cli.UsageError("%w", err)
	}
	if f.on {
		f.request.Progress = f.progress
		choice, in, err = siting.Choose(in, f.request, costs, prices)
	} else if in, err = siting.Assign(in, prices, f.request.RTTs); err == nil {
		err = in.Validate(prices)
	}
	switch {
	case errors.As(err, new(siting.RequestError)):
		return in, nil, cli.UsageError("%w", err)
	case err != nil:
		return in, nil, cli.UsageError("%s:\n%w", name, err)
	}
	return in, choice, nil
}

// progress reports on a choice of so many regions that it takes a while.
func (f *chooseFlags) progress(regions int) {
	if regions >= 20 && regions%5 == 0 {
		fmt.Fprintf(os.Stderr, "planning %d of %d regions\n", regions, f.request.Regions)
	}
}
