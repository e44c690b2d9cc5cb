package plan

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/cmd/internal/plan/observed"
	"github.com/meridian-sfu/meridian/internal/usage"
)

// usageTime is how long 'meridian plan' waits for the histories of all nodes.
const usageTime = 20 * time.Second

// fromFlags are the flags of 'meridian plan' that take the scenario from a running mesh.
type fromFlags struct {
	source, growthText string
	node               nodeapi.Flags
	printScenario      bool

	growth float64      // a share in a month; check sets it
	report usage.Report // read sets it and notes
	notes  []string
}

func (f *fromFlags) add(fl *pflag.FlagSet) {
	fl.StringVar(&f.source, "from", "", "take the scenario from a running mesh, and say when it will be full: the URL of any node, or its configuration file on its own machine")
	fl.StringVar(&f.node.AdminToken, "admin-token", "", "the admin token for --from (default: MERIDIAN_ADMIN_TOKEN, which other users cannot see, else that of the configuration)")
	fl.StringVar(&f.growthText, "growth", "", "growth in a month for --from, such as 10% (default: the growth that the mesh has seen)")
	fl.BoolVar(&f.printScenario, "print-scenario", false, "print the scenario of --from as a file to edit, instead of a plan")
}

// check refuses flags that are wrong, or would have no effect.
func (f *fromFlags) check(fl *pflag.FlagSet) error {
	if err := onlyWith(fl, "from", "URL", "admin-token", "growth", "print-scenario"); err != nil || !fl.Changed("from") {
		return err
	}
	for _, name := range []string{"json", "svg", "growth", "choose-regions", "terraform"} {
		if f.printScenario && fl.Changed(name) {
			return cli.UsageError("--print-scenario prints only the scenario: leave --%s out", name)
		}
	}
	if nodeapi.NamesConfig(f.source) {
		f.node.Config = f.source
	} else if _, err := nodeapi.ParseURL(f.source); err != nil {
		return cli.UsageError("--from: %q is not the URL of a node: write it as https://eu-west-1.example.org", f.source)
	}
	if f.node.URL = f.source; !fl.Changed("growth") {
		return nil
	}
	number, isPercent := strings.CutSuffix(strings.TrimSpace(f.growthText), "%")
	percent, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if !isPercent || err != nil || !(percent > 0 && percent <= 1000) {
		return cli.UsageError("--growth must be a percentage a month above 0 and up to 1000%%, such as 10%%, not %q", f.growthText)
	}
	f.growth = percent / 100
	return nil
}

// read returns the scenario of the mesh, or the defaults without --from.
func (f *fromFlags) read(ctx context.Context, prices plan.Prices) (in plan.Input, err error) {
	if f.source == "" {
		return plan.DefaultInput(), nil
	}
	c, err := f.node.Client()
	if err != nil {
		return in, err
	}
	if err := c.Do(ctx, http.MethodGet, "/v1/usage", usageTime, &f.report); err != nil {
		return in, f.explain(err)
	}
	if in, f.notes, err = observed.Scenario(f.report, prices); err != nil {
		return in, fmt.Errorf("%s: %w", f.source, err)
	}
	return in, nil
}

// explain words an error of the node's client for --from.
func (f *fromFlags) explain(err error) error {
	text := strings.NewReplacer("--url or --config", "--from", "--url", "--from", "--config", "its configuration file").Replace(err.Error())
	if refused, ok := errors.AsType[*nodeapi.ResponseError](err); ok && refused.Status == http.StatusNotFound {
		text += "\nonly an upgraded node keeps a history: ask one of those, at the URL that 'meridian status' takes"
	} else if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		text = fmt.Sprintf("the server at %s is not a Meridian node, because it does not answer with JSON: use the URL that 'meridian status' takes", f.source)
	}
	return &cli.ExitError{Code: cli.ExitUnreachable, Err: errors.New(text)}
}

// foresee returns the forecast of the mesh, whose machines in has. It is nil without --from.
func (f *fromFlags) foresee(in plan.Input, costs plan.Calibration, prices plan.Prices) *observed.Forecast {
	if f.source == "" {
		return nil
	}
	forecast := observed.Foresee(f.report, in, costs, prices, f.growth)
	forecast.Notes = f.notes
	return &forecast
}

// print writes a scenario as a file.
func (f *fromFlags) print(w io.Writer, in plan.Input) error {
	var b bytes.Buffer
	head := fmt.Sprintf("A running mesh on %s. `meridian plan --print-example` explains the keys.", f.report.Time.UTC().Format(time.DateOnly))
	for _, note := range append([]string{head}, f.notes...) {
		fmt.Fprintf(&b, "# %s\n", strings.Join(strings.Fields(note), " ")) // A note has names that nodes have chosen.
	}
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := errors.Join(e.Encode(in), e.Close()); err != nil {
		return err
	}
	_, err := b.WriteTo(w)
	return err
}

// readScenario returns the scenario of --from, or the defaults, with the keys of --scenario on top. name is its name in errors.
func (f *planFlags) readScenario(ctx context.Context, prices plan.Prices) (in plan.Input, name string, err error) {
	var b []byte
	if f.scenario != "" {
		if b, err = os.ReadFile(f.scenario); err != nil {
			return in, "", cli.UsageError("--scenario: %w", err)
		}
	}
	if in, err = f.from.read(ctx, prices); err != nil || f.scenario == "" {
		return in, f.from.source, err
	}
	if err := ReadInput(b, &in); err != nil {
		return in, "", cli.UsageError("%s:\n%w", f.scenario, err)
	}
	f.doubts = doubtsOf(b)
	if f.from.source != "" {
		f.from.notes = append(f.from.notes, fmt.Sprintf("The keys of %s replace these figures and assumptions.", f.scenario))
	}
	return in, f.scenario, nil
}
