// Package testpage reads the steps of a page of the manual. test/tutorial/doc.go describes their syntax.
package testpage

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Step is a fenced code block of a page, with the output that the page shows for it.
type Step struct {
	Line    int               // of the opening fence
	Section string            // the nearest heading above
	Options map[string]string // the words after the language
	Text    string
	Output  string // empty if the page shows none
}

// Has reports whether the block has an option.
func (s *Step) Has(option string) bool {
	_, ok := s.Options[option]
	return ok
}

var knownOptions = []string{"background", "until", "online", "slow", "file", "output", "on"}

// Parse returns the steps of a page in order.
func Parse(markdown string) ([]*Step, error) {
	var steps []*Step
	var section, prose string
	lines := strings.Split(markdown, "\n")
	for i := 0; i < len(lines); i++ {
		indent, info, fenced := strings.Cut(lines[i], "```")
		if !fenced {
			if strings.HasPrefix(lines[i], "#") {
				section = strings.TrimLeft(lines[i], "# ")
			}
			if strings.TrimSpace(lines[i]) != "" {
				prose = lines[i]
			}
			continue
		}
		s := &Step{Line: i + 1, Section: section, Options: map[string]string{}}
		length := slices.Index(lines[i+1:], indent+"```")
		if length < 1 {
			return nil, fmt.Errorf("line %d: the block is empty or has no end", s.Line)
		}
		for _, line := range lines[i+1 : i+1+length] {
			s.Text += strings.TrimPrefix(line, indent) + "\n"
		}
		i += length + 1
		var err error
		if steps, err = add(steps, s, info, prose); err != nil {
			return nil, fmt.Errorf("line %d: %w", s.Line, err)
		}
	}
	return steps, nil
}

// add appends a block to the steps, or makes it the output of the last one. info follows the opening fence, and prose precedes it.
func add(steps []*Step, s *Step, info, prose string) ([]*Step, error) {
	language, words, _ := strings.Cut(info, " ")
	for word := range strings.FieldsSeq(words) {
		option, value, _ := strings.Cut(word, "=")
		if !slices.Contains(knownOptions, option) {
			return nil, fmt.Errorf("%q is none of %s", option, strings.Join(knownOptions, ", "))
		}
		s.Options[option] = value
	}
	switch {
	case s.Has("output"):
		if len(steps) == 0 || steps[len(steps)-1].Has("file") || steps[len(steps)-1].Has("slow") || steps[len(steps)-1].Output != "" {
			return nil, errors.New("an output must follow commands that are run")
		}
		steps[len(steps)-1].Output = s.Text
		return steps, nil
	case s.Has("file"):
		if !strings.Contains(prose, "`"+s.Options["file"]+"`") {
			return nil, fmt.Errorf("the paragraph before the block does not name the file %s", s.Options["file"])
		}
	case language != "sh":
		return nil, errors.New("the block is neither commands, a file nor an output")
	}
	return append(steps, s), nil
}

// Shows reports whether a page's output block describes what was printed.
func Shows(shown, printed string) bool {
	pattern := regexp.QuoteMeta(squeeze(shown))
	pattern = regexp.MustCompile(`(?m)^…\n`).ReplaceAllLiteralString(pattern, `(?:.*\n)*`)
	return regexp.MustCompile(`\A` + strings.ReplaceAll(pattern, "…", ".*") + `\z`).MatchString(squeeze(printed))
}

// squeeze removes empty lines, and leaves one space between words.
func squeeze(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 {
			out.WriteString(strings.Join(words, " ") + "\n")
		}
	}
	return out.String()
}
