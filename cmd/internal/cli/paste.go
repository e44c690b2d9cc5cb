package cli

import (
	"bufio"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// ReadPasted reads a secret from standard input: one line after a prompt from a terminal, and else all.
func ReadPasted(cmd *cobra.Command, prompt string) (string, error) {
	in := bufio.NewReader(io.LimitReader(cmd.InOrStdin(), 64<<10))
	read := func() ([]byte, error) { return io.ReadAll(in) }
	if info, err := os.Stdin.Stat(); err == nil && cmd.InOrStdin() == os.Stdin && info.Mode()&fs.ModeCharDevice != 0 {
		cmd.PrintErrln(prompt)
		read = func() ([]byte, error) { return in.ReadBytes('\n') }
	}
	pasted := make(chan []byte, 1)
	go func() { // Ctrl-C does not end a read.
		text, _ := read() // What is missing shows in the text.
		pasted <- text
	}()
	select {
	case text := <-pasted:
		text, err := userinput.ExactText(text)
		if err != nil {
			return "", UsageError("standard input: %w", err)
		}
		return string(text), nil
	case <-cmd.Context().Done():
		return "", cmd.Context().Err()
	}
}
