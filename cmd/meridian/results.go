package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
)

func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// printAs prints a result as JSON, or else with the function text.
func printAs[T any](w io.Writer, asJSON bool, result T, text func(io.Writer, T) error) error {
	if asJSON {
		return printJSON(w, result)
	}
	return text(w, result)
}

// saveResult writes a result to a file with the function write. It does nothing if the name is empty.
func saveResult[T any](name string, result T, write func(io.Writer, T) error) error {
	if name == "" {
		return nil
	}
	var text bytes.Buffer
	if err := write(&text, result); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return os.WriteFile(name, text.Bytes(), 0o644) //nolint:gosec // results are for everybody
}

func saveJSON(name string, result any) error { return saveResult(name, result, printJSON) }

func readJSON(name string, into any) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
