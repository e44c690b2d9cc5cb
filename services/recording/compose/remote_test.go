package compose

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

const serveArgument = "serve-a-job"

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == serveArgument {
		_ = Serve(context.Background(), os.Stdin, os.Stdout)
		return
	}
	m.Run()
}

func TestExec(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	command, f := []string{self, serveArgument}, newFixture(t)
	job := f.job(Output{Format: Original, Path: "ada"})
	_, err = Exec(t.Context(), command, job, nil)
	require.ErrorIs(t, err, ErrEmpty)

	f.source("001-a", 0, "ada", timeline.Microphone, "a.webm", clipOf(t, "tone"))
	results, err := Exec(t.Context(), command, job, nil)
	require.NoError(t, err)
	require.FileExists(t, results[0].Location)

	job.Live = true
	ctx, cancel := context.WithCancel(t.Context())
	_, err = Exec(ctx, command, job, func(Progress) { cancel() })
	require.ErrorIs(t, err, context.Canceled)

	_, err = Exec(t.Context(), []string{"sh", "-c", "echo out of memory >&2; exit 3"}, job, nil)
	require.ErrorContains(t, err, "exit status 3: out of memory")
}

// workers runs three workers until the test ends, whose jobs outlast a lease and then end with ErrNeedsKey.
func workers(t *testing.T, store storage.Config) (started, running *atomic.Int64) {
	started, running = new(atomic.Int64), new(atomic.Int64)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	for range 3 {
		w := &Worker{Store: store, WorkDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
		w.run = func(ctx context.Context, job Job, progress func(Progress)) ([]Result, error) {
			started.Add(1)
			running.Add(1)
			defer running.Add(-1)
			assert.Equal(t, store, job.Store)
			progress(Progress{Done: time.Second})
			if err := wait.Sleep(ctx, lease+10*time.Second); err != nil {
				return nil, err
			}
			return []Result{{Path: job.Key}}, fmt.Errorf("wrong: %w", ErrNeedsKey)
		}
		wg.Go(func() { assert.NoError(t, w.Run(t.Context())) })
	}
	return started, running
}

func TestOneOfSeveralWorkersDoesTheJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		job := f.job(Output{Format: MP4, Path: "out.mp4"})
		job.Key, job.Store.Key = "passphrase", strings.Repeat("5a", 32)
		started, _ := workers(t, job.Store)

		first, leave := context.WithCancel(t.Context())
		_, err := Submit(first, job, func(p Progress) {
			if p.Done == time.Second {
				leave()
			}
		})
		require.ErrorIs(t, err, context.Canceled)
		time.Sleep(2 * lease)
		require.NoFileExists(t, f.path(path.Join(queueFolder(testID), jobFile)), "the secrets go when the job is done")

		results, err := Submit(t.Context(), job, nil)
		require.ErrorIs(t, err, ErrNeedsKey)
		require.Equal(t, []Result{{Path: "passphrase"}}, results)
		require.EqualValues(t, 1, started.Load())
		require.NoDirExists(t, f.path(queueFolder(testID)))
	})
}

func TestJobOfADeadWorkerIsTakenOverAndWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job := newFixture(t).job(Output{Format: MP4, Path: "out.mp4"})
		store, err := storage.Open(job.Store)
		require.NoError(t, err)
		require.NoError(t, putJSON(t.Context(), store, path.Join(queueFolder(testID), claimPrefix+"000001-ZZZ"), claim{}))
		submitted := make(chan error)
		go func() {
			_, err := Submit(t.Context(), job, nil)
			submitted <- err
		}()
		started, running := workers(t, job.Store)
		time.Sleep(lease - time.Second)
		require.Zero(t, started.Load())
		time.Sleep(6 * queuePoll)
		require.EqualValues(t, 1, running.Load())

		require.NoError(t, Withdraw(t.Context(), job.Store, testID))
		require.ErrorContains(t, <-submitted, "withdrawn")
		time.Sleep(queuePoll)
		require.Zero(t, running.Load())
	})
}
