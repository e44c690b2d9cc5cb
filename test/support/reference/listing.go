package reference

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const writeRelease = "MERIDIAN_WRITE_RELEASE"

// Releases returns a file or directory of testdata/release, followed by those of the same name that earlier releases have.
func Releases(name string) []string {
	all, earlier := []string{name}, filepath.Join(filepath.Dir(name), "earlier")
	releases, _ := os.ReadDir(earlier) // the first release has none
	for _, release := range releases {
		other := filepath.Join(earlier, release.Name(), filepath.Base(name))
		if _, err := os.Stat(other); err == nil {
			all = append(all, other)
		}
	}
	return all
}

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

// CheckListing returns an error that names the lines of a listing, or of an earlier release's, that are not among the facts of today. Further facts
// are no error. With MERIDIAN_WRITE_RELEASE set, it writes the facts to the listing instead.
func CheckListing(file string, today []string) error {
	if os.Getenv(writeRelease) != "" {
		lines := slices.Compact(slices.Sorted(slices.Values(today)))
		return os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
	}
	for _, file := range Releases(file) {
		released, err := ReadListing(file)
		if err != nil {
			return err
		}
		gone := slices.DeleteFunc(released, func(line string) bool { return slices.Contains(today, line) })
		if len(gone) > 0 {
			return fmt.Errorf("%s lists what people rely on since a release. These lines are no longer true, so bring back what they name:\n\t%s",
				file, strings.Join(gone, "\n\t"))
		}
	}
	return nil
}
