package revocation

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// fileHeader is the first line of the file. Records follow it. New revocations are appended, so there may be several for one key; the latest time
// holds. A later format has another number.
const fileHeader = "meridian revocations 1\n"

// file stores revocations. Store.storing guards it.
type file struct {
	name    string
	records int // in the file, including those that a later one replaces
}

// read returns the records of the file. A record that was written in part is dropped.
func (s *file) read() ([]record, error) {
	b, err := os.ReadFile(s.name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	body, ok := bytes.CutPrefix(b, []byte(fileHeader))
	if !ok {
		return nil, fmt.Errorf("%s is not a list of revocations that this release knows: move it away; other nodes send theirs", s.name)
	}
	list, err := parseRecords(body[:len(body)/recordBytes*recordBytes])
	s.records = len(list)
	return list, err
}

// add appends records and waits until they are on the disk.
func (s *file) add(list []record) error {
	f, err := os.OpenFile(s.name, os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrNotExist) {
		return s.replace(list)
	}
	if err != nil {
		return err
	}
	// At a position, so that the next call overwrites what a failed one wrote in part.
	_, err = f.WriteAt(appendRecords(nil, list), int64(len(fileHeader)+s.records*recordBytes))
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		s.records += len(list)
	}
	return err
}

// replace writes a new file. After a crash either the old or the new one exists in full.
func (s *file) replace(list []record) error {
	err := disk.Replace(s.name, appendRecords([]byte(fileHeader), list), 0o600)
	if err == nil {
		s.records = len(list)
	}
	return err
}
