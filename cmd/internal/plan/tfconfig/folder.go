package tfconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// Options says where a configuration goes, and what it uses.
type Options struct {
	Dir     string
	Force   bool     // replace an existing main.tf
	Modules string   // directory or Terraform source address; empty: the modules of Version
	Version string   // version of this program
	Quotas  []string // user's own, as "KEY=NUMBER"
}

// Config is a configuration that is ready to be written.
type Config struct {
	File string `json:"file"`
	Mesh
	Modules string `json:"modules"`
	Quotas  []Need `json:"quotas"`
	// Warnings say what an apply does to a mesh that runs from the earlier file.
	Warnings []string `json:"warnings,omitempty"`

	text         string
	former       []byte // the main.tf that is replaced
	addsDatabase bool   // The earlier file had SQLite.
}

// Prepare returns the configuration of a mesh, or the reason why it must not be written. It changes nothing.
func Prepare(m Mesh, o Options) (*Config, error) {
	needs, exceeded := m.Needs(o.Quotas)
	modules, err := sourceOf(o.Modules, o.Version, o.Dir)
	if err := errors.Join(exceeded, err); err != nil {
		return nil, err
	}
	c := &Config{File: filepath.Join(o.Dir, "main.tf"), Mesh: m, Modules: string(modules), Quotas: needs}
	entries, err := os.ReadDir(o.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("--terraform needs a directory: %w", err)
	}
	old, err := os.ReadFile(c.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("--terraform: %w", err)
	}
	c.keepOrder(string(old))
	c.keepDisk(string(old))
	text, err := c.hcl(modules)
	if c.text = withoutDeclared(text, o.Dir, entries); err != nil || c.text == string(old) {
		return c, err
	}
	if before := firstModule.FindString(string(old)); before != "" && before != firstModule.FindString(c.text) {
		change := "one cloud and this plan for several"
		if len(c.clouds()) == 1 {
			change = "several clouds and this plan for one"
		}
		return nil, fmt.Errorf("--terraform: %s is for %s, so Terraform would replace the whole mesh "+
			"with its CA and keys: name another directory, or delete that file if no mesh runs from it", c.File, change)
	}
	for _, e := range entries {
		if !slices.ContainsFunc([]string{".tf", ".tf.json", ".tofu", ".tfstate"}, func(end string) bool { return strings.HasSuffix(e.Name(), end) }) {
			continue
		}
		if !o.Force {
			return nil, fmt.Errorf("--terraform: %s already has a configuration (%s): name another directory, or add --force, which replaces main.tf and keeps all other files", o.Dir, e.Name())
		}
	}
	if err := c.checkStoresStay(string(old)); err != nil {
		return nil, fmt.Errorf("--terraform: %s: %w", c.File, err)
	}
	c.addsDatabase = len(old) > 0 && c.stores.Connections > 0 && !databaseLine.Match(old)
	c.former = old
	c.warnOfChanges(string(old))
	return c, nil
}

var variableName = regexp.MustCompile(`(?m)^\s*variable\s+"?(\w+)["\s]`)

// withoutDeclared removes the variables that the user's other files declare, because Terraform refuses a second declaration.
func withoutDeclared(text, dir string, entries []os.DirEntry) string {
	for _, e := range entries {
		if name := e.Name(); name == "main.tf" || filepath.Ext(name) != ".tf" || strings.HasSuffix("_"+name, "_override.tf") {
			continue
		}
		own, _ := os.ReadFile(filepath.Join(dir, e.Name())) // Terraform reports a file that cannot be read.
		for _, m := range variableName.FindAllStringSubmatch(string(own), -1) {
			text = regexp.MustCompile(`(?ms)^variable "`+m[1]+`" \{.*?^\}\n\n`).ReplaceAllString(text, "")
		}
	}
	return text
}

var databaseLine = regexp.MustCompile(`(?m)^\s*database\s*=`)

// firstModule finds the module that tells a configuration for one cloud from one for several.
var firstModule = regexp.MustCompile(`(?m)^module "(meridian|credentials)"`)

var regionLine = regexp.MustCompile(`(?m)^\s*\{ name = "([a-z0-9-]+)"`)

// keepOrder puts the regions of an earlier main.tf first, in its order, because the first regions of a running mesh hold its issuer.
func (c *Config) keepOrder(old string) {
	lines := regionLine.FindAllStringSubmatch(old, -1)
	rank := func(r Region) uint {
		return uint(slices.IndexFunc(lines, func(m []string) bool { return m[1] == r.Name })) // a new region gets the largest number
	}
	c.Regions = slices.SortedStableFunc(slices.Values(c.Regions), func(a, b Region) int { return cmp.Compare(rank(a), rank(b)) })
}

// formerSuffix marks the copy of a replaced main.tf.
const formerSuffix = ".old"

// Write creates the folder, and writes main.tf as a whole or not at all.
func (c *Config) Write() error {
	if len(c.former) > 0 {
		if err := disk.Replace(c.File+formerSuffix, c.former, 0o600); err != nil {
			return err
		}
	}
	return disk.Replace(c.File, []byte(c.text), 0o644)
}
