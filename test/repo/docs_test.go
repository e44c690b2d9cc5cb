package repo

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestDocLinks checks that every relative link in the Markdown files, and every page of the manual that another file names, leads to a file and
// a heading that exist.
func TestDocLinks(t *testing.T) {
	for _, problem := range brokenLinks(t, os.DirFS(".")) {
		t.Error(problem)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	const page = "docs/" + "a.md" // in two parts, or TestDocLinks would look for this page in the repository
	tree := fstest.MapFS{}
	for name, text := range map[string]string{
		".gitignore": "/out/\n*.tmp\n",
		"out/x.md":   "[ignored](nowhere.md)",
		"note.tmp":   "",
		page:         "# What's `in_it`?\n## Twice\n## Twice\n```sh\n# A comment\n[code](nowhere.md)\n```\n[up](../README.md) [own](#twice-1) `[code](nowhere.md)`",
		"README.md": "[a](" + page + "#whats-in_it) [folder](docs/) [web](https://example.org/x.md)\n" +
			"[file](b.md) ![picture](b.png)\n[heading](" + page + "#a-comment)\n[ignored](note.tmp)\n[label]: c.md",
		"main.go": "// " + page + "#twice, https://example.org/" + page + "#other\n// " + page + "#thrice.",
	} {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	want := []string{
		"README.md:2: there is no file b.md",
		"README.md:2: there is no file b.png",
		"README.md:3: " + page + " has no heading #a-comment",
		"README.md:4: there is no file note.tmp",
		"README.md:5: there is no file c.md",
		"main.go:2: " + page + " has no heading #thrice",
	}
	if got := brokenLinks(t, tree); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

var (
	markdownLink    = regexp.MustCompile(`(?:\]\(|^\[[^\]]+\]: +)([^\s)]+)`)
	markdownHeading = regexp.MustCompile(`^#{1,6} +(.*\S)`)
	markdownCode    = regexp.MustCompile("`[^`]*`")
	// notInAnchor matches what GitHub leaves out of a heading's anchor: the targets of links, and punctuation.
	notInAnchor = regexp.MustCompile(`\]\([^)]*\)|[^\pL\pN _-]`)
	// manualPage matches the path of a page from the repository's root, but not the end of a URL or of a longer path.
	manualPage = regexp.MustCompile(`(?:^|[^\w/.-])(?:\.\./)*(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
)

// brokenLinks returns a line for each link in the repository that leads nowhere.
func brokenLinks(t *testing.T, repo fs.FS) (problems []string) {
	t.Helper()
	files, exists := repositoryFiles(t, repo)
	texts, anchors := map[string]string{}, map[string][]string{}
	for _, name := range files {
		text, err := fs.ReadFile(repo, name)
		if err != nil {
			t.Fatal(err)
		}
		texts[name] = string(text)
		if path.Ext(name) == ".md" {
			anchors[name] = headingAnchors(texts[name])
		}
	}
	for _, name := range files {
		for _, l := range linksIn(name, texts[name]) {
			if !exists[l.file] {
				problems = append(problems, fmt.Sprintf("%s:%d: there is no file %s", name, l.line, l.file))
			} else if l.anchor != "" && path.Ext(l.file) == ".md" && !slices.Contains(anchors[l.file], l.anchor) {
				problems = append(problems, fmt.Sprintf("%s:%d: %s has no heading #%s", name, l.line, l.file, l.anchor))
			}
		}
	}
	return problems
}

// repositoryFiles returns the regular files that the root's .gitignore does not exclude, and the set of all such paths, folders included. It
// walks the tree instead of asking git, so that it works without git, and Go's test cache notices a new file.
func repositoryFiles(t *testing.T, repo fs.FS) (files []string, exists map[string]bool) {
	t.Helper()
	ignore, err := fs.ReadFile(repo, ".gitignore")
	if err != nil {
		t.Fatal(err)
	}
	patterns := append(strings.Fields(string(ignore)), ".git", "node_modules")
	exists = map[string]bool{}
	err = fs.WalkDir(repo, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		ignored := slices.ContainsFunc(patterns, func(pattern string) bool {
			subject := d.Name()
			if strings.HasPrefix(pattern, "/") {
				subject = name
			}
			matches, _ := path.Match(strings.Trim(pattern, "/"), subject) // a malformed pattern matches nothing
			return matches
		})
		if ignored && d.IsDir() {
			return fs.SkipDir
		}
		if exists[name] = !ignored; !ignored && d.Type().IsRegular() {
			files = append(files, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files, exists
}

// docLink is a reference, in a line of one file, to another file of the repository.
type docLink struct {
	line         int
	file, anchor string
}

// linksIn returns the relative links of a Markdown file. For any other file it returns the pages of the manual that the file names.
func linksIn(name, text string) (links []docLink) {
	if path.Ext(name) != ".md" {
		for i, line := range strings.Split(text, "\n") {
			if !strings.Contains(line, "docs/") { // much faster than the expression
				continue
			}
			for _, m := range manualPage.FindAllStringSubmatch(line, -1) {
				file, anchor, _ := strings.Cut(m[1], "#")
				links = append(links, docLink{i + 1, file, anchor})
			}
		}
		return links
	}
	for i, line := range proseLines(text) {
		for _, m := range markdownLink.FindAllStringSubmatch(markdownCode.ReplaceAllString(line, ""), -1) {
			switch u, err := url.Parse(m[1]); {
			case err != nil:
				links = append(links, docLink{i + 1, m[1], ""})
			case u.IsAbs():
			case u.Path == "":
				links = append(links, docLink{i + 1, name, u.Fragment})
			default:
				links = append(links, docLink{i + 1, path.Join(path.Dir(name), u.Path), u.Fragment})
			}
		}
	}
	return links
}

// headingAnchors returns the anchors that GitHub gives the headings of a Markdown text. A repeated heading gets a number.
func headingAnchors(text string) (anchors []string) {
	seen := map[string]int{}
	for _, line := range proseLines(text) {
		m := markdownHeading.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		anchor := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		if seen[anchor]++; seen[anchor] > 1 {
			anchor = fmt.Sprintf("%s-%d", anchor, seen[anchor]-1)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// proseLines returns the lines of a Markdown text. Those of fenced code blocks are empty.
func proseLines(text string) []string {
	lines, inCode := strings.Split(text, "\n"), false
	for i, line := range lines {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inCode = !inCode
		}
		if inCode {
			lines[i] = ""
		}
	}
	return lines
}
