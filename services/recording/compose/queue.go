package compose

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// QueueFolder is the folder of the storage through which Submit and workers talk. It is no recording.
//
//	compose-jobs/ID/job.json             the job, without the credentials of this storage; rewritten when its streams change, removed when it is done
//	compose-jobs/ID/claim-000001-WORKER  a worker's claim, rewritten with its progress; the last name in order holds the job
//	compose-jobs/ID/result.json          the outcome; Submit removes the folder after reading it
const QueueFolder = "compose-jobs"

const (
	jobFile     = "job.json"
	resultFile  = "result.json"
	claimPrefix = "claim-"

	queuePoll = 2 * time.Second
)

// claim is the content of a claim's file.
type claim struct {
	Beat     int      `json:"beat"` // counts the writes, so that no clocks need to agree
	Progress Progress `json:"progress"`
}

// queued is what the folder of a job holds.
type queued struct {
	folder      string
	job, result bool
	claim       string // the name of the claim that holds the job; "" if there is none
}

func queueFolder(id string) string { return path.Join(QueueFolder, url.PathEscape(id)) }

// listQueue returns the jobs below a folder, in the order of their names.
func listQueue(ctx context.Context, store *storage.Store, folder string) ([]queued, error) {
	entries, err := store.List(ctx, folder)
	if err != nil {
		return nil, err
	}
	var jobs []queued
	for _, e := range entries {
		dir, name := path.Dir(e.Name), path.Base(e.Name)
		if len(jobs) == 0 || jobs[len(jobs)-1].folder != dir {
			jobs = append(jobs, queued{folder: dir})
		}
		switch q := &jobs[len(jobs)-1]; {
		case name == jobFile:
			q.job = true
		case name == resultFile:
			q.result = true
		case strings.HasPrefix(name, claimPrefix):
			q.claim = max(q.claim, name)
		}
	}
	return jobs, nil
}

func lookUp(ctx context.Context, store *storage.Store, folder string) (queued, error) {
	jobs, err := listQueue(ctx, store, folder)
	if len(jobs) == 0 {
		return queued{folder: folder}, err
	}
	return jobs[0], nil
}

// Submit has a job done by a Worker on the same storage, and waits for it as long as it takes: also while no worker runs or the
// storage is away. The end of ctx leaves the job to the workers, and calling Submit again for the same ID attaches to it.
//
// Until the job is done or withdrawn, its Key, its URLs and the credentials of its outputs' own storages are in a file of the storage.
func Submit(ctx context.Context, job Job, progress func(Progress)) ([]Result, error) {
	if err := job.Validate(); err != nil {
		return nil, err
	}
	store, err := storage.Open(job.Store)
	if err != nil {
		return nil, err
	}
	folder := queueFolder(job.ID)
	job.Store, job.WorkDir = storage.Config{}, "" // a worker has its own
	stale := job.Live && job.TakesStreams()       // the file of an earlier call may have other streams
	for missed, submitted := 0, false; ; {
		stale = job.followLatest() || stale
		var done report
		var state claim
		q, err := lookUp(ctx, store, folder)
		switch {
		case err != nil:
		case q.result:
			if err = getJSON(ctx, store, path.Join(folder, resultFile), &done); err == nil {
				if err = store.Delete(ctx, folder); err == nil {
					return done.result()
				}
			}
		case q.job:
			submitted, missed = true, 0
			stale = stale && putJSON(ctx, store, path.Join(folder, jobFile), job) != nil
			if q.claim != "" && progress != nil && getJSON(ctx, store, path.Join(folder, q.claim), &state) == nil {
				progress(state.Progress)
			}
		case !submitted:
			err = putJSON(ctx, store, path.Join(folder, jobFile), job)
			submitted = err == nil
		case missed > 0: // one listing may fall between the job and its result
			return nil, errors.New("the job was withdrawn")
		default:
			missed++
		}
		if err != nil && !errors.Is(err, storage.ErrUnavailable) && !errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil {
			return nil, fmt.Errorf("hand the job to a worker: %w", err)
		}
		if err := wait.Sleep(ctx, queuePoll); err != nil {
			return nil, err
		}
	}
}

// Withdraw removes the submitted job of a recording, with its secrets. A worker that runs it stops within seconds.
func Withdraw(ctx context.Context, c storage.Config, id string) error {
	if !validPath(id) {
		return fmt.Errorf("%q is not the name of a recording", id)
	}
	store, err := storage.Open(c)
	if err != nil {
		return err
	}
	return store.Delete(ctx, queueFolder(id))
}

// WithdrawWithin withdraws all jobs that are Within a folder. If there were any, it gives their workers the time to stop.
func WithdrawWithin(ctx context.Context, c storage.Config, folder string) error {
	store, err := storage.Open(c)
	if err != nil {
		return err
	}
	jobs, err := listQueue(ctx, store, QueueFolder)
	if err != nil {
		return err
	}
	withdrawn := false
	for _, q := range jobs {
		var job Job
		if err := getJSON(ctx, store, path.Join(q.folder, jobFile), &job); errors.Is(err, storage.ErrUnavailable) {
			return err
		}
		if job.ID == "" || job.Within != folder { // No worker runs a job that cannot be read.
			continue
		}
		if err := store.Delete(ctx, q.folder); err != nil {
			return err
		}
		withdrawn = true
	}
	if !withdrawn {
		return ctx.Err()
	}
	return wait.Sleep(ctx, 2*queuePoll)
}

func putJSON(ctx context.Context, store *storage.Store, name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return store.Put(ctx, name, bytes.NewReader(data))
}

func getFile(ctx context.Context, store *storage.Store, name string) ([]byte, error) {
	f, err := store.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, maxJobBytes))
}

func getJSON(ctx context.Context, store *storage.Store, name string, v any) error {
	data, err := getFile(ctx, store, name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%s: %w", store.Location(name), err)
	}
	return nil
}
