package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/record"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

func newRecordCommand() *cobra.Command {
	calls := record.Calls{Rooms: 4, People: 6, VideoRate: 1_000_000, Duration: 15 * time.Second}
	rounds, port, kill := 3, devmesh.BasePort+2000, false
	cmd := &cobra.Command{
		Use:   "record",
		Short: "Measure what recording costs a node, or what a recording loses with its node",
		Long: `Starts a node on this machine, and runs the same calls on it with and without recordings, in turn. Everybody sends a camera in three
sizes and a microphone, and receives all. The node uses one half of the cores, the load generator the other. With --kill it starts three
nodes, records one call, kills the recording node, and reads what has reached the storage. A round takes about a minute; it needs ffmpeg.`,
		Example: `  meridian bench record --rooms 4 --rounds 5
  meridian bench record --kill --rounds 10`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rounds < 1 || calls.Rooms < 1 || calls.People < 1 || calls.Duration < time.Second {
				return cli.UsageError("--rounds, --rooms and --people must be 1 at least, and --duration 1s")
			}
			b := recordBench{calls: calls, port: port, program: []string{cli.Executable()}, out: cmd.OutOrStdout()}
			if kill {
				return b.kills(cmd.Context(), rounds)
			}
			return b.costs(cmd.Context(), rounds)
		},
	}
	fl := cmd.Flags()
	fl.IntVar(&calls.Rooms, "rooms", calls.Rooms, "calls at once")
	fl.IntVar(&calls.People, "people", calls.People, "participants in each call")
	fl.Int64Var(&calls.VideoRate, "video-bps", calls.VideoRate, "bits per second of a camera's largest encoding")
	fl.DurationVar(&calls.Duration, "duration", calls.Duration, "length of a measurement")
	fl.IntVar(&rounds, "rounds", rounds, "number of measurements")
	fl.IntVar(&port, "port", port, "HTTP port of the first node")
	fl.BoolVar(&kill, "kill", false, "measure what is lost when the recording node is killed")
	return cmd
}

type recordBench struct {
	calls   record.Calls
	port    int
	program []string
	out     io.Writer
}

// onMesh calls f with a new mesh.
func (b *recordBench) onMesh(ctx context.Context, regions string, f func(record.Mesh) error) error {
	dir, err := os.MkdirTemp("", "meridian-record-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	var log bytes.Buffer
	m, err := devmesh.Start(ctx, &log, b.program, regions, b.port, "--dir", dir)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, log.String())
	}
	defer m.Stop()
	return f(record.Mesh{URLs: m.URLs, Metrics: m.Metrics, PIDs: m.PIDs, Key: devmesh.Key, Secret: devmesh.Secret, Folder: filepath.Join(dir, "recordings")})
}

func (b *recordBench) costs(ctx context.Context, rounds int) (err error) {
	if b.program, err = splitProcessors(ctx); err != nil {
		return err
	}
	_, _ = fmt.Fprint(b.out, "| round | cores without | cores with | packets/s without | with | MB written | frames missing |\n|---|---|---|---|---|---|---|\n")
	var without, more []float64
	for round := range rounds {
		var u [2]record.Usage
		for _, i := range []int{round % 2, 1 - round%2} {
			if err := b.onMesh(ctx, "us-east", func(m record.Mesh) (err error) {
				u[i], err = record.Cost(ctx, m, b.calls, i == 1)
				return err
			}); err != nil {
				return err
			}
		}
		without, more = append(without, u[0].Cores), append(more, u[1].Cores-u[0].Cores)
		_, _ = fmt.Fprintf(b.out, "| %d | %.3f | %.3f | %d | %d | %.0f | %.0f of %.0f |\n", round+1, u[0].Cores, u[1].Cores, u[0].Packets, u[1].Packets, u[1].Bytes/1e6, u[1].Missing, u[1].Frames)
	}
	slices.Sort(without)
	slices.Sort(more)
	each := 100 / float64(b.calls.Rooms)
	_, err = fmt.Fprintf(b.out, "\nMedian for a call of %d: forwarding takes %.2f %% of a core, recording %.2f %% more of it (%.2f to %.2f).\n",
		b.calls.People, without[rounds/2]*each, more[rounds/2]*each, more[0]*each, more[rounds-1]*each)
	return err
}

func (b *recordBench) kills(ctx context.Context, rounds int) error {
	_, _ = fmt.Fprint(b.out, "| round | lost before the kill | audio again after | video again after |\n|---|---|---|---|\n")
	for round := range rounds {
		if err := b.onMesh(ctx, "us-east,eu-west,ap-south", func(m record.Mesh) error {
			l, err := record.Kill(ctx, m, b.calls)
			if err == nil {
				_, err = fmt.Fprintf(b.out, "| %d | %.2f s | %.2f s | %.2f s |\n", round+1, l.Before.Seconds(), l.Sound.Seconds(), l.Video.Seconds())
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}
