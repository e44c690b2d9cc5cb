package compose

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

const (
	stopTimeout = 10 * time.Second // from the end of the context until a child is killed
	maxJobBytes = 1 << 20
)

// sentinels are the errors that keep their identity between processes.
var sentinels = map[string]error{"no_ffmpeg": ErrNoFFmpeg, "needs_key": ErrNeedsKey, "empty": ErrEmpty}

// report is what another process tells about a job: its progress, or its outcome.
type report struct {
	Progress Progress `json:"progress"`
	Ended    bool     `json:"ended,omitempty"`
	Error    string   `json:"error,omitempty"`
	Code     string   `json:"code,omitempty"` // a key of sentinels
}

func outcome(results []Result, err error) report {
	r := report{Ended: true, Progress: Progress{Outputs: results}}
	if err != nil {
		r.Error = err.Error()
	}
	for code, sentinel := range sentinels {
		if errors.Is(err, sentinel) {
			r.Code = code
		}
	}
	return r
}

func (r report) result() ([]Result, error) {
	if r.Error == "" {
		return r.Progress.Outputs, nil
	}
	return r.Progress.Outputs, &remoteError{r.Error, sentinels[r.Code]}
}

type remoteError struct {
	text     string
	sentinel error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.sentinel }

// Exec does what Run does in a child process of low priority. The command must call Serve, as 'meridian compose --job -' does. The
// child ends when its standard input does, and so never outlives this process.
func Exec(ctx context.Context, command []string, job Job, progress func(Progress)) ([]Result, error) {
	if err := job.Validate(); err != nil {
		return nil, err
	}
	if len(command) == 0 {
		return nil, errors.New("compose: the command is empty")
	}
	var stderr ffmpeg.LastLines
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.SysProcAttr, cmd.Stderr, cmd.WaitDelay = osprocess.OwnGroup(), &stderr, stopTimeout
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Cancel = stdin.Close
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the composer: %w", err)
	}
	_ = osprocess.SetPriority(cmd.Process.Pid, ffmpeg.Niceness) // it works at any priority
	_ = json.NewEncoder(stdin).Encode(job)                      // a child that does not read is reported below

	var last report
	for lines := json.NewDecoder(stdout); !last.Ended; {
		var r report
		if lines.Decode(&r) != nil {
			break
		}
		if last = r; !r.Ended && progress != nil {
			progress(r.Progress)
		}
		if !r.Ended && job.followLatest() {
			_ = json.NewEncoder(stdin).Encode(job.Outputs) // a child that has ended is reported below
		}
	}
	_, _ = stdin.Close(), stdout.Close()
	err = cmd.Wait()
	switch {
	case last.Ended && (last.Error == "" || ctx.Err() == nil):
		return last.result()
	case ctx.Err() != nil:
		return last.Progress.Outputs, ctx.Err()
	case err == nil:
		err = io.ErrUnexpectedEOF
	}
	return last.Progress.Outputs, fmt.Errorf("the composer ended without a result: %w: %s", err, stderr.String())
}

// Serve is the other end of Exec. It reads a job from in, and then each change of its Outputs. It runs the job until in ends, and
// writes lines of JSON to out. The goroutine that watches in ends with in.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	var job Job
	limited := &io.LimitedReader{R: in, N: maxJobBytes}
	values := json.NewDecoder(limited)
	if err := values.Decode(&job); err != nil {
		return fmt.Errorf("the input is not a job in JSON: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var latest latestOutputs
	job.Latest = latest.get
	go func() {
		defer cancel()
		for {
			var outputs []Output
			if limited.N = maxJobBytes; values.Decode(&outputs) != nil {
				break
			}
			latest.Store(&outputs)
		}
		_, _ = io.Copy(io.Discard, in)
	}()
	lines := json.NewEncoder(out)
	results, err := Run(ctx, job, func(p Progress) { _ = lines.Encode(report{Progress: p}) })
	return errors.Join(err, lines.Encode(outcome(results, err)))
}
