package audit

import (
	"io"
	"os"
	"path/filepath"
)

// This file has the destination of a node without audit.file. No erasure reaches the node's own log, which belongs to
// journald or a collector. So that gets each line without its people, and the whole line goes into a file.

const (
	ownFileName  = "audit.log"
	maxFileBytes = 8 << 20 // of that file, and of the one before it
)

// DefaultDestination returns a file in a data directory, which it rotates itself. log gets each line without the names
// and addresses of users and participants. The file is created with the first line.
func DefaultDestination(dataDir string, log io.Writer) io.Writer {
	return &logFile{name: filepath.Join(dataDir, ownFileName), nodeLog: log}
}

func (f *logFile) isOwn() bool { return f.nodeLog != nil }

func (f *logFile) rotatedName() string { return f.name + ".1" }

func (f *logFile) rotateIfFull() {
	if !f.isOwn() {
		return
	}
	if info, err := os.Stat(f.name); err == nil && info.Size() >= maxFileBytes {
		_ = os.Rename(f.name, f.rotatedName()) // The next line tries again.
	}
}

// copyToNodeLog does not wait for the file, so the node's log has the line even if the disk is full.
func (l *Log) copyToNodeLog(line *Line) {
	if f, ok := l.to.(*logFile); ok && f.isOwn() {
		_, _ = f.nodeLog.Write(line.anonymous().encode()) // There is no other place to report that.
	}
}
