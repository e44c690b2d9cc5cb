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

// ErasedAt returns when a user was last erased, or the zero time.
type ErasedAt func(p mesh.Project, user string) time.Time

// Erase replaces a person in this node's files, and with them the address of their own requests. The lines stay, as the
// record of what was done. It returns the number of lines changed in the outbox. Files that another program has
// rotated are not changed.
func (l *Log) Erase(ctx context.Context, who Person) (int, error) {
	return l.editAll(ctx, func(line *Line) bool { return line.Project == who.Project && line.Erase(who.ID) })
}

// EraseEarlier is Erase for each user whom a line names before their erasure.
func (l *Log) EraseEarlier(ctx context.Context, erasedAt ErasedAt) error {
	_, err := l.editAll(ctx, func(line *Line) bool { return line.EraseEarlier(erasedAt) })
	return err
}

// EraseEarlier takes the users out of a line who were erased after its time, and reports whether it had any.
func (l *Line) EraseEarlier(erasedAt ErasedAt) (changed bool) {
	at := l.At()
	for _, id := range l.names() {
		if id != "" && at.Before(erasedAt(l.Project, id)) && l.Erase(id) {
			changed = true
		}
	}
	return changed
}

func (l *Log) editAll(ctx context.Context, edit lineEdit) (lines int, _ error) {
	var inFile error
	if err := l.inTurn(ctx, func() {
		for _, d := range l.destinations {
			d.erase(edit)
		}
		if name := l.file(); name != "" {
			_, inFile = eraseIn(name, edit)
		}
	}); err != nil {
		return 0, err
	}
	inOutbox := l.outbox.turn.Do(ctx, func() error { // No line is on its way to the database meanwhile.
		names, err := l.outbox.segments()
		for _, name := range names {
			changed, problem := eraseIn(name, edit)
			lines, err = lines+changed, errors.Join(err, problem)
		}
		return err
	})
	return lines, errors.Join(inFile, inOutbox)
}

// file returns the name of audit.file, or "". A device or a pipe cannot be read back.
func (l *Log) file() string {
	f, ok := l.cfg.Copy.(*logFile)
	if !ok || strings.HasPrefix(f.name, "/dev/std") {
		return ""
	}
	if info, err := os.Stat(f.name); err == nil && !info.Mode().IsRegular() || errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return f.name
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
