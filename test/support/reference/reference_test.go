package reference

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// file writes a file in a new folder. It also turns off rewriting, which the caller of the tests may have turned on.
func file(t *testing.T, name, text string) string {
	t.Helper()
	t.Setenv(writeDocs, "")
	t.Setenv(writeRelease, "")
	name = filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func check(t *testing.T, name string, fill func(*Page)) error {
	t.Helper()
	p, err := Open(name)
	require.NoError(t, err)
	fill(p)
	return p.Check()
}

func requireText(t *testing.T, name, want string) {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, want, string(text))
}

func TestStalePageFailsUntilItIsRewritten(t *testing.T) {
	const stale = "Before.\n<!-- generated: a -->\n\nold\n\n<!-- end -->\nAfter.\n"
	name := file(t, "page.md", stale)
	fill := func(p *Page) { p.Fill("a", "new") }
	err := check(t, name, fill)
	require.ErrorContains(t, err, rewriteDocs)
	require.ErrorContains(t, err, "line 4 of the page: old\nfrom the source: new")
	requireText(t, name, stale)

	t.Setenv(writeDocs, "1")
	require.NoError(t, check(t, name, fill))
	requireText(t, name, "Before.\n<!-- generated: a -->\n\nnew\n\n<!-- end -->\nAfter.\n")
	t.Setenv(writeDocs, "")
	require.NoError(t, check(t, name, fill))
}

func TestEveryPartNeedsAPlaceAndASource(t *testing.T) {
	err := check(t, file(t, "page.md", "<!-- generated: a -->\n<!-- end -->\n"), func(p *Page) { p.Fill("b", "text") })
	require.ErrorContains(t, err, `nothing generates the part "a"`)
	require.ErrorContains(t, err, `has no place for "b"`)
}

func TestExplanationsStayWithTheirRows(t *testing.T) {
	page := func(rows string) string {
		return "<!-- generated: a -->\n\n| Code | Cause |\n|---|---|\n" + rows + "\n<!-- end -->\n"
	}
	name := file(t, "page.md", page("| gone | Was removed. |\n| kept | This \\| that. |\n"))
	fill := func(p *Page) { p.Explain("a", []string{"Code", "Cause"}, [][]string{{"new"}, {"kept"}}) }
	t.Setenv(writeDocs, "1")
	require.ErrorContains(t, check(t, name, fill), "new has no description")
	requireText(t, name, page("| new |  |\n| kept | This \\| that. |\n"))
	t.Setenv(writeDocs, "")
	require.ErrorContains(t, check(t, name, fill), "new has no description")
}

func TestListingAllowsOnlyAdditions(t *testing.T) {
	name := file(t, "listing.txt", "a\nb\n")
	require.NoError(t, CheckListing(name, []string{"c", "b", "a"}))
	require.ErrorContains(t, CheckListing(name, []string{"a", "c"}), "\n\tb")
	require.ErrorContains(t, CheckListing(file(t, "listing.txt", "\n"), nil), "is empty")

	earlier := filepath.Join(filepath.Dir(name), "earlier", "0123abc")
	require.NoError(t, os.CopyFS(earlier, os.DirFS(filepath.Dir(file(t, "listing.txt", "z\n")))))
	require.NoError(t, CheckListing(name, []string{"a", "b", "z"}))
	require.ErrorContains(t, CheckListing(name, []string{"a", "b"}), "0123abc")

	t.Setenv(writeRelease, "1")
	require.NoError(t, CheckListing(name, []string{"c", "a", "c"}))
	requireText(t, name, "a\nc\n")
}

const source = `package p

type config struct {
	// Two
	// lines.
	Hooks []hook ` + "`yaml:\"hooks,omitempty\"`" + `
}

type hook struct {
	URL string ` + "`yaml:\"url\"`" + `
}

const (
	first reason = iota
	second
	other = 7
	tenth reason = 10
	shifted bits = 1 << iota
)

const most = 32

var errBase = errors.New("too many")

func f(name string) {
	refuse(http.StatusNotFound, fmt.Errorf("%w: %.64q has %d", errBase, name, most))
	_ = refusal{Status: http.StatusOK, Text: "for " + name}
}
`

func TestSource(t *testing.T) {
	p, err := Parse(filepath.Dir(file(t, "p.go", source)))
	require.NoError(t, err)
	require.Equal(t, map[string]string{"hooks": "Two lines.", "hooks[].url": ""}, p.Comments("config", "yaml"))
	require.Equal(t, []string{"StatusNotFound", "StatusOK"}, p.Selected("http"))

	reasons, err := p.Constants("reason")
	require.NoError(t, err)
	require.Equal(t, []Constant{{"first", 0}, {"second", 1}, {"tenth", 10}}, reasons)
	_, err = p.Constants("bits")
	require.ErrorContains(t, err, "shifted")

	uses := map[string]Use{}
	for _, use := range p.Uses() {
		uses[use.Of] = use
	}
	require.Equal(t, "f", uses["refuse"].Func)
	require.Equal(t, 404, ErrorStatus(uses["refuse"].Args[0]))
	require.Equal(t, `too many: "…" has 32`, p.Text(uses["refuse"].Args[1]))
	require.Zero(t, ErrorStatus(uses["refusal"].Args[0]))
	require.Equal(t, "for …", p.Text(uses["refusal"].Args[1]))
}
