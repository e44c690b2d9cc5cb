package tfconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const repository = "github.com/meridian-sfu/meridian//terraform/modules"

var (
	// commit finds the commit in the output of 'git describe', and in a pseudo-version of Go.
	commit  = regexp.MustCompile(`(?:^|-g|\d{14}-)([0-9a-f]{7,40})$`)
	release = regexp.MustCompile(`^v\d+\.\d+\.\d+`)
	remote  = regexp.MustCompile(`::|://|^git@|^(github\.com|bitbucket\.org)/`)
)

// source is the address of the folder terraform/modules, in Terraform's notation.
type source string

// of returns the address of a module.
func (s source) of(module string) string {
	folder, query, hasQuery := strings.Cut(string(s), "?")
	if hasQuery && remote.MatchString(folder) {
		return strings.TrimSuffix(folder, "/") + "/" + module + "?" + query
	}
	return strings.TrimSuffix(string(s), "/") + "/" + module
}

// released returns the modules of a version of this program. For a program of an unknown version they are the newest.
func released(version string) source {
	version = strings.TrimSuffix(strings.TrimSuffix(version, "-dirty"), "+dirty")
	if m := commit.FindStringSubmatch(version); m != nil {
		return source(repository + "?ref=" + m[1])
	}
	if release.MatchString(version) {
		return source(repository + "?ref=" + version)
	}
	return repository
}

// sourceOf returns the source for the flag --modules, as a configuration in dir must write it.
func sourceOf(flag, version, dir string) (source, error) {
	switch {
	case flag == "":
		return released(version), nil
	case remote.MatchString(flag):
		// Without the two slashes Terraform would fetch a module without those that it uses.
		if !strings.Contains(strings.ReplaceAll(flag, "://", ""), "//") {
			return "", fmt.Errorf("--modules: %q names no directory in the repository: write it like %s?ref=v1.0.0", flag, repository)
		}
		return source(flag), nil
	}
	for _, modules := range []string{flag, filepath.Join(flag, "terraform", "modules")} {
		if _, err := os.Stat(filepath.Join(modules, "mesh", "main.tf")); err == nil {
			// Terraform copies a module with an absolute path, which then lacks its neighbours.
			relative, err := filepath.Rel(resolved(dir), resolved(modules))
			if err != nil {
				return "", fmt.Errorf("--modules: %w", err)
			}
			if relative = filepath.ToSlash(relative); !strings.HasPrefix(relative+"/", "../") {
				relative = "./" + relative
			}
			return source(relative), nil
		}
	}
	return "", fmt.Errorf("--modules: %s has no module mesh: name the directory terraform/modules of Meridian's source, or an address such as %s", flag, repository)
}

// resolved returns an absolute path without links. Its last parts need not exist.
func resolved(path string) string {
	path, _ = filepath.Abs(path) // without a working folder it is empty, and filepath.Rel fails
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path && path != "" {
		return filepath.Join(resolved(parent), filepath.Base(path))
	}
	return path
}
