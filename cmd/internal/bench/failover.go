package bench

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/failover"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

func newFailoverCommand() *cobra.Command {
	cfg := failover.DefaultConfig()
	var scenarios []string
	var asJSON bool
	resumes := resumeFlags{trials: 5, port: 17880}
	cmd := &cobra.Command{
		Use:   "failover",
		Short: "Measure failover: how long media is interrupted when a path, a gateway or a relay fails",
		Long: `Runs meshes of three and four nodes in this process over an emulated network. It blocks the direct path between publisher and subscriber
("blackhole"), kills the gateway of the subscriber's region ("gateway") or the node that replaces a dead path ("relay"), and reports the
longest time without a packet of video and of audio, after the failure and after the recovery. It takes about two and a half minutes.
Progress goes to stderr; Ctrl-C prints the results so far.

The scenarios "resume" (a client's signalling is cut), "takeover" (its node is killed) and "drain" (its node drains) measure what two people in
browsers see of each other while one of them resumes, on the same node or on another. They need Node, Chromium and the packages of web/.

Regions are 40 to 150 ms of RTT apart, and a black hole lasts 2 s. Without a failure the longest gap is 33 ms for video and 20 for audio,
and 40 ms in browsers. After a black hole it takes 150 ms until the link is suspected, then 80 to 300 ms of round trips. Audio is sent by two
routes if a third region costs at most 80 ms more RTT. On a small machine use --parallel 3.`,
		Example: `  meridian bench failover
  meridian bench failover --scenario blackhole --trials 50 --json
  meridian bench failover --scenario resume,takeover,drain`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			links, browsers := splitScenarios(scenarios)
			if len(browsers) > 0 {
				if err := resumes.run(cmd, browsers, asJSON); err != nil || len(links) == 0 {
					return err
				}
			}
			for _, s := range links {
				cfg.Scenario = failover.Scenario(s)
				if err := cfg.Validate(); err != nil {
					return cli.UsageError("%w", err)
				}
			}
			return benchFailover(cmd, cfg, links, asJSON)
		},
	}
	var all []string
	for _, s := range failover.Scenarios {
		all = append(all, string(s))
	}
	fl := cmd.Flags()
	fl.StringSliceVar(&scenarios, "scenario", all, "what fails")
	fl.IntVar(&cfg.Trials, "trials", cfg.Trials, "number of trials per scenario, without those disturbed by the machine")
	fl.IntVar(&cfg.Parallel, "parallel", cfg.Parallel, "trials at the same time; each has its own mesh")
	fl.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "seed of the RTTs and the moments of failure")
	cli.DurationVar(fl, &cfg.MinRTT, "min-rtt", cfg.MinRTT, "minimum RTT between two regions")
	cli.DurationVar(fl, &cfg.MaxRTT, "max-rtt", cfg.MaxRTT, "maximum RTT between two regions")
	cli.DurationVar(fl, &cfg.Jitter, "jitter", cfg.Jitter, "maximum random addition to the delay of each packet")
	cli.ParsedVar(fl, &cfg.Loss, "loss", "0", parseShare, `share of packets lost on every path: "2%" or "0.02"`)
	cli.DurationVar(fl, &cfg.Outage, "outage", cfg.Outage, "length of the failure")
	addWebFlag(fl, &resumes.web)
	fl.IntVar(&resumes.trials, "browser-trials", resumes.trials, "number of trials per scenario with browsers")
	fl.IntVar(&resumes.port, "port", resumes.port, "first of 30 local ports for the meshes of these scenarios")
	fl.BoolVar(&asJSON, "json", false, "print JSON: an array with one object per scenario")
	return cmd
}

func benchFailover(cmd *cobra.Command, cfg failover.Config, scenarios []string, asJSON bool) error {
	log := slog.New(slog.DiscardHandler)
	var reports []*failover.Report
	var errs []error
	for _, s := range scenarios {
		cfg.Scenario = failover.Scenario(s)
		began, done := time.Now(), 0
		r, err := failover.Run(cmd.Context(), cfg, log, func(o failover.Outcome) {
			if !o.Disturbed() {
				done++
			}
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%s: %d of %d trials, %v\n", s, done, cfg.Trials, time.Since(began).Round(time.Second))
		})
		errs = append(errs, err)
		if r != nil && r.Trials > 0 {
			reports = append(reports, r)
		}
		if cmd.Context().Err() != nil {
			break
		}
	}
	return errors.Join(append(errs, cli.PrintAs(cmd.OutOrStdout(), asJSON, reports, failover.WriteTable))...)
}

// resumeFlags are the flags of `bench failover` for clients that resume.
type resumeFlags struct {
	web    string
	trials int
	port   int
}

// splitScenarios separates the scenarios with browsers.
func splitScenarios(all []string) (links, browsers []string) {
	for _, s := range all {
		if slices.Contains(failover.BrowserScenarios, failover.Scenario(s)) {
			browsers = append(browsers, s)
		} else {
			links = append(links, s)
		}
	}
	return links, browsers
}

func (f *resumeFlags) run(cmd *cobra.Command, scenarios []string, asJSON bool) error {
	if f.trials < 1 || f.trials > 1000 {
		return cli.UsageError("--browser-trials is %d, must be 1 to 1000", f.trials)
	}
	if f.port < 1024 || f.port > 65500 {
		return cli.UsageError("--port is %d, must be 1024 to 65500", f.port)
	}
	if err := needBrowsers(f.web); err != nil {
		return err
	}
	var reports []*failover.ResumeReport
	var errs []error
	for _, s := range scenarios {
		r, err := failover.RunResumes(cmd.Context(), failover.Scenario(s), browserCommand(f.web, "resumer.mjs"), cli.Executable(), f.trials, f.port, cmd.ErrOrStderr())
		errs = append(errs, err)
		if r != nil && r.Trials > 0 {
			reports = append(reports, r)
		}
	}
	return errors.Join(append(errs, cli.PrintAs(cmd.OutOrStdout(), asJSON, reports, failover.WriteResumeTable))...)
}
