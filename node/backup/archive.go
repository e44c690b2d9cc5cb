package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// An archive is a tar file with regular files only:
//
//	meridian-backup.json       the Header; always first
//	calls/000001.jsonl …       a dump of package sqldb, in pieces, because tar needs a size before the content
//	rooms/000001.jsonl …       a Room on each line, in pieces
//	nodes/ID/data/…            files of that node's data folder
//	nodes/ID/keys/…            its private files there
//	nodes/ID/config/…          its configuration, and the files that this names
//	nodes/ID/recordings/…      its own folder of recordings
//	storage/ID/…               the storage of recordings that this node has read
//	manifest.json              the Manifest
//	SHA256                     the hash of all bytes before this entry, which with the end of the archive takes the last 2048 bytes
const (
	format = 1

	headerName   = "meridian-backup.json"
	manifestName = "manifest.json"
	checksumName = "SHA256"

	blockBytes   = 512
	endBytes     = 4 * blockBytes
	pieceBytes   = 1 << 20
	bufferBytes  = 256 << 10
	maxJSONBytes = 16 << 20
)

// The errors of an archive.
var (
	ErrNoBackup = errors.New("this is no backup of Meridian")
	ErrCutShort = errors.New("the backup is cut short")
	ErrDamaged  = errors.New("the backup is damaged")
	ErrNewer    = errors.New("the backup is of a newer release")
)

// section is a kind of entries.
type section string

const (
	inCalls      section = "calls"
	inRooms      section = "rooms"
	inData       section = "data"
	inKeys       section = "keys"
	inConfig     section = "config"
	inRecordings section = "recordings"
	inStorage    section = "storage"
)

// entry is a file of an archive.
type entry struct {
	section section
	node    mesh.NodeID // empty for calls and rooms
	name    string      // within the section
	size    int64
}

func (e entry) path() string {
	switch e.section {
	case inCalls, inRooms:
		return string(e.section) + "/" + e.name
	case inStorage:
		return "storage/" + string(e.node) + "/" + e.name
	}
	return "nodes/" + string(e.node) + "/" + string(e.section) + "/" + e.name
}

// parseEntry reports false for a path that no backup has. No other path leads out of its section.
func parseEntry(path string) (e entry, ok bool) {
	top, rest, _ := strings.Cut(path, "/")
	node, below, _ := strings.Cut(rest, "/")
	switch e.section, e.node, e.name = section(top), mesh.NodeID(node), below; e.section {
	case inCalls, inRooms:
		e.node, e.name = "", rest
		return e, storage.CheckName(rest) == nil
	case inStorage:
		ok = true
	case "nodes":
		kind, name, _ := strings.Cut(below, "/")
		e.section, e.name = section(kind), name
		how := treatmentOf(name)
		ok = e.section == inRecordings || e.section == inConfig || e.section == inData && how == copied || e.section == inKeys && how.private()
	}
	_, err := mesh.ParseNodeID(node)
	return e, ok && err == nil && storage.CheckName(e.name) == nil
}

// writer writes an archive. After an error of add, the archive cannot be finished.
type writer struct {
	header  Header
	out     *bufio.Writer
	sum     hash.Hash
	tar     *tar.Writer
	buffer  []byte
	entries int // that have been begun
}

func newWriter(to io.Writer, h Header) (*writer, error) {
	w := &writer{header: h, out: bufio.NewWriterSize(to, bufferBytes), sum: sha256.New(), buffer: make([]byte, bufferBytes)}
	w.tar = tar.NewWriter(io.MultiWriter(w.out, w.sum))
	if err := w.addJSON(headerName, h); err != nil {
		return nil, err
	}
	return w, w.out.Flush()
}

func (w *writer) add(e entry, content io.Reader) error {
	w.entries++
	return w.addFile(e.path(), e.size, content)
}

func (w *writer) addJSON(path string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return w.addFile(path, int64(len(text)+1), bytes.NewReader(append(text, '\n')))
}

func (w *writer) addFile(path string, size int64, content io.Reader) error {
	if err := w.tar.WriteHeader(&tar.Header{Name: path, Size: size, Mode: 0o600, ModTime: w.header.Created.Truncate(time.Second)}); err != nil {
		return err
	}
	n, err := io.CopyBuffer(w.tar, io.LimitReader(content, size), w.buffer)
	if err == nil && n < size {
		return fmt.Errorf("%s has become shorter while it was read", path)
	}
	return err
}

// addStream adds what a function writes, in pieces.
func (w *writer) addStream(s section, write func(io.Writer) error) error {
	out := bufio.NewWriterSize(&pieces{to: w, section: s}, pieceBytes)
	if err := write(out); err != nil {
		return err
	}
	return out.Flush()
}

// pieces makes an entry of each write.
type pieces struct {
	to      *writer
	section section
	count   int
}

func (p *pieces) Write(b []byte) (int, error) {
	p.count++
	if err := p.to.add(entry{section: p.section, name: fmt.Sprintf("%06d.jsonl", p.count), size: int64(len(b))}, bytes.NewReader(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// merge adds the entries of another archive, and returns its manifest. It fails at an entry that is not expected.
func (w *writer) merge(r *reader, expected func(entry) bool) (*Manifest, error) {
	return r.each(func(e entry, content io.Reader) error {
		if !expected(e) {
			return fmt.Errorf("%w: %.200q was not asked for", ErrDamaged, e.path())
		}
		return w.add(e, content)
	})
}

func (w *writer) finish(m *Manifest) error {
	m.Header = w.header
	if err := errors.Join(w.addJSON(manifestName, m), w.tar.Flush()); err != nil {
		return err
	}
	line := checksumLine(w.sum)
	if err := errors.Join(w.addFile(checksumName, int64(len(line)), bytes.NewReader(line)), w.tar.Close()); err != nil {
		return err
	}
	return w.out.Flush()
}

// checksumLine is what sha256sum prints for its standard input.
func checksumLine(sum hash.Hash) []byte { return fmt.Appendf(nil, "%x  -\n", sum.Sum(nil)) }

// reader reads an archive.
type reader struct {
	header Header
	in     *hashingReader
	tar    *tar.Reader
}

// hashingReader tells the end and the errors of its source apart from what tar makes of them.
type hashingReader struct {
	from  io.Reader
	sum   hash.Hash
	count int64
	err   error
}

func (h *hashingReader) Read(p []byte) (n int, err error) {
	if h.err == nil {
		n, h.err = h.from.Read(p)
		h.sum.Write(p[:n])
		h.count += int64(n)
	}
	if n > 0 {
		return n, nil
	}
	return 0, h.err
}

func newReader(from io.Reader) (*reader, error) {
	in := bufio.NewReaderSize(from, 32<<10)
	if begins, err := in.Peek(len(headerName)); storage.IsEncrypted(begins) {
		return nil, ErrEncrypted
	} else if !strings.HasPrefix(headerName, string(begins)) {
		return nil, ErrNoBackup
	} else if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, err
	}
	r := &reader{in: &hashingReader{from: in, sum: sha256.New()}}
	r.tar = tar.NewReader(r.in)
	h, err := r.tar.Next()
	switch {
	case r.in.err != nil:
		return nil, r.explain(err)
	case err != nil || h.Name != headerName:
		return nil, ErrNoBackup
	}
	if err := r.decode(h, &r.header); err != nil {
		return nil, err
	}
	if r.header.Format > format {
		return nil, fmt.Errorf("%w: release %.80q has written format %d, and this one reads format %d", ErrNewer, r.header.Release, r.header.Format, format)
	}
	return r, nil
}

// explain returns the cause of an error of tar.
func (r *reader) explain(err error) error {
	switch {
	case r.in.err == nil:
		return fmt.Errorf("%w before byte %d: %w", ErrDamaged, r.in.count, err)
	case errors.Is(r.in.err, io.EOF), errors.Is(r.in.err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: it ends after %d bytes", ErrCutShort, r.in.count)
	}
	return r.in.err
}

func (r *reader) decode(h *tar.Header, into any) error {
	if h.Size > maxJSONBytes {
		return fmt.Errorf("%w: %s is too long", ErrDamaged, h.Name)
	}
	text, err := io.ReadAll(r.tar)
	if err != nil {
		return r.explain(err)
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, h.Name, err)
	}
	return nil
}

// each calls a function for every entry. The entries are proven right only when it has returned the manifest.
func (r *reader) each(f func(e entry, content io.Reader) error) (*Manifest, error) {
	for {
		h, err := r.tar.Next()
		if err != nil {
			return nil, r.explain(err)
		}
		if h.Name == manifestName {
			m := new(Manifest)
			if err := r.decode(h, m); err != nil {
				return nil, err
			}
			return m, r.checkEnd()
		}
		e, ok := parseEntry(h.Name)
		if e.size = h.Size; !ok || h.Typeflag != tar.TypeReg || h.PAXRecords["GNU.sparse.major"]+h.PAXRecords["GNU.sparse.map"] != "" {
			return nil, fmt.Errorf("%w: it has the entry %.200q, which no backup has", ErrDamaged, h.Name)
		}
		if err := f(e, r.tar); err != nil && r.in.err != nil {
			return nil, r.explain(err)
		} else if err != nil {
			return nil, err
		}
	}
}

// checkEnd reads what follows the manifest.
func (r *reader) checkEnd() error {
	if _, err := io.CopyN(io.Discard, r.in, -r.in.count&(blockBytes-1)); err != nil {
		return r.explain(err)
	}
	line := checksumLine(r.in.sum)
	end, err := io.ReadAll(io.LimitReader(r.in, endBytes+1))
	if err != nil || len(end) < endBytes {
		return r.explain(err)
	}
	want := make([]byte, endBytes-blockBytes)
	copy(want, line)
	const unchecked = 155 // space that ends the header's own checksum, which covers all other bytes
	if h, err := tar.NewReader(bytes.NewReader(end)).Next(); err != nil || h.Name != checksumName || end[unchecked] != ' ' || !bytes.Equal(end[blockBytes:], want) {
		return fmt.Errorf("%w: its checksum is wrong", ErrDamaged)
	}
	return nil
}
