package tutorial

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// step is a fenced code block of a page, with the output that the page shows for it.
type step struct {
	line    int               // of the opening fence
	section string            // the nearest heading above
	options map[string]string // the words after the language; see the package comment
	text    string
	output  string // empty if the page shows none
}

func (s *step) has(option string) bool {
	_, ok := s.options[option]
	return ok
}

var knownOptions = []string{"background", "until", "online", "slow", "file", "output", "on"}

// parse returns the steps of a page in order.
func parse(markdown string) ([]*step, error) {
	var steps []*step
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
		s := &step{line: i + 1, section: section, options: map[string]string{}}
		length := slices.Index(lines[i+1:], indent+"```")
		if length < 1 {
			return nil, fmt.Errorf("line %d: the block is empty or has no end", s.line)
		}
		for _, line := range lines[i+1 : i+1+length] {
			s.text += strings.TrimPrefix(line, indent) + "\n"
		}
		i += length + 1
		var err error
		if steps, err = add(steps, s, info, prose); err != nil {
			return nil, fmt.Errorf("line %d: %w", s.line, err)
		}
	}
	return steps, nil
}

// add appends a block to the steps, or makes it the output of the last one. info follows the opening fence, and prose precedes it.
func add(steps []*step, s *step, info, prose string) ([]*step, error) {
	language, words, _ := strings.Cut(info, " ")
	for word := range strings.FieldsSeq(words) {
		option, value, _ := strings.Cut(word, "=")
		if !slices.Contains(knownOptions, option) {
			return nil, fmt.Errorf("%q is none of %s", option, strings.Join(knownOptions, ", "))
		}
		s.options[option] = value
	}
	switch {
	case s.has("output"):
		if len(steps) == 0 || steps[len(steps)-1].has("file") || steps[len(steps)-1].has("slow") || steps[len(steps)-1].output != "" {
			return nil, errors.New("an output must follow commands that are run")
		}
		steps[len(steps)-1].output = s.text
		return steps, nil
	case s.has("file"):
		if !strings.Contains(prose, "`"+s.options["file"]+"`") {
			return nil, fmt.Errorf("the paragraph before the block does not name the file %s", s.options["file"])
		}
	case language != "sh":
		return nil, errors.New("the block is neither commands, a file nor an output")
	}
	return append(steps, s), nil
}

// shows reports whether a page's output block describes what was printed.
func shows(shown, printed string) bool {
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

func TestParse(t *testing.T) {
	fences := strings.NewReplacer("~~~", "```").Replace
	steps, err := parse(fences("# Title\n## Start\n1. Save `a.yaml`:\n\n   ~~~yaml file=a.yaml on=eu\n   a:\n     b: 1\n   ~~~\n" +
		"~~~sh\n# no heading\nls\n~~~\n~~~text output\na.yaml\n~~~\n"))
	require.NoError(t, err)
	require.Equal(t, []*step{
		{line: 5, section: "Start", options: map[string]string{"file": "a.yaml", "on": "eu"}, text: "a:\n  b: 1\n"},
		{line: 9, section: "Start", options: map[string]string{}, text: "# no heading\nls\n", output: "a.yaml\n"},
	}, steps)

	for page, problem := range map[string]string{
		"~~~sh\nls\n":                            "has no end",
		"~~~sh whenever\nls\n~~~":                `"whenever" is none of`,
		"~~~yaml\na: 1\n~~~":                     "neither commands",
		"~~~text output\nok\n~~~":                "must follow commands",
		"Save `a`:\n~~~yaml file=b\na: 1\n~~~\n": "does not name the file b",
	} {
		_, err := parse(fences(page))
		require.ErrorContains(t, err, problem)
	}
}

func TestShows(t *testing.T) {
	for _, c := range []struct {
		shown, printed string
		want           bool
	}{
		{"a  b\n\nc\n", "a b\nc", true},
		{"up … s\n", "up 12 s\n", true},
		{"…\nready\n…\n", "ready\n", true},
		{"…\nready\n…\n", "a\nb\nready\nc\n", true},
		{"…\nready\n", "not ready\n", false},
		{"a … c\n", "a\nb\nc\n", false},
		{"ready\n", "ready\nwarning\n", false},
		{"2 of 2\n", "1 of 2\n", false},
		{"1.5\n", "125\n", false},
	} {
		require.Equal(t, c.want, shows(c.shown, c.printed), "%q for %q", c.shown, c.printed)
	}
}
