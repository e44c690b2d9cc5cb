package audit

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// erased stands in a line for an identity that was erased.
const erased = "(erased)"

// erasure asks Run to erase an identity.
type erasure struct {
	project  mesh.Project
	identity string
	lines    int
	err      error
	done     chan struct{}
}

// Erase replaces an identity of a project in the present file of the log and in its recent lines, and with it the address of its own requests. The lines stay, as the record of what was done.
// It returns the number of lines changed in the file; 0 if the log is no file. Rotated files are not changed.
func (l *Log) Erase(ctx context.Context, project mesh.Project, identity string) (int, error) {
	e := &erasure{project: project, identity: identity, done: make(chan struct{})}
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
	l.recent.erase(e.project, e.identity)
	if f, ok := l.to.(*logFile); ok {
		e.lines, e.err = eraseIn(f.name, e.project, e.identity)
	}
}

// eraseIn replaces the file if a line changes. The next Write opens the new one.
func eraseIn(name string, project mesh.Project, identity string) (lines int, err error) {
	in, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(name+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.Remove(out.Name()) }() // fails after the rename
	if info, err := in.Stat(); err == nil {
		_ = out.Chmod(info.Mode()) // for a collector of logs that may read it
	}
	w := bufio.NewWriter(out)
	for r := bufio.NewReader(in); err == nil; {
		var text []byte
		text, err = r.ReadBytes('\n')
		if changed := withoutIdentity(text, project, identity); changed != nil {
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

// withoutIdentity returns a line without an identity; nil if it has none.
func withoutIdentity(text []byte, project mesh.Project, identity string) []byte {
	var l Line
	if !bytes.Contains(text, []byte(`"audit"`)) || json.Unmarshal(text, &l) != nil || l.Project != project || !l.erase(identity) {
		return nil
	}
	b, err := json.Marshal(l)
	if err != nil {
		return nil
	}
	return append(Visible(b), '\n')
}

// erase takes an identity out of a line, and reports whether it had it. A user's devices have the identity with a suffix after "#".
func (l *Line) erase(identity string) bool {
	before, device := *l, mesh.DevicePrefix(identity)
	if l.Identity == identity || strings.HasPrefix(l.Identity, identity+"#") || strings.HasPrefix(l.Identity, device) {
		l.Identity, l.Address = erased, ""
	}
	parts := strings.Split(l.Object, "/")
	cut := len(parts) == 4 && len(l.Object) > maxValue-utf8.UTFMax // the object may have only the beginning of a long identity
	has := func(prefix string) bool {
		prefix = within.Replace(prefix)
		return strings.HasPrefix(parts[3]+"#", prefix) || cut && strings.HasPrefix(prefix, parts[3])
	}
	if len(parts) > 3 && parts[2] == "participant" && (has(identity+"#") || has(device)) {
		parts[3] = erased
		l.Object = strings.Join(parts, "/")
	}
	if own := User(identity); l.Object == own || len(l.Object) > maxValue-utf8.UTFMax && strings.HasPrefix(own, l.Object) {
		l.Object = "user/" + erased
	}
	return *l != before
}
