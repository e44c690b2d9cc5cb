package compose

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// lease is how long a claim may stay the same before its worker counts as dead.
const lease = 30 * time.Second

var errLost = errors.New("the job was withdrawn, or another worker has it")

// Worker does the jobs that Submit leaves in a storage. Any number of workers can share one.
//
// A storage has no locks, so two workers may claim a job at once. Each looks again after claiming and while it works, and all but the
// last name give up. Outputs are stored whole, so work done twice does no harm.
type Worker struct {
	Store   storage.Config
	WorkDir string // holds a folder for each job
	Jobs    int    // at once; 0: 1
	Log     *slog.Logger

	run   func(context.Context, Job, func(Progress)) ([]Result, error) // nil: Run
	store *storage.Store
	name  string
	seen  map[string]sighting // by the folder of the job
}

// sighting is the state of a claim, and since when it has been so.
type sighting struct {
	claim string
	beat  int
	since time.Time
}

// Run works until ctx ends, and then leaves its jobs to the other workers. It fails only if it cannot begin.
func (w *Worker) Run(ctx context.Context) (err error) {
	if w.run == nil {
		if w.run, err = Run, Available(); err != nil {
			return err
		}
	}
	if w.store, err = storage.Open(w.Store); err != nil {
		return err
	}
	if err := w.store.Check(ctx); err != nil && !errors.Is(err, storage.ErrUnavailable) {
		return err
	}
	w.name = rand.Text()
	var wg sync.WaitGroup
	defer wg.Wait()
	var mine sync.Map // by folder
	slots := make(chan struct{}, cmp.Or(w.Jobs, 1))
	for failing := false; ; {
		free, err := w.unclaimed(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			w.Log.Warn("the jobs cannot be listed", "err", err)
		}
		failing = err != nil
		for _, q := range free {
			if _, running := mine.Load(q.folder); running || len(slots) == cap(slots) {
				continue
			}
			slots <- struct{}{}
			mine.Store(q.folder, true)
			wg.Go(func() {
				defer func() { mine.Delete(q.folder); <-slots }()
				if err := w.take(ctx, q); err != nil && ctx.Err() == nil {
					w.Log.Warn("job left", "recording", path.Base(q.folder), "err", err)
				}
			})
		}
		if !wait.For(ctx, queuePoll) {
			return nil
		}
	}
}

// unclaimed returns the jobs that have no living worker. It removes the work folders of jobs that are gone.
func (w *Worker) unclaimed(ctx context.Context) (free []queued, err error) {
	jobs, err := listQueue(ctx, w.store, QueueFolder)
	if err != nil {
		return nil, err
	}
	seen, open := map[string]sighting{}, map[string]bool{}
	for _, q := range jobs {
		if q.job && q.result { // its worker died before removing the secrets
			_ = w.store.Delete(ctx, path.Join(q.folder, jobFile))
		}
		if !q.job || q.result {
			continue
		}
		var c claim
		if q.claim != "" {
			_ = getJSON(ctx, w.store, path.Join(q.folder, q.claim), &c) // a claim that cannot be read does not change
		}
		s := w.seen[q.folder]
		if s.since.IsZero() || s.claim != q.claim || s.beat != c.Beat {
			s = sighting{q.claim, c.Beat, time.Now()}
		}
		if seen[q.folder], open[filepath.Base(w.workDir(q))] = s, true; q.claim == "" || time.Since(s.since) > lease {
			free = append(free, q)
		}
	}
	w.seen = seen
	folders, _ := os.ReadDir(w.WorkDir)
	for _, f := range folders {
		if strings.HasPrefix(f.Name(), w.folderPrefix()) && !open[f.Name()] {
			(&workDir{path: filepath.Join(w.WorkDir, f.Name())}).close(true)
		}
	}
	return free, nil
}

// folderPrefix sets the work folders apart from those of workers on other storages.
func (w *Worker) folderPrefix() string { return "job-" + digest(w.store.Location(QueueFolder)) + "-" }

func (w *Worker) workDir(q queued) string {
	return filepath.Join(w.WorkDir, w.folderPrefix()+digest(q.folder))
}

// take claims a job, runs it, and stores its result.
func (w *Worker) take(ctx context.Context, q queued) error {
	number, _, _ := strings.Cut(strings.TrimPrefix(q.claim, claimPrefix), "-")
	generation, _ := strconv.Atoi(number)
	h := &holding{store: w.store, folder: q.folder, name: fmt.Sprintf("%s%06d-%s", claimPrefix, generation+1, w.name)}
	h.progress.Store(&Progress{})
	defer h.release(ctx)
	if err := h.write(ctx); err != nil {
		return err
	}
	if err := cmp.Or(wait.Sleep(ctx, queuePoll), h.renew(ctx)); errors.Is(err, errLost) {
		return nil
	} else if err != nil {
		return err
	}
	var job Job
	var results []Result
	err := getJSON(ctx, w.store, path.Join(q.folder, jobFile), &job)
	if errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrKey) || errors.Is(err, fs.ErrNotExist) {
		return err // not the job's fault
	}
	if err == nil {
		job.Store, job.WorkDir = w.Store, w.workDir(q)
		w.Log.Info("job begins", "recording", job.ID)
		working, stop := context.WithCancelCause(ctx)
		var renewing sync.WaitGroup
		job.Latest = h.outputs.get
		renewing.Go(func() { stop(h.keep(working, job.Live && job.TakesStreams())) })
		results, err = w.run(working, job, func(p Progress) { h.progress.Store(&p) })
		interruption := context.Cause(working)
		stop(nil)
		if renewing.Wait(); err != nil && interruption != nil || errors.Is(err, errBusy) { // a worker that lost the job has yet to notice
			return cmp.Or(interruption, err)
		}
	}
	w.Log.Info("job ends", "recording", path.Base(q.folder), "err", err)
	return patiently(ctx, func() error {
		if err := h.renew(ctx); err != nil {
			return err
		}
		if err := putJSON(ctx, w.store, path.Join(q.folder, resultFile), outcome(results, err)); err != nil {
			return err
		}
		return w.store.Delete(ctx, path.Join(q.folder, jobFile))
	})
}

// holding is a worker's claim to a job.
type holding struct {
	store        *storage.Store
	folder, name string
	beat         int
	progress     atomic.Pointer[Progress]
	outputs      latestOutputs
}

func (h *holding) write(ctx context.Context) error {
	h.beat++
	return putJSON(ctx, h.store, path.Join(h.folder, h.name), claim{h.beat, *h.progress.Load()})
}

// renew returns errLost unless the job is still this worker's.
func (h *holding) renew(ctx context.Context) error {
	q, err := lookUp(ctx, h.store, h.folder)
	switch {
	case err != nil:
		return err
	case !q.job || q.claim != h.name:
		return errLost
	}
	return h.write(ctx)
}

// keep renews the claim until it is lost or ctx ends. While the storage is away, nobody else can claim the job either.
// With streams, it also reads the job again for their changes.
func (h *holding) keep(ctx context.Context, streams bool) error {
	for {
		if err := wait.Sleep(ctx, queuePoll); err != nil {
			return err
		}
		if err := h.renew(ctx); errors.Is(err, errLost) {
			return err
		}
		if job := new(Job); streams && getJSON(ctx, h.store, path.Join(h.folder, jobFile), job) == nil {
			h.outputs.Store(&job.Outputs)
		}
	}
}

// release lets another worker take the job at once.
func (h *holding) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	_ = h.store.Delete(ctx, path.Join(h.folder, h.name))
}
