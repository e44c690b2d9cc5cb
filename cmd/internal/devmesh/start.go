package devmesh

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// Mesh is a mesh on this machine, started by a benchmark with 'meridian dev'.
type Mesh struct {
	URLs, HTTP, Metrics []string
	PIDs                []int  // process IDs of the nodes
	Stop                func() // ends the mesh and waits
}

// Start starts a mesh with further flags of 'meridian dev'. program is the command that runs a release. The log goes to stderr.
func Start(ctx context.Context, stderr io.Writer, program []string, regions string, port int, flags ...string) (Mesh, error) {
	ctx, cancel := context.WithCancel(ctx)
	command := slices.Concat(program, []string{"dev", "--log", "error", "--regions", regions, "--port", fmt.Sprint(port)}, flags)
	dev := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // our own program, or one that its user names
	dev.Cancel = func() error { return dev.Process.Signal(os.Interrupt) }
	dev.WaitDelay = 2 * stopTimeout
	dev.Stderr = stderr
	first := make(chan []byte, 1)
	var once sync.Once
	child, err := osprocess.Start("the mesh", dev, func(line []byte) { once.Do(func() { first <- slices.Clone(line) }) })
	if err != nil {
		cancel()
		return Mesh{}, err
	}
	stop := func() {
		cancel()
		_ = child.Wait() // ended by our signal
	}
	var m Mesh
	select {
	case line := <-first:
		m, err = parseReady(line)
	case <-child.Done():
		err = errors.New("the mesh did not start: its log is above")
	}
	if err != nil {
		stop()
		return Mesh{}, err
	}
	m.Stop = stop
	return m, nil
}

// parseReady parses the line with the addresses of a mesh's nodes.
func parseReady(line []byte) (Mesh, error) {
	var ready struct {
		Regions []struct {
			URL, HTTP, Metrics string
			PID                int
		}
	}
	if err := json.Unmarshal(line, &ready); err != nil {
		return Mesh{}, fmt.Errorf("ready line of the mesh: %w", err)
	}
	var m Mesh
	for _, n := range ready.Regions {
		m.URLs, m.HTTP = append(m.URLs, n.URL), append(m.HTTP, n.HTTP)
		m.Metrics, m.PIDs = append(m.Metrics, n.Metrics), append(m.PIDs, n.PID)
	}
	return m, nil
}
