package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// WriteNew writes a file that must not exist.
func WriteNew(name string, data []byte, mode os.FileMode) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s already exists: move it away or choose another --out", name)
	} else if err != nil {
		return err
	}
	if _, err := f.Write(data); err != nil {
		_ = f.Close()
		return err
	}
	return f.Close()
}

// ExpandHome replaces a leading ~ by the user's home folder, and refuses what only a shell could expand. A path that exists as it is
// written stays, because earlier releases stored data under a folder named ~.
func ExpandHome(path string) (string, error) {
	if !strings.HasPrefix(path, "~") && !strings.HasPrefix(path, "$") {
		return path, nil
	}
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	first, rest, _ := strings.Cut(filepath.ToSlash(path), "/")
	if first != "~" {
		return "", fmt.Errorf("%q begins with %s, which only a shell expands: write the path in full", path, first)
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("%q: %w: write the path in full", path, err)
	}
	return filepath.Join(home, rest), nil
}
