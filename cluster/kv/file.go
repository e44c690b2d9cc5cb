package kv

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// FileName is that of a node's copy in its data directory. The file has fileHeader, and then records:
//
//	┌────────────┬─────────────┬─────────┬─────┬──────┬──────────────────────┐
//	│ key length │ data length │ version │ key │ data │ CRC-32 of the record │
//	│ 1 octet    │ 4           │ 8       │     │      │ 4                    │
//	└────────────┴─────────────┴─────────┴─────┴──────┴──────────────────────┘
//
// Numbers are big-endian. Changes are appended: the last record of a key holds, and version 0 deletes it.
const FileName = "store"

const (
	fileHeader = "meridian store 1\n"
	headBytes  = 13

	// The file is written anew when it has doubled and grown by slackBytes, and scrubAfter a change, so that it does
	// not keep what was deleted.
	slackBytes = 1 << 20
	scrubAfter = time.Hour
)

// file is what a store knows of its copy on disk.
type file struct {
	dir          string
	size, whole  int  // its length, and that when it was last written anew; 0 before the first time
	hasOldValues bool // values were appended or deleted since then
}

// ReadCopy returns the records of the copy in a node's data directory, also those of release 0.4. It ignores a damaged
// end, as a crash or a backup may leave it.
func ReadCopy(dir string) (t Table, _ error) {
	name := filepath.Join(dir, FileName)
	b, err := os.ReadFile(name) // #nosec G304 -- in the data directory
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return t, fmt.Errorf("kv: %w", err)
	}
	b, ok := bytes.CutPrefix(b, []byte(fileHeader))
	if err == nil && !ok {
		return t, fmt.Errorf("kv: %s is damaged, or of a later release: move it away; other nodes send theirs", name)
	}
	for len(b) >= headBytes {
		dataAt := headBytes + int(b[0])
		end := dataAt + int(min(binary.BigEndian.Uint32(b[1:]), MaxValueBytes+1))
		if len(b) < end+4 || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
			break
		}
		r := Record{string(b[headBytes:dataAt]), binary.BigEndian.Uint64(b[5:]), string(b[dataAt:end])}
		if spaceOf(r.Key).keep != keepNone && (Change{Record: r}).validate() == nil {
			t.set(r.Key, r)
		}
		b = b[end+4:]
	}
	err = t.readFiles04(dir)
	return t, err
}

func appendRecord(b []byte, r Record) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint32(append(b, byte(len(r.Key))), uint32(len(r.Data))) // #nosec G115 -- both are limited
	b = append(append(binary.BigEndian.AppendUint64(b, r.Version), r.Key...), r.Data...)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[start:]))
}

// keepFile writes the copy when it is outdated, until ctx ends.
func (s *Store) keepFile(ctx context.Context) {
	var retry, scrub <-chan time.Time
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-s.toSave:
		case <-retry:
		case <-scrub:
			s.mu.Lock()
			s.rewrite, scrub = true, nil
			s.mu.Unlock()
		}
		if s.save() {
			scrub = orAfter(scrub, scrubAfter)
		}
		if unsaved, _ := s.Problems(); unsaved != nil {
			retry = time.After(settleInterval)
		}
	}
}

func orAfter(running <-chan time.Time, d time.Duration) <-chan time.Time {
	if running != nil {
		return running
	}
	return time.After(d)
}

// save brings the copy up to date. If the disk refuses that, the node goes on, and keepFile tries again. It reports
// whether the file may have values that the store no longer has.
func (s *Store) save() (hasOldValues bool) {
	s.saving.Lock()
	defer s.saving.Unlock()
	f := &s.file
	if f.dir == "" {
		return false
	}
	var whole *state
	s.mu.Lock()
	journal, failedBefore := s.journal, s.unsaved != nil
	if s.rewrite || len(journal) > 0 && (f.size == 0 || f.size > 2*f.whole+slackBytes) {
		whole = s.clone()
	}
	s.journal, s.rewrite = nil, false
	s.mu.Unlock()
	var err error
	if whole != nil {
		err = f.replace(whole)
	} else if len(journal) > 0 {
		err = f.append(journal)
	}
	if err != nil && !failedBefore {
		s.log.Warn("the copy of the key-value store is not saved, so backups of this node are outdated", "err", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsaved, s.rewrite = err, s.rewrite || err != nil
	return f.hasOldValues
}

// replace writes a new file. A node that has never had a record has none.
func (f *file) replace(st *state) error {
	name, b := filepath.Join(f.dir, FileName), []byte(fileHeader)
	for r := range st.allCopied {
		b = appendRecord(b, r)
	}
	if _, err := os.Stat(name); len(b) > len(fileHeader) || err == nil {
		if err := disk.Replace(name, b, 0o600); err != nil {
			return err
		}
		f.size, f.whole, f.hasOldValues = len(b), len(b), false
	}
	return retireFiles04(f.dir, st)
}

func (f *file) append(list []Record) error {
	var b []byte
	for _, r := range list {
		b = appendRecord(b, r)
		f.hasOldValues = f.hasOldValues || spaceOf(r.Key).keep != keepHighest
	}
	out, err := os.OpenFile(filepath.Join(f.dir, FileName), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = out.Write(b)
	f.size += len(b)
	return errors.Join(err, out.Sync(), out.Close())
}
