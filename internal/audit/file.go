package audit

import (
	"fmt"
	"io"
	"os"
)

// logFile appends to a file that may be rotated by other programs: when the name refers to another file or to none, it is opened
// again. It is used by one goroutine.
type logFile struct {
	name string
	file *os.File
	torn bool // the file ends in the middle of a line
}

// nodeLog belongs to journald or a collector, where no erasure reaches. So it gets each line without its people.
type nodeLog struct{ io.Writer }

// Destination returns a Config.Copy: the named file, which other programs may rotate, or else the node's log.
func Destination(name string, log io.Writer) (io.Writer, error) {
	if name == "" {
		return nodeLog{log}, nil
	}
	f := &logFile{name: name}
	if err := f.open(); err != nil {
		return nil, fmt.Errorf("audit.file: %w", err)
	}
	return f, nil
}

func (f *logFile) open() error {
	file, err := os.OpenFile(f.name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if f.file != nil {
		_ = f.file.Close()
	}
	f.file, f.torn = file, endsWithinLine(f.name)
	return nil
}

// endsWithinLine reports whether a file's last line is torn, as after a power failure.
func endsWithinLine(name string) bool {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	file, err := os.Open(name)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	var last [1]byte
	_, err = file.ReadAt(last[:], info.Size()-1)
	return err == nil && last[0] != '\n'
}

// Write appends a whole line or nothing. If a rotated file cannot be reopened, it writes to the old one and
// returns an error along with the full length.
func (f *logFile) Write(b []byte) (int, error) {
	var stale error
	if f.moved() {
		if err := f.open(); err != nil {
			stale = fmt.Errorf("audit.file: still writing to the file that was rotated: %w", err)
		}
	}
	n, err := f.append(b)
	if err != nil {
		return 0, fmt.Errorf("audit.file: %w", err)
	}
	return n, stale
}

// append writes a whole line or nothing.
func (f *logFile) append(b []byte) (int, error) {
	text := b
	if f.torn {
		text = append([]byte{'\n'}, b...)
	}
	n, err := f.file.Write(text)
	if err != nil {
		if n > 0 && !f.takeBack(n) {
			f.torn = text[n-1] != '\n'
		}
		return 0, err
	}
	f.torn = false
	return len(b), nil
}

// takeBack cuts off the last n bytes. That fails for a pipe, and for a file with the append-only attribute.
func (f *logFile) takeBack(n int) bool {
	info, err := f.file.Stat()
	return err == nil && f.file.Truncate(info.Size()-int64(n)) == nil
}

func (f *logFile) moved() bool {
	ours, err := f.file.Stat()
	if err != nil {
		return true
	}
	named, err := os.Stat(f.name)
	return err != nil || !os.SameFile(ours, named)
}
