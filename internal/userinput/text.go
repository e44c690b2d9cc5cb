package userinput

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"
)

// Text decodes UTF-8, or UTF-16 with a byte order mark, and drops that mark. Bytes of other encodings become U+FFFD,
// which does no harm in a comment.
func Text(data []byte) ([]byte, error) {
	text, _, err := transform.Bytes(transform.Chain(unicode.BOMOverride(transform.Nop), runes.ReplaceIllFormed()), data)
	if at := bytes.IndexByte(text, 0); at >= 0 {
		return nil, fmt.Errorf("line %d has a zero byte, so this is binary, UTF-32, or UTF-16 without a byte order mark: %s",
			lineOf(text, at), saveAsUTF8)
	}
	return text, err
}

// ExactText is Text for content in which every character counts, such as a secret. It refuses other encodings.
func ExactText(data []byte) ([]byte, error) {
	text, err := Text(data)
	if at := bytes.IndexRune(text, utf8.RuneError); at >= 0 {
		return nil, notUTF8(lineOf(text, at))
	}
	return text, err
}

// ReadFile returns the Text of a file. Errors name the file.
func ReadFile(name string) ([]byte, error) { return readFile(name, Text) }

// ReadSecretFile returns the ExactText of a file. Errors name the file.
func ReadSecretFile(name string) ([]byte, error) { return readFile(name, ExactText) }

func readFile(name string, decode func([]byte) ([]byte, error)) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if data, err = decode(data); err != nil {
		return nil, &fs.PathError{Op: "read", Path: name, Err: err}
	}
	return data, nil
}

const saveAsUTF8 = "save it as UTF-8"

func notUTF8(line int) error { return fmt.Errorf("line %d is not UTF-8: %s", line, saveAsUTF8) }

var lineEnd = regexp.MustCompile(`\r\n?|\n`)

func lineOf(text []byte, offset int) int { return len(lineEnd.FindAllIndex(text[:offset], -1)) + 1 }
