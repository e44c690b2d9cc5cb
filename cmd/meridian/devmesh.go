package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
)

// devMesh is a mesh on this machine, started by a benchmark with 'meridian dev'.
type devMesh struct {
	urls, http, metrics []string
	pids                []int  // process IDs of the nodes
	stop                func() // ends the mesh and waits
}

// startDev starts a mesh with further flags of 'meridian dev'. program is the command that runs a release. The log goes to stderr.
func startDev(ctx context.Context, stderr io.Writer, program []string, regions string, port int, flags ...string) (devMesh, error) {
	ctx, cancel := context.WithCancel(ctx)
	command := slices.Concat(program, []string{"dev", "--log", "error", "--regions", regions, "--port", fmt.Sprint(port)}, flags)
	dev := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // our own program, or one that its user names
	dev.Cancel = func() error { return dev.Process.Signal(os.Interrupt) }
	dev.WaitDelay = 2 * devStopTimeout
	dev.Stderr = stderr
	out, err := dev.StdoutPipe()
	if err != nil {
		cancel()
		return devMesh{}, err
	}
	if err := dev.Start(); err != nil {
		cancel()
		return devMesh{}, err
	}
	stop := func() {
		cancel()
		_ = dev.Wait() // ended by our signal
	}
	m, err := readReady(out)
	if err != nil {
		stop()
		return devMesh{}, err
	}
	m.stop = stop
	return m, nil
}

// readReady reads the line with the addresses of a mesh's nodes.
func readReady(r io.Reader) (devMesh, error) {
	line, err := bufio.NewReader(r).ReadBytes('\n')
	if err != nil {
		return devMesh{}, errors.New("the mesh did not start: its log is above")
	}
	var ready struct {
		Regions []struct {
			URL, HTTP, Metrics string
			PID                int
		}
	}
	if err := json.Unmarshal(line, &ready); err != nil {
		return devMesh{}, fmt.Errorf("ready line of the mesh: %w", err)
	}
	var m devMesh
	for _, n := range ready.Regions {
		m.urls, m.http = append(m.urls, n.URL), append(m.http, n.HTTP)
		m.metrics, m.pids = append(m.metrics, n.Metrics), append(m.pids, n.PID)
	}
	return m, nil
}
