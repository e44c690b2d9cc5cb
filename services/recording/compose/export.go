package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/meridian-sfu/meridian/services/recording/compose/framekey"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// Export copies the files of a job's recording to the root of another storage, decrypted if they were encrypted at rest, and calls
// copied for each. The copy is a recording too. Frames that are encrypted end to end are decrypted if the job has a Key, and otherwise
// stay as they are. Of the job it reads ID, Store, Within and Key.
func Export(ctx context.Context, job Job, to storage.Config, copied func(name string)) error {
	job.Live = false
	r := &run{job: job.withDefaults(), warnings: map[string]string{}}
	target, err := storage.Open(to)
	if err != nil {
		return err
	}
	if r.store, err = storage.Open(r.job.Store); err != nil {
		return err
	}
	if job.Key != "" {
		if r.key, err = framekey.New(job.Key); err != nil {
			return err
		}
		f := &follower{run: r, legs: map[string]*legReader{}}
		defer f.close()
		if err := f.first(ctx); err != nil { // refuses a wrong key
			return err
		}
	}
	entries, err := r.store.List(ctx, job.ID)
	if err == nil && len(entries) == 0 {
		err = fmt.Errorf("%w: %s has no files", ErrEmpty, r.store.Location(job.ID))
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := strings.TrimPrefix(e.Name, job.ID+"/")
		content, w := io.Pipe()
		done := make(chan struct{})
		go func() {
			defer close(done)
			w.CloseWithError(r.export(ctx, name, w))
		}()
		err := target.Put(ctx, name, sized{content, e.Size})
		_ = content.Close()
		if <-done; err != nil {
			return fmt.Errorf("%q: %w", name, err)
		}
		copied(name)
	}
	return nil
}

// sized tells a storage about how many bytes a reader has.
type sized struct {
	io.Reader
	size int64
}

func (s sized) Size() int64 { return s.size }

func (r *run) export(ctx context.Context, name string, w io.Writer) error {
	stored := &storedFile{ctx: ctx, run: r, name: name}
	defer stored.close()
	if r.key != nil && path.Base(name) == timeline.FileName {
		events, err := timeline.Read("", stored)
		var lines []byte
		for _, e := range events {
			e.Encrypted = false
			lines = timeline.Append(lines, e)
		}
		_, failure := w.Write(lines)
		return errors.Join(err, failure)
	}
	if r.key != nil {
		for _, file := range r.plan.Load().Files {
			if file.Name == name && file.Encrypted {
				file.At = 0
				m, err := r.openMedia(ctx, file, nil)
				if err != nil {
					return ignoreEOF(err)
				}
				defer m.close()
				return m.copyTo(w)
			}
		}
	}
	_, err := io.Copy(w, stored)
	return err
}

func (m *mediaFile) copyTo(w io.Writer) error {
	info := m.info
	info.Encrypted = false
	frames, err := track.NewWriter(w, info)
	for err == nil {
		var f track.Frame
		if f, err = m.next(); err == nil {
			err = frames.Write(f)
		} else if errors.Is(err, io.EOF) {
			return frames.Flush()
		}
	}
	return err
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
