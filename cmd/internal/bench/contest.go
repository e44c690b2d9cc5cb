package bench

import (
	"errors"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/bench/call"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

// contestFlags are the flags of benchmarks that compare Meridian with a peer, with browsers.
type contestFlags struct {
	peer, only, web, out string
	rounds               int
	json, show           bool
	encoders             bool // the node at home listens for them
}

func (f *contestFlags) add(fl *pflag.FlagSet) {
	fl.IntVar(&f.rounds, "rounds", f.rounds, "number of turns per server")
	fl.StringVar(&f.peer, "peer", "", "binary of a LiveKit server to compare with")
	fl.StringVar(&f.only, "only", "", `run only this server: "meridian" or "peer"`)
	addWebFlag(fl, &f.web)
	fl.BoolVar(&f.json, "json", false, "print JSON instead of a table: all turns, and what each person saw of each other")
	fl.StringVar(&f.out, "out", "", "file for the JSON")
	fl.BoolVar(&f.show, "show", false, "measure nothing: print the table of the given --out files")
}

func (f *contestFlags) check() error {
	switch {
	case f.only != "" && f.only != "meridian" && f.only != "peer":
		return cli.UsageError(`--only is %q, must be "meridian" or "peer"`, f.only)
	case f.only == "peer" && f.peer == "":
		return cli.UsageError("--only peer needs LiveKit's binary: --peer FILE")
	case f.rounds < 1:
		return cli.UsageError("--rounds must be at least 1, not %d", f.rounds)
	}
	return nil
}

func (f *contestFlags) checkFiles(command string, args []string) error {
	if f.show != (len(args) > 0) {
		return cli.UsageError("file arguments need --show, and --show needs files\nsee 'meridian bench %s --help'", command)
	}
	return nil
}

// service carries calls. Away is nil unless it has a server at a second place.
type service struct {
	Name string
	Home stage.Server
	Away *stage.Server
}

// services writes the configurations for one round into dir. With regions, Meridian has a node at each place.
func (f *contestFlags) services(dir string, regions bool) (all []service, err error) {
	if f.only != "peer" {
		nodes := []*devmesh.Node{{ID: "home-1", Region: "us-east", Address: call.HomeAddr, Port: devmesh.BasePort, Ingress: f.encoders}}
		if regions {
			nodes = append(nodes, &devmesh.Node{ID: "away-1", Region: "eu-west", Address: call.AwayAddr, Port: devmesh.BasePort})
		}
		servers, err := meridianServers(dir, nodes...)
		if err != nil {
			return nil, err
		}
		s := service{Name: "meridian", Home: servers[0]}
		if regions {
			s.Away = &servers[1]
		}
		all = append(all, s)
	}
	if f.peer != "" && f.only != "meridian" {
		s, err := peerServer(dir, "peer", f.peer, call.HomeAddr, false)
		if err != nil {
			return nil, err
		}
		all = append(all, service{Name: "peer", Home: s})
	}
	return all, nil
}

// contest is a benchmark in which services take turns, each with a result of type T.
type contest[T any] struct {
	services func(dir string) ([]service, error) // writes the configurations for one round
	turn     func(s service, round int, progress func(string)) (*T, error)
	table    func(io.Writer, []*T) error
}

// run gives each service a turn in each round, and reports the results. After an error it reports those so far.
func (c contest[T]) run(cmd *cobra.Command, f *contestFlags) error {
	if err := needBrowsers(f.web); err != nil {
		return err
	}
	var turns []*T
	var err error
	for round := 1; round <= f.rounds && err == nil; round++ {
		turns, err = c.appendRound(turns, round, func(name, what string) {
			cmd.PrintErrf("%s round %d of %d, %s: %s\n", time.Now().Format(time.TimeOnly), round, f.rounds, name, what)
		})
	}
	if len(turns) == 0 {
		if cmd.Context().Err() != nil {
			return errors.New("interrupted before the first turn ended: nothing was saved")
		}
		return err
	}
	return errors.Join(err, cli.SaveJSON(f.out, turns), cli.PrintAs(cmd.OutOrStdout(), f.json, turns, c.table))
}

func (c contest[T]) appendRound(turns []*T, round int, progress func(name, what string)) ([]*T, error) {
	dir, err := os.MkdirTemp("", "meridian-bench-")
	if err != nil {
		return turns, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	services, err := c.services(dir)
	if err != nil {
		return turns, err
	}
	for _, s := range services {
		t, err := c.turn(s, round, func(what string) { progress(s.Name, what) })
		if t != nil {
			turns = append(turns, t)
		}
		if err != nil {
			return turns, err
		}
	}
	return turns, nil
}

// showRuns prints the turns of earlier runs as one table.
func showRuns[T any](w io.Writer, files []string, table func(io.Writer, []T) error) error {
	var all []T
	for _, name := range files {
		var turns []T
		if err := cli.ReadJSON(name, &turns); err != nil {
			return err
		}
		all = append(all, turns...)
	}
	return table(w, all)
}
