package compose

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"sync"
)

const (
	recordHeaderBytes = 8
	maxRecordBytes    = 64 << 20
)

// packetLog is a file of records that one goroutine appends and others read at their own pace. A record that a crash tore is not
// part of it.
//
//	length: uint32 │ CRC-32 of the length and the data: uint32 │ data
type packetLog struct {
	file *os.File

	mu      sync.Mutex
	size    int64         // guarded by mu
	err     error         // guarded by mu; io.EOF after the last record
	changed chan struct{} // guarded by mu; nil unless a reader waits
}

func openPacketLog(name string) (*packetLog, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	return &packetLog{file: file}, nil
}

func checksum(header, data []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(header[:4]), crc32.IEEETable, data)
}

// readRecord reports false at the end of the sound records.
func readRecord(r io.Reader) ([]byte, bool) {
	var header [recordHeaderBytes]byte
	if _, err := io.ReadFull(r, header[:]); err != nil || binary.BigEndian.Uint32(header[:]) > maxRecordBytes {
		return nil, false
	}
	data := make([]byte, binary.BigEndian.Uint32(header[:]))
	_, err := io.ReadFull(r, data)
	return data, err == nil && checksum(header[:], data) == binary.BigEndian.Uint32(header[4:])
}

// scan counts the records that an earlier process left, as long as accept does, and returns their bytes too.
func (l *packetLog) scan(accept func(index int64, data []byte) bool) (records, bytes int64) {
	r := bufio.NewReaderSize(io.NewSectionReader(l.file, 0, math.MaxInt64), 256<<10)
	for {
		data, ok := readRecord(r)
		if !ok || !accept(records, data) {
			return records, bytes
		}
		records, bytes = records+1, bytes+recordHeaderBytes+int64(len(data))
	}
}

// keep cuts the log after a number of records. It comes before any append or reader.
func (l *packetLog) keep(records int64) error {
	_, l.size = l.scan(func(index int64, _ []byte) bool { return index < records })
	return l.file.Truncate(l.size)
}

// append ends the log if it fails.
func (l *packetLog) append(data []byte) {
	record := binary.BigEndian.AppendUint32(make([]byte, 0, recordHeaderBytes+len(data)), uint32(len(data)))
	record = append(binary.BigEndian.AppendUint32(record, checksum(record, data)), data...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return
	}
	if _, err := l.file.WriteAt(record, l.size); err != nil {
		l.err = fmt.Errorf("keep what is encoded in the work folder: %w", err)
	} else {
		l.size += int64(len(record))
	}
	l.wakeLocked()
}

// end makes readers return an error after the last record.
func (l *packetLog) end(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
	}
	l.wakeLocked()
}

func (l *packetLog) wakeLocked() {
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// reader returns a function that returns each record from the first on, and waits for more.
func (l *packetLog) reader() func(context.Context) ([]byte, error) {
	var offset int64
	return func(ctx context.Context) ([]byte, error) {
		for {
			l.mu.Lock()
			if l.changed == nil {
				l.changed = make(chan struct{})
			}
			size, err, changed := l.size, l.err, l.changed
			l.mu.Unlock()
			if offset < size {
				data, ok := readRecord(io.NewSectionReader(l.file, offset, size-offset))
				if !ok {
					return nil, fmt.Errorf("%s is damaged: remove it", l.file.Name())
				}
				offset += recordHeaderBytes + int64(len(data))
				return data, ctx.Err()
			}
			if err != nil {
				return nil, err
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	}
}
