package backup

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// Schedule configures the backups that a mesh makes by itself.
type Schedule struct {
	// Storage gets the backups. Without a folder or bucket, see OrOnNodes.
	Storage storage.Config
	// Every is the time between two backups. Default 24 h; 0 makes none.
	Every time.Duration
	// Keep is the number of complete backups that are kept. Default 14.
	Keep int
	// WithoutRecordings leaves out the files of recordings.
	WithoutRecordings bool
	// OnNodes is set by OrOnNodes.
	OnNodes bool
}

// DefaultSchedule returns the defaults, which lack a storage.
func DefaultSchedule() Schedule { return Schedule{Every: 24 * time.Hour, Keep: 14} }

// OrOnNodes makes a schedule that names no storage use the node's data directory, if the node has a key for backups.
func (s *Schedule) OrOnNodes(n Node) {
	if s.Storage == (storage.Config{Key: s.Storage.Key}) && len(keysOf(s.Storage.Key, n.Secrets())) > 0 {
		s.Storage.Folder, s.OnNodes = n.path(Folder), true
	}
}

// Enabled reports whether the schedule has a storage.
func (s *Schedule) Enabled() bool { return s.Storage.Folder != "" || s.Storage.S3.Bucket != "" }

// Validate returns all problems of a node's schedule, each with the key in the configuration file.
func (s *Schedule) Validate(n Node) error {
	if *s == DefaultSchedule() || s.Every == 0 && s.Storage == (storage.Config{}) {
		return nil
	}
	var errs []error
	if err := s.Storage.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("backup.storage: %w", err))
	} else if !s.OnNodes && (inside(s.Storage, storage.Config{Folder: n.DataDir}) || inside(s.Storage, n.Storage)) {
		errs = append(errs, errors.New("backup.storage: is inside data_dir or recording.storage, which a backup copies: choose another folder or prefix"))
	}
	if s.Every < time.Minute && s.Every != 0 {
		errs = append(errs, fmt.Errorf("backup.every: must be 0s or at least 1m, not %v", s.Every))
	}
	if s.Keep < 1 {
		errs = append(errs, fmt.Errorf("backup.keep: must be at least 1, not %d", s.Keep))
	}
	return errors.Join(errs...)
}

// inside reports whether a storage is a part of another, as far as their names show.
func inside(part, whole storage.Config) bool {
	location := func(c storage.Config) string {
		if c.S3.Bucket != "" {
			return path.Join("s3:", c.S3.Endpoint, c.S3.Bucket, c.S3.Prefix) + "/"
		}
		abs, _ := filepath.Abs(c.Folder) // It fails only without a current folder.
		return abs + "/"
	}
	return whole.String() != "" && strings.HasPrefix(location(part), location(whole))
}
