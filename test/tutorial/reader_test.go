package tutorial

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testpage"
)

// reader follows the steps of a page. Its methods must be called on the test's goroutine.
type reader struct {
	t         *testing.T
	page      string
	steps     []*testpage.Step
	done      map[*testpage.Step]bool
	machines  map[string]*machine  // by the names that the page uses with on=
	terminals map[string]*terminal // by the names that the page uses with background=
}

// open reads a page of docs. When the test ends, it must have run every step, except those of the sections left to other tests.
func open(t *testing.T, page string, mine func(section string) bool) *reader {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", page))
	require.NoError(t, err)
	steps, err := testpage.Parse(string(text))
	require.NoError(t, err, page)
	r := &reader{t: t, page: page, steps: steps, done: map[*testpage.Step]bool{}, machines: map[string]*machine{}, terminals: map[string]*terminal{}}
	t.Cleanup(func() {
		if t.Failed() || t.Skipped() {
			return
		}
		for _, s := range steps {
			if !r.done[s] && mine(s.Section) {
				t.Errorf("%s: the test did not run this step", r.place(s))
			}
		}
	})
	return r
}

func everySection(string) bool { return true }

func (r *reader) place(s *testpage.Step) string { return fmt.Sprintf("docs/%s:%d", r.page, s.Line) }

// follow runs the steps of the named sections, or of the whole page if none is named. Steps without a machine of their own run on m.
func (r *reader) follow(m *machine, sections ...string) {
	r.t.Helper()
	if len(sections) == 0 {
		for _, s := range r.steps {
			r.do(s, m)
		}
	}
	for _, section := range sections {
		found := false
		for _, s := range r.steps {
			if s.Section == section {
				found = true
				r.do(s, m)
			}
		}
		require.True(r.t, found, "docs/%s has no steps under %q", r.page, section)
	}
}

// followWith follows one section that has a step in words only. byHand does that step, before the commands that begin with next.
func (r *reader) followWith(m *machine, section, next string, byHand func()) {
	r.t.Helper()
	found := false
	for _, s := range r.steps {
		if s.Section != section {
			continue
		}
		if strings.HasPrefix(s.Text, next) {
			found = true
			byHand()
		}
		r.do(s, m)
	}
	require.True(r.t, found, "docs/%s has no step %q under %q", r.page, next, section)
}

func (r *reader) do(s *testpage.Step, m *machine) {
	r.t.Helper()
	if s.Has("on") {
		m = r.machines[s.Options["on"]]
	}
	require.NotNil(r.t, m, "%s: the test has no machine for this step", r.place(s))
	r.done[s] = true
	shown := cmp.Or(s.Output, "…")
	switch {
	case s.Has("file"):
		m.write(filepath.Join(m.home, s.Options["file"]), s.Text)
	case s.Has("background"):
		term := m.start(s.Text)
		r.terminals[s.Options["background"]] = term
		term.await(r.place(s), shown)
	case s.Has("until"):
		m.until(r.place(s), s.Text, shown)
	case s.Has("slow"):
		require.Regexp(r.t, `\Ameridian [^\n;&|#]*\n\z`, s.Text, "%s: a slow step is one meridian command", r.place(s))
		require.Contains(r.t, m.run(r.place(s), strings.TrimSpace(s.Text)+" --help", "…"), "Usage:\n  "+commandOf(s.Text)+" ")
	case s.Has("online"):
		m.online().run(r.place(s), s.Text, shown)
	default:
		m.run(r.place(s), s.Text, shown)
	}
}

// commandOf returns a command line without its flags.
func commandOf(line string) string {
	command, _, _ := strings.Cut(strings.TrimSpace(line), " -")
	return command
}

// interrupt presses Ctrl-C in the named terminals, one after the other, and waits until each program has ended.
func (r *reader) interrupt(names ...string) {
	r.t.Helper()
	for _, name := range names {
		require.Contains(r.t, r.terminals, name)
		r.terminals[name].interrupt()
	}
}
