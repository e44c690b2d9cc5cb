package raft

import (
	"bufio"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// On a full disk, the space for a snapshot has to come from the log itself. So its pages move, compressed, into a
// second file, and holes are punched where they were. A page is punched only when its frame is synced, so at any
// time the two files together are the log. The second one is named after the checksum of the log's meta page, and is
// removed when the log has been replaced. It is a sequence of frames, of which the last may be torn:
//
//	│ CRC-32 of the rest 4 │ page ID 8 │ length of the page 4 │ length of the data 4 │ data: the page in DEFLATE │
const (
	movedPrefix = logFile + ".moved-"
	frameHeader = 20
	maxMoveRun  = 1024 // pages between two syncs
)

// movedPages is the second file. A nil one has no pages.
type movedPages struct {
	file     *os.File
	end      int64 // of the last whole frame
	frames   map[uint64]frame
	inflater io.ReadCloser
}

// frame is the place of a page's data.
type frame struct {
	at, length int64
	page       int64 // its length in the log
}

func movedPath(log *os.File, pages *boltFile) string {
	return filepath.Join(filepath.Dir(log.Name()), fmt.Sprintf("%s%016x", movedPrefix, pages.sum))
}

// openLogPages is openBolt for a log of which pages may have moved. flag is that of os.OpenFile.
func openLogPages(log *os.File, flag int) (*boltFile, error) {
	pages, err := openBolt(log)
	if err != nil {
		return nil, err
	}
	if pages.moved, err = openMoved(movedPath(log, pages), flag); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return pages, nil
}

func openMoved(path string, flag int) (*movedPages, error) {
	file, err := os.OpenFile(path, flag, 0o600) // #nosec G304 -- in the data folder
	if err != nil {
		return nil, err
	}
	m := &movedPages{file: file, frames: map[uint64]frame{}, inflater: flate.NewReader(bytes.NewReader(nil))}
	for r, head := bufio.NewReader(file), make([]byte, frameHeader); ; {
		sum := crc32.NewIEEE()
		if _, err = io.ReadFull(r, head); err == nil {
			_, _ = sum.Write(head[4:]) // never fails
			_, err = io.CopyN(sum, r, int64(binary.LittleEndian.Uint32(head[16:])))
		}
		switch {
		case err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
			return nil, errors.Join(err, file.Close())
		case err != nil, sum.Sum32() != binary.LittleEndian.Uint32(head):
			return m, nil //nolint:nilerr // The frames end here, or a crash has torn the last one.
		}
		m.note(head)
	}
}

// note takes the header of the frame at the end of the file, and returns the ID of its page.
func (m *movedPages) note(head []byte) uint64 {
	id := binary.LittleEndian.Uint64(head[4:])
	f := frame{
		at:   m.end + frameHeader,
		page: int64(binary.LittleEndian.Uint32(head[12:])), length: int64(binary.LittleEndian.Uint32(head[16:])),
	}
	m.frames[id], m.end = f, f.at+f.length
	return id
}

func (m *movedPages) isEmpty() bool { return m == nil || len(m.frames) == 0 }

func (m *movedPages) has(id uint64) bool { return m != nil && m.frames[id].page > 0 }

// open returns the content of a page that has moved. It is valid until the next call.
func (m *movedPages) open(id uint64) io.Reader {
	if r, ok := m.inflater.(flate.Resetter); ok {
		_ = r.Reset(io.NewSectionReader(m.file, m.frames[id].at, m.frames[id].length), nil) // never fails
	}
	return m.inflater
}

func (m *movedPages) close() {
	if m != nil {
		_ = m.file.Close() // What counts is synced.
	}
}

// mover moves pages of a log.
type mover struct {
	log      *os.File
	pages    *boltFile
	deflater *flate.Writer
	frame    bytes.Buffer
	written  []uint64 // pages whose frames are not synced yet
	run      int      // how many of them there may be; doubles, as the free space does
}

// newMover begins or goes on to move pages. The first space comes from those that the latest walk has not found in use:
// bbolt copies a page to change it, so there are always some.
func newMover(log *os.File, pages *boltFile) (*mover, error) {
	deflater, err := flate.NewWriter(nil, flate.BestSpeed)
	if err != nil {
		return nil, err
	}
	// A crash may have left the meta page unsynced, and the one before it needs those pages.
	if err := errors.Join(log.Truncate(int64(pages.end*pages.size)), log.Sync()); err != nil {
		return nil, err
	}
	var next uint64
	for id := uint64(2); id < pages.end; id = next + 1 {
		for next = id; next < pages.end && !pages.used[next]; {
			next++
		}
		if next > id {
			if err := disk.PunchHole(log, int64(id*pages.size), int64((next-id)*pages.size)); err != nil {
				return nil, err
			}
		}
	}
	if err := log.Sync(); err != nil { // ext4 reuses blocks only after that
		return nil, err
	}
	if pages.moved == nil {
		if pages.moved, err = openMoved(movedPath(log, pages), os.O_RDWR|os.O_CREATE); err != nil {
			return nil, err
		}
	}
	m := &mover{log: log, pages: pages, deflater: deflater, run: 1}
	for id := range pages.moved.frames { // A crash may have come before their holes.
		m.written = append(m.written, id)
	}
	err = errors.Join(pages.moved.file.Truncate(pages.moved.end), disk.SyncDir(filepath.Dir(log.Name())))
	if err != nil {
		return nil, err
	}
	return m, m.flush()
}

// move appends the frame of a leaf. It leaves one in the log for which there is no space yet.
func (m *mover) move(leaf boltLeafPage) error {
	m.frame.Reset()
	m.frame.Write(make([]byte, frameHeader))
	m.deflater.Reset(&m.frame)
	_, err := m.deflater.Write(leaf.page)
	if err = errors.Join(err, m.deflater.Close()); err != nil {
		return err
	}
	b, moved := m.frame.Bytes(), m.pages.moved
	binary.LittleEndian.PutUint64(b[4:], leaf.id)
	binary.LittleEndian.PutUint32(b[12:], uint32(len(leaf.page)))
	binary.LittleEndian.PutUint32(b[16:], uint32(len(b)-frameHeader))
	binary.LittleEndian.PutUint32(b, crc32.ChecksumIEEE(b[4:]))
	if _, err := moved.file.WriteAt(b, moved.end); err != nil {
		return errors.Join(moved.file.Truncate(moved.end), m.flush())
	}
	if m.written = append(m.written, moved.note(b)); len(m.written) < m.run {
		return nil
	}
	m.run = min(2*m.run, maxMoveRun)
	return m.flush()
}

// flush syncs the frames, and frees the space of their pages.
func (m *mover) flush() error {
	if len(m.written) == 0 {
		return nil
	}
	if err := m.pages.moved.file.Sync(); err != nil {
		return err
	}
	for _, id := range m.written {
		if err := disk.PunchHole(m.log, int64(id*m.pages.size), m.pages.moved.frames[id].page); err != nil {
			return err
		}
	}
	m.written = m.written[:0]
	return m.log.Sync()
}
