package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

const (
	storagePatience = 15 * time.Minute
	// settleTime is how long a growing file may stand still before it counts as having nothing more to say.
	settleTime = 3 * time.Second
)

// patiently repeats what fails because the storage is away.
func patiently(ctx context.Context, do func() error) error {
	began := time.Now()
	backoff := wait.Backoff{Min: followPoll, Max: 5 * time.Second}
	for {
		if err := do(); !errors.Is(err, storage.ErrUnavailable) || time.Since(began) > storagePatience {
			return err
		}
		if err := wait.Sleep(ctx, backoff.Next()); err != nil {
			return err
		}
	}
}

// ofStorage reports whether an error is no fault of one file, so that leaving the file out would not be the whole truth.
func ofStorage(err error) bool {
	causes := []error{storage.ErrUnavailable, storage.ErrCredentials, storage.ErrKey, storage.ErrNoBucket, storage.ErrRegion}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// storedFile reads a file of the recording through failures of the storage.
type storedFile struct {
	ctx    context.Context
	run    *run
	name   string       // in the recording's folder
	file   storage.File // nil before the first Read, and after an error
	offset int64
	// starved, if set, makes Read wait for a growing file. It is told true before each pause, and false when bytes have come.
	starved func(bool)
}

func (s *storedFile) Read(b []byte) (n int, err error) {
	for since := time.Now(); ; {
		err = patiently(s.ctx, func() error {
			n, err = s.readOnce(b)
			return err
		})
		if s.starved == nil {
			return n, err
		}
		if n > 0 {
			s.starved(false)
			return n, nil
		}
		plan := s.run.plan.Load()
		_, over := plan.Ends[s.name]
		mayGrow := errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) && s.file.Growing()
		if !mayGrow || !s.run.job.Live || (over || plan.Ended) && time.Since(since) > settleTime {
			return 0, err
		}
		s.starved(true)
		if err := wait.Sleep(s.ctx, s.run.poll()); err != nil {
			return 0, err
		}
		if s.file != nil && s.file.Refresh() != nil {
			s.close()
		}
	}
}

func (s *storedFile) readOnce(b []byte) (n int, err error) {
	if s.file == nil {
		file, err := s.run.store.Open(s.ctx, path.Join(s.run.job.ID, s.name))
		if err != nil {
			return 0, err
		}
		if _, err := file.Seek(s.offset, io.SeekStart); err != nil {
			return 0, errors.Join(err, file.Close())
		}
		s.file = file
	}
	n, err = s.file.Read(b)
	if s.offset += int64(n); err != nil && !errors.Is(err, io.EOF) {
		s.close()
	}
	if n > 0 {
		return n, nil
	}
	return 0, err
}

func (s *storedFile) close() {
	if s.file != nil {
		_ = s.file.Close()
		s.file = nil
	}
}

// mediaFile returns the frames of a file: decrypted, and with times of the recording that go back only for B-frames.
type mediaFile struct {
	storedFile
	of     scene.File
	frames *track.Reader
	info   track.Info
	last   time.Duration // the latest time so far
	// The numbers of encrypted frames.
	decrypted, refused int
}

// openMedia reads the header of a file. The error is io.EOF if there is none. See storedFile for starved.
func (r *run) openMedia(ctx context.Context, of scene.File, starved func(bool)) (*mediaFile, error) {
	m := &mediaFile{storedFile: storedFile{ctx: ctx, run: r, name: of.Name, starved: starved}, of: of}
	var err error
	if m.frames, err = track.NewReader(&m.storedFile); err == nil {
		switch m.info = m.frames.Info(); {
		case m.info.Audio() != of.Kind.Audio():
			err = fmt.Errorf("a source of the kind %q holds %s", of.Kind, m.info.Codec)
		case m.encrypted() && r.key == nil:
			err = ErrNeedsKey
		}
	}
	if err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

func (m *mediaFile) encrypted() bool { return m.info.Encrypted || m.of.Encrypted }

// next leaves out frames that cannot be decrypted.
func (m *mediaFile) next() (track.Frame, error) {
	for {
		if f, ok, err := m.step(); ok || err != nil {
			return f, err
		}
		if m.refused == keyTrials {
			m.run.warn(m.name, errors.New("the key does not fit its frames"))
		}
	}
}

func (m *mediaFile) step() (f track.Frame, ok bool, err error) {
	if f, err = m.frames.Next(); err != nil {
		return f, false, err
	}
	if f.At = max(m.last-m.info.Reorder(), m.of.At+f.At); f.At > maxLength {
		return f, false, fmt.Errorf("a frame is at %v, after the end of any recording", f.At)
	}
	if m.last = max(m.last, f.At); !m.encrypted() {
		return f, true, nil
	}
	data, refusal := m.run.key.Decrypt(m.info, f.Data)
	if f.Data, ok = data, refusal == nil && len(data) > 0; ok {
		m.decrypted++
	} else {
		m.refused++
	}
	return f, ok, nil
}
