package userinput

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// parse returns the tree of a file, or nil if the file is empty.
func parse(text string) (*yaml.Node, error) {
	doc, err := parseOne(text)
	if err != nil {
		// YAML reads an IPv6 address with a port, such as [::]:7946, as a list unless it is quoted. If quoting such addresses makes
		// the file valid, they are taken as text.
		if quoted := quoteAddresses(text); quoted != text {
			if again, err := parseOne(quoted); err == nil {
				return again, nil
			}
		}
		return nil, err
	}
	return doc, nil
}

func parseOne(text string) (*yaml.Node, error) {
	dec := yaml.NewDecoder(strings.NewReader(text))
	var doc, next yaml.Node
	if err := dec.Decode(&doc); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	switch err := dec.Decode(&next); {
	case errors.Is(err, io.EOF):
	case err != nil:
		return nil, err
	case !isNull(next.Content[0]):
		return nil, fmt.Errorf("line %d: a second document begins after '---' and would be ignored: use a single document", next.Line)
	}
	if isNull(doc.Content[0]) {
		return nil, nil
	}
	return doc.Content[0], nil
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// address matches an IPv6 address in brackets with a port at the start of a value, list item or key.
var address = regexp.MustCompile(`(^|[\s\[{,])(\[[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*(?:%\w+)?\]:\d+)`)

func quoteAddresses(text string) string { return address.ReplaceAllString(text, `$1"$2"`) }

var (
	yamlLine  = regexp.MustCompile(`^(?:yaml: )?(?:line (\d+): )?`)
	special   = regexp.MustCompile("^\\s*(?:- +)?(?:[\\w.-]+: +|- +)([@`%*])\\S")
	smart     = regexp.MustCompile(`^[“”„‘’].*`)
	noSpace   = regexp.MustCompile(`^\s*[\w-]+:[^\s/:][^\]},]*$`)
	afterText = regexp.MustCompile(`^\s*(?:- +)?[\w.-]+: +[^'"\[{#\s][^#]*?: `)
)

// explain describes common mistakes for which the parser only reports what it expected. It does not quote values.
func explain(lines []string, err error) error {
	for i, line := range lines {
		beforeComment, _, _ := strings.Cut(line, "#")
		if err := checkLine(i+1, beforeComment); err != nil {
			return err
		}
		indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
		switch rest := line[len(indent):]; {
		case strings.Contains(indent, "\t") && rest != "" && rest[0] != '#':
			return fmt.Errorf("line %d is indented with a tab: YAML allows only spaces", i+1)
		case strings.HasPrefix(rest, "```"):
			return fmt.Errorf("line %d is Markdown, not YAML: remove the lines with ```", i+1)
		}
	}
	for i, line := range lines {
		if m := special.FindStringSubmatch(line); m != nil {
			return fmt.Errorf("line %d: a value that begins with %s must be in quotes", i+1, m[1])
		}
	}
	for i, line := range lines {
		if afterText.MatchString(line) {
			return fmt.Errorf("line %d: a value with a colon and a space in it must be in quotes", i+1)
		}
	}
	for i, line := range lines {
		if noSpace.MatchString(line) {
			return fmt.Errorf("line %d: a space is missing after the colon", i+1)
		}
	}
	message := err.Error()
	at := yamlLine.FindStringSubmatch(message)
	message = strings.TrimPrefix(message, at[0])
	switch {
	case strings.Contains(message, "did not find expected ',' or"):
		message = "a list or map is not closed: every [ needs a ], every { a }"
	case strings.Contains(message, "unexpected end of stream"), strings.Contains(message, "found unexpected document indicator"):
		message = "a quote is not closed"
	case strings.Contains(message, "did not find expected key"), strings.Contains(message, "could not find expected ':'"),
		strings.Contains(message, "mapping values are not allowed"):
		message = "keys that belong together must be indented alike, each with a colon and a space after it"
	case strings.Contains(message, "did not find expected whitespace or line break"): // after a tag
		message = "a value that begins with ! must be in quotes"
	case strings.Contains(message, "unknown escape character"):
		message = `in "double quotes" a \ must be written twice: use 'single quotes'`
	}
	if at[1] == "" {
		return errors.New(message)
	}
	return fmt.Errorf("near line %s: %s", at[1], message) // the parser reports where it had to stop, which may be a line late
}
