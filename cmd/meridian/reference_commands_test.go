package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/test/support/reference"
)

// allCommands returns every command, with those commands and flags that cobra adds when the program runs.
func allCommands(t *testing.T) (all []*cobra.Command) {
	t.Setenv("MERIDIAN_API_KEY", "") // it is the default of a flag
	root := newRootCommand()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	root.InitDefaultVersionFlag()
	cli.EachCommand(root, func(c *cobra.Command) { all = append(all, c) })
	return all
}

func TestReleaseFlags(t *testing.T) {
	var facts []string
	for _, c := range allCommands(t) {
		path := c.CommandPath()
		facts = append(facts, path)
		for _, alias := range c.Aliases {
			facts = append(facts, c.Parent().CommandPath()+" "+alias)
		}
		add := func(f *pflag.Flag) {
			facts = append(facts, fmt.Sprintf("%s --%s %s", path, f.Name, f.Value.Type()))
			if f.Shorthand != "" {
				facts = append(facts, fmt.Sprintf("%s -%s is --%s", path, f.Shorthand, f.Name))
			}
		}
		c.LocalFlags().VisitAll(add)
		c.InheritedFlags().VisitAll(add)
	}
	require.NoError(t, reference.CheckListing(releaseListing("flags"), facts))
}

func TestReferenceCommands(t *testing.T) {
	index, sections := map[string][][]string{}, map[string]string{}
	for _, c := range allCommands(t)[1:] {
		path := c.CommandPath()
		top := strings.Fields(path)[1]
		if c.Hidden || top == "help" || top == "completion" { // the page explains those of cobra in a sentence
			continue
		}
		group := "commands"
		if top == "bench" || top == "chaos" {
			group = "benchmarks"
		}
		assert.NotEmpty(t, c.Short, "%s has no description", path)
		link := fmt.Sprintf("[`%s`](#%s)", strings.TrimPrefix(path, "meridian "), strings.ReplaceAll(path, " ", "-"))
		index[group] = append(index[group], []string{link, helpLine(c.Short)})
		sections[group] += commandSection(t, c)
	}
	for group, file := range map[string]string{
		"commands":   "docs/reference/commands.md",
		"benchmarks": "bench/COMMANDS.md",
	} {
		page, err := reference.Open(filepath.Join(repository, file))
		require.NoError(t, err)
		page.Fill("index of "+group, reference.Table([]string{"Command", "What it does"}, index[group]))
		page.Fill(group, sections[group])
		assert.NoError(t, page.Check())
	}
}

func commandSection(t *testing.T, c *cobra.Command) string {
	blocks := []string{"### " + c.CommandPath(), helpLine(c.Short) + "."}
	if c.HasAvailableSubCommands() && c.Use == c.Name() { // It takes no arguments of its own.
		blocks = append(blocks, fenced("text", c.CommandPath()+" COMMAND"))
	} else {
		blocks = append(blocks, fenced("text", c.UseLine()))
	}
	blocks = append(blocks, helpBlocks(c.Long)...)
	if c.Example != "" {
		blocks = append(blocks, "For example:", fenced("sh", strings.ReplaceAll("\n"+c.Example, "\n  ", "\n")[1:]))
	}
	var rows [][]string
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		assert.NotEmpty(t, f.Usage, "%s --%s has no description", c.CommandPath(), f.Name)
		if !f.Hidden {
			rows = append(rows, flagRow(f))
		}
	})
	if rows != nil {
		blocks = append(blocks, reference.Table([]string{"Flag", "Value", "Default", "Meaning"}, rows))
	}
	return strings.TrimSpace(strings.Join(blocks, "\n\n")) + "\n\n"
}

// flagValues has the page's words for the types of flags.
var flagValues = map[string]string{
	"string": "text", "stringSlice": "list", "stringArray": "text, repeatable", "intSlice": "list",
	"int": "integer", "int64": "integer", "uint64": "integer", "float64": "number", "bool": "",
}

func flagRow(f *pflag.Flag) []string {
	name := reference.Code("--" + f.Name)
	if f.Shorthand != "" {
		name += ", " + reference.Code("-"+f.Shorthand)
	}
	value, ok := flagValues[f.Value.Type()]
	if !ok {
		value = f.Value.Type()
	}
	initial := ""
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		initial = reference.Code(strings.Trim(f.DefValue, "[]"))
	}
	_, usage := pflag.UnquoteUsage(f)
	return []string{name, value, initial, helpLine(usage)}
}

// inHelp matches what a help text means literally: a command in single quotes, or a flag.
var inHelp = regexp.MustCompile(`'((?:meridian|make|lk) [^']*)'|\B(--[a-z][-a-z]*)`)

// helpLine converts a sentence of a help text to Markdown.
func helpLine(text string) string {
	return inHelp.ReplaceAllString(reference.Plain(text), "`$1$2`")
}

// helpBlocks converts a long help text to blocks of Markdown. Lines that are indented or have columns keep their layout.
func helpBlocks(text string) (blocks []string) {
	laidOut := func(line string) bool { return strings.Contains(line, "  ") }
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		for lines := strings.Split(paragraph, "\n"); len(lines) > 0 && lines[0] != ""; {
			n := slices.IndexFunc(lines, func(line string) bool { return laidOut(line) != laidOut(lines[0]) })
			if n < 0 {
				n = len(lines)
			}
			if block := strings.Join(lines[:n], "\n"); laidOut(lines[0]) {
				blocks = append(blocks, fenced("text", block))
			} else {
				blocks = append(blocks, helpLine(block))
			}
			lines = lines[n:]
		}
	}
	return blocks
}

func fenced(language, text string) string { return "```" + language + "\n" + text + "\n```" }
