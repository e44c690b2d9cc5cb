package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/calibrate"
	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/bench/servicecost"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// calibrationFile is what 'meridian bench calibrate' writes.
type calibrationFile struct {
	calibrate.Outcome
	ServiceRounds []servicecost.Round `json:"service_rounds,omitempty"`
}

// parseServices returns the services that --services names.
func parseServices(names []string) ([]string, error) {
	if len(names) == 1 && names[0] == "all" {
		return servicecost.Services, nil
	}
	if len(names) == 1 && names[0] == "none" {
		return nil, nil
	}
	for _, name := range names {
		if !slices.Contains(servicecost.Services, name) {
			return nil, cli.UsageError("--services: %q is unknown: use all, none, or some of %s", name, strings.Join(servicecost.Services, ","))
		}
	}
	return names, nil
}

// readBase returns the calibration that --base names. machine is the value of --machine.
func readBase(base string, services []string, machine string) (plan.Calibration, error) {
	switch {
	case len(services) == 0:
		return plan.Calibration{}, cli.UsageError("--base with --services none measures nothing: leave one of them out")
	case machine != "":
		return plan.Calibration{}, cli.UsageError("--base names the machine already: leave --machine out")
	case base == "built-in":
		return plan.DefaultCalibration(), nil
	}
	b, err := userinput.ReadFile(base)
	if err != nil {
		return plan.Calibration{}, cli.UsageError("--base: %w\n'meridian bench calibrate' without --base creates one", err)
	}
	c, err := plan.ParseCalibration(b)
	if err != nil {
		return c, cli.UsageError("%s:\n%w", base, err)
	}
	return c, nil
}

// serviceLab runs the meshes of package servicecost with a program.
func serviceLab(program []string, port int, progress io.Writer) servicecost.Lab {
	return servicecost.Lab{
		Program: program, Key: devmesh.Key, Secret: devmesh.Secret,
		Progress: func(line string) { _, _ = fmt.Fprintln(progress, line) },
		Start: func(ctx context.Context, regions, dir string, flags ...string) (servicecost.Mesh, error) {
			var log bytes.Buffer
			m, err := devmesh.Start(ctx, &log, program, regions, port, append(flags, "--dir", dir)...)
			if err != nil {
				return servicecost.Mesh{}, fmt.Errorf("%w\n%s", err, log.String())
			}
			return servicecost.Mesh{URLs: m.URLs, HTTP: m.HTTP, PIDs: m.PIDs, Stop: m.Stop}, nil
		},
	}
}
