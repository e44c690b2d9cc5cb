package reference

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

const writeRelease = "MERIDIAN_WRITE_RELEASE"

// ReadListing returns the lines of a listing. An empty listing is an error, because it would promise nothing.
func ReadListing(file string) ([]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(string(text)) == "" {
		return nil, fmt.Errorf("%s is empty", file)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n"), nil
}

// CheckListing returns an error that names every line of a listing that is not among the facts of today. Further facts are no error. With
// MERIDIAN_WRITE_RELEASE set, it writes the facts to the listing instead.
func CheckListing(file string, today []string) error {
	if os.Getenv(writeRelease) != "" {
		lines := slices.Compact(slices.Sorted(slices.Values(today)))
		return os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
	}
	released, err := ReadListing(file)
	if err != nil {
		return err
	}
	gone := slices.DeleteFunc(released, func(line string) bool { return slices.Contains(today, line) })
	if len(gone) > 0 {
		return fmt.Errorf("%s lists what people rely on since the last release. These lines are no longer true, so bring back what they name:\n\t%s",
			file, strings.Join(gone, "\n\t"))
	}
	return nil
}
