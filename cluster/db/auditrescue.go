package db

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps a restore from shortening the audit log. The new database gets a line about the restore, and the
// lines that it lacks of the copies that the nodes have moved aside.

const (
	rescueInterval = 10 * time.Second
	// rescuedExt ends the name of an empty file, which says that the database has the lines of the one beside it.
	rescuedExt = ".audited"
)

// Run returns nil when ctx ends.
func (a *AuditLog) Run(ctx context.Context) error {
	var noted uint32
	var logged logonce.Latest
	for wait.For(ctx, rescueInterval) {
		replaced := a.db.Placement().Replaced()
		if replaced == 0 || replaced != noted && a.noteReplacement(ctx, replaced) != nil {
			continue
		}
		noted = replaced
		var err error
		for _, file := range a.db.asideFiles() {
			if _, done := os.Stat(file + rescuedExt); done != nil && strings.HasSuffix(file, outdated+".db") {
				err = errors.Join(err, a.rescue(ctx, file))
			}
		}
		if ctx.Err() == nil && logged.IsNew(err) {
			a.db.log.Warn("the audit log lacks lines of the database that was replaced", "err", err)
		}
	}
	return nil
}

// noteReplacement writes the same line on every node.
func (a *AuditLog) noteReplacement(ctx context.Context, at uint32) error {
	return a.store(ctx, []audit.Line{{
		Time: audit.TimeText(time.Unix(int64(at), 0)), Msg: "audit", Actor: "mesh", Action: audit.DatabaseReplace,
		Object: "mesh", Outcome: audit.OK,
	}})
}

func (a *AuditLog) store(ctx context.Context, lines []audit.Line) error {
	out, err := a.Do(ctx, &audit.Request{Write: lines})
	if err == nil && out.Space == audit.SpaceNone {
		return disk.ErrFull
	}
	return err
}

func (a *AuditLog) rescue(ctx context.Context, name string) error {
	file, err := sqldb.OpenFile(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // It was only read.
	label, _ := file.Label()
	for q, more := (audit.Query{Limit: audit.MaxLimit}), label.Of != ""; more; { // Release 0.4 has no lines there.
		page, err := file.FindAudit(ctx, &q)
		if err != nil {
			return err
		}
		has, err := a.Do(ctx, &audit.Request{Find: &q})
		if err != nil {
			return err
		}
		positions := map[string]bool{}
		for i := range has.Page.Lines {
			positions[has.Page.Lines[i].Position()] = true
		}
		lacks := slices.DeleteFunc(page.Lines, func(l audit.Line) bool { return positions[l.Position()] })
		if len(lacks) > 0 {
			if err := a.store(ctx, lacks); err != nil {
				return err
			}
		}
		q.Before, more = page.Next, page.Next != ""
	}
	return disk.Replace(name+rescuedExt, nil, 0o600)
}
