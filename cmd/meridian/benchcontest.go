package main

import (
	"os"

	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/bench/call"
	"github.com/meridian-sfu/meridian/bench/stage"
)

// contestFlags are the flags of benchmarks that compare Meridian with a peer, with browsers at two places.
type contestFlags struct {
	peer, only, web, out string
	rounds               int
	json, show           bool
}

func (f *contestFlags) add(fl *pflag.FlagSet) {
	fl.IntVar(&f.rounds, "rounds", f.rounds, "number of turns per server")
	fl.StringVar(&f.peer, "peer", "", "program of a LiveKit server to compare with")
	fl.StringVar(&f.only, "only", "", `run only this server: "meridian" or "peer"`)
	fl.StringVar(&f.web, "web", "web", "folder with the browser scripts and their packages")
	fl.BoolVar(&f.json, "json", false, "print JSON instead of a table: all turns, and what each person saw of each other")
	fl.StringVar(&f.out, "out", "", "file for the JSON")
	fl.BoolVar(&f.show, "show", false, "measure nothing: print the table of the given --out files")
}

func (f *contestFlags) check() error {
	switch {
	case f.only != "" && f.only != "meridian" && f.only != "peer":
		return usageError(`--only is %q, must be "meridian" or "peer"`, f.only)
	case f.only == "peer" && f.peer == "":
		return usageError("--only peer needs the peer's program: --peer FILE")
	case f.rounds < 1:
		return usageError("--rounds must be at least 1, not %d", f.rounds)
	}
	return nil
}

func (f *contestFlags) checkFiles(command string, args []string) error {
	if f.show != (len(args) > 0) {
		return usageError("file arguments need --show, and --show needs files\nsee 'meridian bench %s --help'", command)
	}
	return nil
}

// service carries calls between two places.
type service struct {
	Name string
	Home stage.Server
	Away *stage.Server
}

// services writes the configurations for one round into dir. With regions, Meridian has a node at each place.
func (f *contestFlags) services(dir, self string, regions bool) (all []service, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if f.only != "peer" {
		nodes := []*devNode{{id: "home-1", region: "us-east", address: call.HomeAddr, port: devBasePort}}
		if regions {
			nodes = append(nodes, &devNode{id: "away-1", region: "eu-west", address: call.AwayAddr, port: devBasePort})
		}
		servers, err := meridianServers(dir, self, nodes...)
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
