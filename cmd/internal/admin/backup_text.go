package admin

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/backup"
)

// listBackup prints what a backup has and lacks. It returns an error if the backup is incomplete.
func listBackup(out io.Writer, m *backup.Manifest) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	line := func(what, format string, args ...any) {
		_, _ = fmt.Fprintf(w, "%s\t%s\n", printable(what), printable(fmt.Sprintf(format, args...)))
	}
	line("backup", "of %s UTC, release %s, format %d", m.Created.Format(time.DateTime), m.Release, m.Format)
	if d := m.Database; d != nil {
		line("calls database", "%d users, %d calls, %d rows in all, from %s", d.Rows["users"], d.Rows["calls"], d.Total(), cmp.Or(string(d.Node), "PostgreSQL"))
	} else {
		line("calls database", "none")
	}
	line("rooms", "%d", m.Rooms)
	line("projects", "in each node's files, if the mesh has any")
	for _, n := range m.Nodes {
		private := ""
		if n.Machine {
			private = ", with its configuration and keys"
		}
		line("node "+string(n.ID), "%d recordings, %d files, %s%s", n.Recordings, n.Files, sizeText(n.Bytes), private)
	}
	for _, s := range m.Storages {
		line("storage", "%d files, %s, from %s", s.Files, sizeText(s.Bytes), s.Location)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if listOmissions(out, m); !m.Complete() {
		return &cli.ExitError{Code: cli.ExitIncomplete, Err: errors.New("the backup is incomplete: it can be restored, but lacks what is marked MISSING")}
	}
	return nil
}

func listOmissions(out io.Writer, m *backup.Manifest) {
	for _, o := range m.Omissions() {
		mark := "left out"
		if o.Failed {
			mark = "MISSING"
		}
		_, _ = fmt.Fprintf(out, "%s: %s: %s\n", mark, printable(o.What), printable(o.Why))
	}
}

// backupsText says when the latest scheduled backup was made, and what the operator still has to do.
func backupsText(b *api.Backups, now time.Time) string {
	text := "scheduled, none is complete yet"
	switch {
	case !b.Scheduled:
		return "none is scheduled: see backup.every and backup.storage.key in docs/operations/backup.md"
	case !b.Succeeded.IsZero():
		text = "the latest complete one is " + ageText(b.Succeeded, now) + " old"
	}
	if b.OnNodes {
		text += "; only the nodes have them: copy data_dir/backups elsewhere, or set backup.storage.s3"
	}
	return text
}

// printable keeps the text of an archive from moving the cursor of a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}

func sizeText(bytes int64) string {
	if bytes < 1e6 {
		return fmt.Sprintf("%.1f kB", float64(bytes)/1e3)
	}
	return fmt.Sprintf("%.1f MB", float64(bytes)/1e6)
}

// byteProgress shows how many bytes have been written to it.
type byteProgress struct {
	bar   *progressBar
	verb  string
	bytes int64
	shown time.Time
}

func (p *byteProgress) Write(b []byte) (int, error) {
	if p.bytes += int64(len(b)); p.bar.began.IsZero() {
		p.bar.began, p.bar.printed = time.Now(), time.Now()
	}
	if time.Since(p.shown) > time.Second/5 {
		p.shown = time.Now()
		p.bar.print(fmt.Sprintf("%s  %s %s", clockTime(time.Since(p.bar.began)), sizeText(p.bytes), p.verb))
	}
	return len(b), nil
}
