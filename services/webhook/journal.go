package webhook

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The journal is a text file with one record per line, so that a damaged line costs only that record:
//
//	{"format":"meridian-webhooks","version":1,"created":…}
//	1c291ca3 {"event":{"key":"us-east-1-18a…","url":"https://…","room":"standup",…,"body":{…}}}
//	7d5b2f00 {"gone":["us-east-1-18a…"]}
//	└ CRC-32 (IEEE) of the rest of the line, without the space after it and the line break
const (
	journalFormat  = "meridian-webhooks"
	journalVersion = 1
	journalName    = "queue.jsonl"
)

type journalHeader struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Created int64  `json:"created"` // nanoseconds since 1970
}

// record is one line. One of its fields is set.
type record struct {
	Event *storedEvent `json:"event,omitempty"`
	Gone  []string     `json:"gone,omitempty"` // keys of events that were delivered or dropped
	Home  *rehoming    `json:"home,omitempty"`
}

type storedEvent struct {
	Key     string          `json:"key"`
	ID      string          `json:"id"`
	URL     string          `json:"url"`
	Room    mesh.RoomName   `json:"room"`
	Epoch   uint64          `json:"epoch"`
	Number  uint64          `json:"number"`
	Name    string          `json:"name"`
	Created int64           `json:"created"` // nanoseconds since 1970
	Home    mesh.NodeID     `json:"home"`
	To      Receiver        `json:"to,omitzero"` // if a request has named the receiver
	Regions mesh.Pin        `json:"regions,omitempty"`
	Subject Subject         `json:"subject,omitzero"` // of a will
	Body    json.RawMessage `json:"body"`
}

// rehoming says that another node delivers the events from now on.
type rehoming struct {
	Node mesh.NodeID `json:"node"`
	Keys []string    `json:"keys"`
}

// place is the position of a record in the file. A size of 0 means that it is not there.
type place struct {
	offset int64
	size   int
}

// journal is the file. One goroutine writes; read may be called by others at any time.
type journal struct {
	name    string
	created time.Time
	size    int64

	mu   sync.RWMutex // held by read, and by rewrite while it changes the file
	file *os.File
}

// openJournal opens or creates the file in dir, and calls each for every readable record. Incomplete data at its end, which a crash leaves, is cut
// off. damaged is the number of other unreadable lines.
func openJournal(dir string, each func(record, place)) (j *journal, damaged int, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, 0, fmt.Errorf("webhook: %w", err)
	}
	j = &journal{name: filepath.Join(dir, journalName)}
	if j.file, err = os.OpenFile(j.name, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, 0, fmt.Errorf("webhook: %w", err)
	}
	if damaged, err = j.load(each); err != nil {
		_ = j.file.Close()
		return nil, damaged, fmt.Errorf("webhook: %s: %w", j.name, err)
	}
	return j, damaged, nil
}

func (j *journal) load(each func(record, place)) (damaged int, err error) {
	in := bufio.NewReaderSize(j.file, 1<<20)
	line, err := in.ReadBytes('\n')
	if errors.Is(err, io.EOF) { // new, or not even its first line was written
		return 0, j.begin()
	} else if err != nil {
		return 0, err
	}
	var header journalHeader
	switch err := json.Unmarshal(line, &header); {
	case err != nil || header.Format != journalFormat:
		return 1, j.setAside("damaged")
	case header.Version > journalVersion:
		return 0, j.setAside("version-" + strconv.Itoa(header.Version))
	}
	j.created, j.size = time.Unix(0, header.Created), int64(len(line))
	for {
		line, err = in.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			break // what is left has no line break: its writer was interrupted
		} else if err != nil {
			return damaged, err
		}
		at := place{j.size, len(line)}
		j.size += int64(len(line))
		if r, ok := decodeRecord(line); ok {
			each(r, at)
		} else {
			damaged++
		}
	}
	return damaged, j.file.Truncate(j.size)
}

// begin writes the first line of an empty file.
func (j *journal) begin() error {
	j.created = time.Now()
	line, err := json.Marshal(journalHeader{journalFormat, journalVersion, j.created.UnixNano()})
	if err != nil {
		return err
	}
	line = append(line, '\n')
	j.size = int64(len(line))
	if err := j.file.Truncate(0); err != nil {
		return err
	}
	_, err = j.file.WriteAt(line, 0)
	return err
}

// setAside renames a file that this release cannot read, and begins a new one.
func (j *journal) setAside(why string) error {
	_ = j.file.Close()
	err := os.Rename(j.name, j.name+"."+why)
	if err == nil {
		j.file, err = os.OpenFile(j.name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	}
	if err != nil {
		return err
	}
	return j.begin()
}

func encodeRecord(r record) ([]byte, error) {
	text, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(text), text), nil
}

func decodeRecord(line []byte) (r record, ok bool) {
	sum, text, ok := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
	if !ok {
		return r, false
	}
	want, err := strconv.ParseUint(string(sum), 16, 32)
	if err != nil || uint32(want) != crc32.ChecksumIEEE(text) || json.Unmarshal(text, &r) != nil {
		return record{}, false
	}
	return r, true
}

// append writes records, and returns where they are. After an error, such as a full disk, none of them is in the file.
func (j *journal) append(records []record) ([]place, error) {
	var text []byte
	places := make([]place, len(records))
	for i, r := range records {
		line, err := encodeRecord(r)
		if err != nil {
			return nil, err
		}
		places[i] = place{j.size + int64(len(text)), len(line)}
		text = append(text, line...)
	}
	if _, err := j.file.WriteAt(text, j.size); err != nil {
		_ = j.file.Truncate(j.size)
		return nil, err
	}
	j.size += int64(len(text))
	return places, nil
}

// read returns the event at a place. find returns that place, which rewrite may have changed.
func (j *journal) read(find func() place) (*storedEvent, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	at := find()
	line := make([]byte, at.size)
	if _, err := j.file.ReadAt(line, at.offset); err != nil {
		return nil, err
	}
	r, ok := decodeRecord(line)
	if !ok || r.Event == nil {
		return nil, fmt.Errorf("%s is damaged at byte %d", j.name, at.offset)
	}
	return r.Event, nil
}

// rewrite replaces the file by one that only has the records at the given places. moved is called with their new places before anybody can read
// the new file.
func (j *journal) rewrite(keep []place, moved func([]place)) error {
	next := &journal{name: j.name + ".new", created: j.created}
	var err error
	if next.file, err = os.OpenFile(next.name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600); err != nil {
		return err
	}
	places, err := j.copyTo(next, keep)
	if err == nil {
		err = next.file.Sync()
	}
	if err != nil {
		_ = next.file.Close()
		_ = os.Remove(next.name)
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	_, _ = next.file.Close(), j.file.Close() // Windows does not rename open files
	replaced := os.Rename(next.name, j.name)
	if j.file, err = os.OpenFile(j.name, os.O_RDWR, 0o600); err != nil {
		return err
	}
	if replaced == nil {
		j.size = next.size
		moved(places)
	}
	return replaced
}

func (j *journal) copyTo(next *journal, keep []place) ([]place, error) {
	header, err := json.Marshal(journalHeader{journalFormat, journalVersion, j.created.UnixNano()})
	if err != nil {
		return nil, err
	}
	out := bufio.NewWriterSize(next.file, 1<<20)
	_, _ = out.Write(append(header, '\n')) // Flush returns the error
	next.size = int64(len(header)) + 1
	places := make([]place, len(keep))
	for i, at := range keep {
		if _, err := io.Copy(out, io.NewSectionReader(j.file, at.offset, int64(at.size))); err != nil {
			return nil, err
		}
		places[i] = place{next.size, at.size}
		next.size += int64(at.size)
	}
	return places, out.Flush()
}

func (j *journal) close() {
	_ = j.file.Sync()
	_ = j.file.Close()
}
