package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// PrintJSON writes v as indented JSON.
func PrintJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// PrintAs prints a result as JSON, or else with the function text.
func PrintAs[T any](w io.Writer, asJSON bool, result T, text func(io.Writer, T) error) error {
	if asJSON {
		return PrintJSON(w, result)
	}
	return text(w, result)
}

// SaveResult writes a result to a file with the function write. It does nothing if the name is empty.
func SaveResult[T any](name string, result T, write func(io.Writer, T) error) error {
	if name == "" {
		return nil
	}
	var text bytes.Buffer
	if err := write(&text, result); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return os.WriteFile(name, text.Bytes(), 0o644) //nolint:gosec // results are for everybody
}

// SaveJSON is SaveResult for JSON.
func SaveJSON(name string, result any) error { return SaveResult(name, result, PrintJSON) }

// ReadJSON decodes a file.
func ReadJSON(name string, into any) error {
	text, err := userinput.ReadFile(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s is not the JSON that this command reads: %w", name, err)
	}
	return nil
}
