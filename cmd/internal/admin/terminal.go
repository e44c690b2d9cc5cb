package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/text/width"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/internal/audit"
)

// This file prints answers in which users have chosen many of the words, so that a terminal shows them as text.

// maxNameRunes is where a name in a table is cut.
const maxNameRunes = 48

// outputFlags select a node, and the form in which its answer is printed.
type outputFlags struct {
	nodeapi.Flags
	asJSON bool
}

func (f *outputFlags) add(cmd *cobra.Command, args cobra.PositionalArgs) {
	f.Add(cmd, "URL of any node of the mesh")
	f.AddAdminToken(cmd)
	cmd.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	cmd.Args = args
}

// clientWith returns a client for one request. Unless body is nil, it is sent as JSON.
func (f *outputFlags) clientWith(body any) (*nodeapi.Client, error) {
	c, err := f.Client()
	if err != nil || body == nil {
		return c, err
	}
	if c.Body, err = json.Marshal(body); err != nil {
		return nil, cli.UsageError("%w", err)
	}
	return c, nil
}

// print writes an answer as JSON, or else with the function text.
func (f *outputFlags) print(cmd *cobra.Command, answer any, text func(*terminalText)) error {
	if f.asJSON {
		var b bytes.Buffer
		if err := cli.PrintJSON(&b, answer); err != nil {
			return err
		}
		_, err := cmd.OutOrStdout().Write(audit.Visible(b.Bytes()))
		return err
	}
	var t terminalText
	text(&t)
	_, err := io.WriteString(cmd.OutOrStdout(), t.text.String())
	return err
}

// terminalText gathers the output of a command.
type terminalText struct{ text strings.Builder }

// line adds a line. Whatever a terminal would interpret or hide in it is escaped.
func (t *terminalText) line(format string, args ...any) {
	for _, r := range strings.TrimRight(fmt.Sprintf(format, args...), " ") {
		if unicode.IsGraphic(r) {
			t.text.WriteRune(r)
		} else {
			t.text.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	t.text.WriteByte('\n')
}

// table adds rows in columns. The last cell of a row may run over the following columns. Unlike text/tabwriter it knows that letters such as those of
// Chinese take two cells of a terminal.
func (t *terminalText) table(rows [][]string) {
	var widths []int
	for _, row := range rows {
		for i, cell := range row[:max(len(row)-1, 0)] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], textWidth(cell))
		}
	}
	for _, row := range rows {
		var b strings.Builder
		for i, cell := range row {
			if b.WriteString(cell); i < len(row)-1 {
				b.WriteString(strings.Repeat(" ", widths[i]-textWidth(cell)+2))
			}
		}
		t.line("%s", b.String())
	}
}

func textWidth(text string) (cells int) {
	for _, r := range text {
		switch kind := width.LookupRune(r).Kind(); {
		case unicode.In(r, unicode.Mn, unicode.Me):
		case kind == width.EastAsianWide || kind == width.EastAsianFullwidth:
			cells += 2
		default:
			cells++
		}
	}
	return cells
}

// nameCell formats a name that users chose for a table.
func nameCell[T ~string](name T) string {
	if runes := []rune(string(name)); len(runes) > maxNameRunes {
		return quoteName(string(runes[:maxNameRunes-1]) + "…")
	}
	return quoteName(string(name))
}

// visibleLines escapes what a terminal would interpret or hide in a text, except the ends of its lines.
func visibleLines(text string) string { return string(audit.Visible([]byte(text))) }

// quoteName formats a name chosen by users. It is quoted unless it is a single word of visible characters, so that it cannot
// imitate the table or move the cursor.
func quoteName(s string) string {
	for _, r := range s {
		if !unicode.IsGraphic(r) || unicode.IsSpace(r) || r == '"' || r == utf8.RuneError {
			return strconv.Quote(s)
		}
	}
	if s == "" {
		return `""`
	}
	return s
}
