package testpage

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	fences := strings.NewReplacer("~~~", "```").Replace
	steps, err := Parse(fences("# Title\n## Start\n1. Save `a.yaml`:\n\n   ~~~yaml file=a.yaml on=eu\n   a:\n     b: 1\n   ~~~\n" +
		"~~~sh\n# no heading\nls\n~~~\n~~~text output\na.yaml\n~~~\n"))
	require.NoError(t, err)
	require.Equal(t, []*Step{
		{Line: 5, Section: "Start", Options: map[string]string{"file": "a.yaml", "on": "eu"}, Text: "a:\n  b: 1\n"},
		{Line: 9, Section: "Start", Options: map[string]string{}, Text: "# no heading\nls\n", Output: "a.yaml\n"},
	}, steps)

	for page, problem := range map[string]string{
		"~~~sh\nls\n":                            "has no end",
		"~~~sh whenever\nls\n~~~":                `"whenever" is none of`,
		"~~~yaml\na: 1\n~~~":                     "neither commands",
		"~~~text output\nok\n~~~":                "must follow commands",
		"Save `a`:\n~~~yaml file=b\na: 1\n~~~\n": "does not name the file b",
	} {
		_, err := Parse(fences(page))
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
		require.Equal(t, c.want, Shows(c.shown, c.printed), "%q for %q", c.shown, c.printed)
	}
}
