package reference

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

const (
	writeDocs   = "MERIDIAN_WRITE_DOCS"
	rewriteDocs = writeDocs + "=1 go test -count=1 ./cmd/meridian -run TestReference"
)

// generated matches a generated part of a page. Its groups are the part's name and its text.
var generated = regexp.MustCompile(`(?s)<!-- generated: ([^\n]+?) -->\n(.*?)<!-- end -->`)

// Page is a Markdown file with generated parts. Each part stands between "<!-- generated: NAME -->" and "<!-- end -->".
type Page struct {
	file     string
	text     string            // as it is in the file
	parts    map[string]string // by name, as the source has them today
	problems []error
}

// Open reads a page.
func Open(file string) (*Page, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return &Page{file: file, text: string(text), parts: map[string]string{}}, nil
}

// Fill sets the text of a part.
func (p *Page) Fill(name, text string) { p.parts[name] = strings.TrimSpace(text) }

// Explain sets a part to a table whose first columns come from the source. The remaining columns are written by hand in the page, and stay with
// their row. Check fails while one of them is empty.
func (p *Page) Explain(name string, header []string, rows [][]string) {
	var written [][]string
	for _, m := range generated.FindAllStringSubmatch(p.text, -1) {
		if m[1] == name {
			written = parseTable(m[2])
		}
	}
	var whole [][]string
	for _, key := range rows {
		row := make([]string, len(header))
		copy(row, key)
		for _, old := range written {
			if len(old) == len(header) && slices.Equal(old[:len(key)], key) {
				row = old
			}
		}
		if slices.Contains(row[len(key):], "") {
			p.problems = append(p.problems, fmt.Errorf("%s: %s has no description: add its row with\n\t%s\nand fill in the empty cells",
				p.file, strings.Join(key, " "), rewriteDocs))
		}
		whole = append(whole, row)
	}
	p.Fill(name, Table(header, whole))
}

// Check returns an error if the file differs from what the parts were set to. With MERIDIAN_WRITE_DOCS set, it rewrites the file instead.
func (p *Page) Check() error {
	problems := slices.Clone(p.problems)
	unplaced := maps.Clone(p.parts)
	text := generated.ReplaceAllStringFunc(p.text, func(old string) string {
		name := generated.FindStringSubmatch(old)[1]
		part, ok := p.parts[name]
		if !ok {
			problems = append(problems, fmt.Errorf("%s: nothing generates the part %q: remove it", p.file, name))
			return old
		}
		delete(unplaced, name)
		return fmt.Sprintf("<!-- generated: %s -->\n\n%s\n\n<!-- end -->", name, part)
	})
	for _, name := range slices.Sorted(maps.Keys(unplaced)) {
		problems = append(problems, fmt.Errorf("%s has no place for %q: add a heading, a sentence, and the lines\n<!-- generated: %[2]s -->\n<!-- end -->", p.file, name))
	}
	switch {
	case text == p.text:
	case os.Getenv(writeDocs) != "":
		problems = append(problems, os.WriteFile(p.file, []byte(text), 0o644))
	default:
		problems = append(problems, fmt.Errorf("%s is out of date. Rewrite it with\n\t%s\n%s", p.file, rewriteDocs, firstDifference(p.text, text)))
	}
	return errors.Join(problems...)
}

// firstDifference shows the first line in which two different texts differ.
func firstDifference(page, source string) string {
	a, b := strings.Split(page, "\n"), strings.Split(source, "\n")
	i := 0
	for i < min(len(a), len(b))-1 && a[i] == b[i] {
		i++
	}
	return fmt.Sprintf("line %d of the page: %s\nfrom the source: %s", i+1, a[i], b[i])
}

// Table returns a Markdown table. Its cells are Markdown of one line.
func Table(header []string, rows [][]string) string {
	var b strings.Builder
	line := func(cells []string) {
		for _, cell := range cells {
			b.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		b.WriteString("|\n")
	}
	line(header)
	b.WriteString(strings.Repeat("|---", len(header)) + "|\n")
	for _, row := range rows {
		line(row)
	}
	return b.String()
}

// cell matches a cell of a table with the bar that ends it.
var cell = regexp.MustCompile(`((?:\\\||[^|])*)\|`)

// parseTable returns the cells of every line of a table.
func parseTable(text string) (rows [][]string) {
	for line := range strings.Lines(text) {
		var row []string
		for _, m := range cell.FindAllStringSubmatch(strings.TrimPrefix(line, "|"), -1) {
			row = append(row, strings.ReplaceAll(strings.TrimSpace(m[1]), `\|`, "|"))
		}
		rows = append(rows, row)
	}
	return rows
}

// Code returns text as a span of code.
func Code(text string) string { return "`" + text + "`" }

var markup = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "`", "\\`", "~", `\~`)

// Plain returns Markdown of one line that shows a text as it is.
func Plain(text string) string { return markup.Replace(strings.Join(strings.Fields(text), " ")) }
