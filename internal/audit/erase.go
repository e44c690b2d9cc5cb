package audit

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// lineEdit changes a line, and reports whether it has.
type lineEdit func(*Line) bool

// erasure asks Run to edit all lines.
type erasure struct {
	edit  lineEdit
	lines int
	err   error
	done  chan struct{}
}

// Erase replaces an identity of a project in the log's files and in its recent lines, and with it the address of its
// own requests. The lines stay, as the record of what was done. It returns the number of lines changed in the files.
// Files that another program has rotated are not changed.
func (l *Log) Erase(ctx context.Context, project mesh.Project, identity string) (int, error) {
	return l.editAll(ctx, func(line *Line) bool { return line.Project == project && line.erase(identity) })
}

// EraseEarlier is Erase for each user whom a line names before their erasure. erasedAt is zero for other users.
func (l *Log) EraseEarlier(ctx context.Context, erasedAt func(p mesh.Project, user string) time.Time) error {
	_, err := l.editAll(ctx, func(line *Line) (changed bool) {
		at, _ := time.Parse(time.RFC3339Nano, line.Time) // A line without a time is earlier than any erasure.
		for _, id := range line.names() {
			if id != "" && at.Before(erasedAt(line.Project, id)) && line.erase(id) {
				changed = true
			}
		}
		return changed
	})
	return err
}

func (l *Log) editAll(ctx context.Context, edit lineEdit) (int, error) {
	e := &erasure{edit: edit, done: make(chan struct{})}
	select {
	case l.queue <- waiting{erasure: e}: // behind the lines that wait
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	select {
	case <-e.done:
		return e.lines, e.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (l *Log) erase(e *erasure) {
	defer close(e.done)
	l.recent.erase(e.edit)
	for _, name := range l.files() {
		lines, err := eraseIn(name, e.edit)
		e.lines, e.err = e.lines+lines, errors.Join(e.err, err)
	}
}

// files returns the regular files that have the log's lines, the oldest first. A device or a pipe cannot be read back.
func (l *Log) files() (names []string) {
	f, ok := l.to.(*logFile)
	if !ok || strings.HasPrefix(f.name, "/dev/std") {
		return nil
	}
	all := []string{f.name}
	if f.isOwn() {
		all = []string{f.rotatedName(), f.name}
	}
	for _, name := range all {
		info, err := os.Stat(name)
		if err == nil && info.Mode().IsRegular() || err != nil && !errors.Is(err, fs.ErrNotExist) {
			names = append(names, name)
		}
	}
	return names
}

// eraseIn replaces the file if a line changes. The next Write opens the new one.
func eraseIn(name string, edit lineEdit) (lines int, err error) {
	in, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer func() { _ = in.Close() }()
	unchanged, err := bytesBeforeEdit(in, edit)
	if errors.Is(err, io.EOF) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	out, err := os.OpenFile(name+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.Remove(out.Name()) }() // fails after the rename
	if info, err := in.Stat(); err == nil {
		_ = out.Chmod(info.Mode()) // for a collector of logs that may read it
	}
	if _, err = in.Seek(0, io.SeekStart); err == nil {
		_, err = io.CopyN(out, in, unchanged)
	}
	w := bufio.NewWriter(out)
	for r := bufio.NewReader(in); err == nil; {
		var text []byte
		text, err = r.ReadBytes('\n')
		if changed := edited(text, edit); changed != nil {
			text = changed
			lines++
		}
		_, _ = w.Write(text) // Flush returns its error
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err = errors.Join(err, w.Flush(), out.Sync(), out.Close()); err != nil || lines == 0 {
		return 0, err
	}
	return lines, os.Rename(out.Name(), name)
}

// bytesBeforeEdit returns where the first line begins that an edit changes, and io.EOF if there is none.
func bytesBeforeEdit(in io.Reader, edit lineEdit) (n int64, err error) {
	for r := bufio.NewReader(in); err == nil; {
		var text []byte
		if text, err = r.ReadBytes('\n'); edited(text, edit) != nil {
			return n, nil
		}
		n += int64(len(text))
	}
	return 0, err
}

// edited returns an encoded line after an edit; nil if that changes nothing.
func edited(text []byte, edit lineEdit) []byte {
	var l Line
	if !bytes.Contains(text, []byte(`"audit"`)) || json.Unmarshal(text, &l) != nil || !edit(&l) {
		return nil
	}
	return l.encode()
}
