package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
)

// showRuns prints the turns of earlier runs as one table.
func showRuns[T any](w io.Writer, files []string, table func(io.Writer, []T) error) error {
	var all []T
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		var turns []T
		if err := json.Unmarshal(text, &turns); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, turns...)
	}
	return table(w, all)
}

// writeRuns writes results as JSON to file, if one is given, and to the command's output as JSON or as a table.
func writeRuns(cmd *cobra.Command, runs any, file string, asJSON bool, table func(io.Writer) error) error {
	text, err := json.MarshalIndent(runs, "", "  ")
	if err != nil {
		return err
	}
	if file != "" {
		if err := os.WriteFile(file, append(text, '\n'), 0o644); err != nil { //nolint:gosec // results are for everybody
			return err
		}
	}
	if asJSON {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), string(text))
		return err
	}
	return table(cmd.OutOrStdout())
}
