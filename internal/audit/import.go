package audit

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file puts the lines into the outbox that release 0.4 has written to audit.file, also during a rollback. Rotated
// files are left alone: they may have users who were erased since.

// importedFile has the time up to which the lines of audit.file have been through the outbox.
const importedFile = "imported"

// importFile may be repeated, because a line keeps its Position.
func (l *Log) importFile(ctx context.Context) error {
	name, began := l.file(), time.Now()
	if name == "" {
		return nil
	}
	f, err := os.Open(name) // #nosec G304 -- audit.file
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	since, _ := os.ReadFile(filepath.Join(l.outbox.dir, importedFile)) // Without it all lines are new.
	clocks := map[mesh.NodeID]clock{}
	for r := bufio.NewReader(f); err == nil; {
		var text []byte
		text, err = r.ReadBytes('\n')
		line, ok := Decode(text)
		if !ok || line.Time <= string(since) {
			continue
		}
		c := clocks[line.Node]
		line.Time = c.stamp(line.At())
		clocks[line.Node] = c
		if _, err := l.outbox.Write(line.encode()); err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	l.outbox.sync()
	return l.markImported(began)
}

func (l *Log) markImported(until time.Time) error {
	if l.file() == "" {
		return nil
	}
	return disk.Replace(filepath.Join(l.outbox.dir, importedFile), []byte(TimeText(until)), 0o600)
}
