package userinput

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// This file refuses the characters of a YAML file that its author does not see. They come with text that is copied from
// a web page. To YAML they are letters, so they would become part of a key or a secret. Comments may have them.

// ErrInvisible is wrapped by the error for an invisible character.
var ErrInvisible = errors.New("has an invisible character")

const (
	invisibleSpaces = "\u00a0\u202f\u3000"
	invisible       = invisibleSpaces + "\u200b\u2060\ufeff"
)

// maskInvisible replaces invisible characters with U+FFFD. So the parser's tree tells them from their escape sequences,
// and checkReadable finds them with the bytes of other encodings.
func maskInvisible(text string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(invisible, r) {
			return utf8.RuneError
		}
		return r
	}, text)
}

// checkReadable refuses the first key or value with U+FFFD. lines are those of the text before maskInvisible.
func checkReadable(n *yaml.Node, lines []string) error {
	if strings.ContainsRune(n.Value, utf8.RuneError) {
		for i := min(n.Line, len(lines)) - 1; i < len(lines); i++ { // a value may have several lines
			if err := checkLine(i+1, lines[i]); err != nil {
				return err
			}
		}
		return notUTF8(n.Line)
	}
	for _, child := range n.Content {
		if err := checkReadable(child, lines); err != nil {
			return err
		}
	}
	return nil
}

func checkLine(number int, line string) error {
	for _, r := range line {
		way := "delete it"
		switch {
		case r == utf8.RuneError:
			return notUTF8(number)
		case strings.ContainsRune(invisibleSpaces, r):
			way = "replace it with a space"
		case !strings.ContainsRune(invisible, r):
			continue
		}
		return fmt.Errorf(`line %d %w, %U: %s, or if it is meant, write \u%04x in "double quotes"`,
			number, ErrInvisible, r, way, r)
	}
	return nil
}
