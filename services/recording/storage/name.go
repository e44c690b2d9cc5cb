package storage

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"unicode"
)

const (
	// reserved begins the names of our own bookkeeping in a storage. Users can neither see nor use them.
	reserved = ".growing"

	maxNameBytes    = 700 // S3 allows 1024 for the prefix, the name and what a slice adds
	maxElementBytes = 240 // file systems allow 255, and a marker adds to it
)

// CheckName returns ErrName unless name can be the name of a file in a storage.
func CheckName(name string) error {
	problem := ""
	switch {
	case len(name) > maxNameBytes:
		return fmt.Errorf("%w %.40q…: it is longer than %d bytes", ErrName, name, maxNameBytes)
	case name == "." || !fs.ValidPath(name) || !filepath.IsLocal(name):
		problem = `give a relative path in UTF-8 without "..", "." and empty parts, such as "room/call.mp4"`
	case strings.ContainsFunc(name, func(r rune) bool { return r == '\\' || unicode.IsControl(r) }):
		problem = "remove backslashes and control characters"
	}
	for element := range strings.SplitSeq(name, "/") {
		switch {
		case strings.HasPrefix(element, reserved):
			problem = "names that begin with " + reserved + " are reserved"
		case len(element) > maxElementBytes:
			problem = fmt.Sprintf("a part of it is longer than %d bytes", maxElementBytes)
		}
	}
	if problem != "" {
		return fmt.Errorf("%w %q: %s", ErrName, name, problem)
	}
	return nil
}

// cleanPrefix accepts a name with or without a slash at its end, and "" for everything.
func cleanPrefix(prefix string) (string, error) {
	if prefix == "" {
		return "", nil
	}
	prefix = strings.TrimSuffix(prefix, "/")
	return prefix, CheckName(prefix)
}

// below returns what the names in a folder begin with.
func below(folder string) string {
	if folder == "" || folder == "." {
		return ""
	}
	return folder + "/"
}
