package admin

import (
	"io"
	"os"
	"strings"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// readFlagFile returns the first 64 KiB of the text file that a flag names.
func readFlagFile(flag, name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", cli.UsageError("%s: %w", flag, err)
	}
	defer func() { _ = file.Close() }()
	data, err := io.ReadAll(io.LimitReader(file, 64<<10))
	if err != nil {
		return "", cli.UsageError("%s: %w", flag, err)
	}
	if data, err = userinput.ExactText(data); err != nil {
		return "", cli.UsageError("%s: %s: %w", flag, name, err)
	}
	return string(data), nil
}

// readSecretFile returns the one line of a file.
func readSecretFile(flag, name string) (string, error) {
	text, err := readFlagFile(flag, name)
	if err != nil {
		return "", err
	}
	line := strings.TrimRight(text, "\r\n")
	if line == "" || strings.Contains(line, "\n") {
		return "", cli.UsageError("%s: %s must hold one line", flag, name)
	}
	return line, nil
}
