package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// CheckDisks checks the free space for everything the node writes. Each error names the configuration key, the folder and the
// remedy, and wraps disk.ErrFull, or disk.ErrLow while some space is left. The node need not have run before.
func (c *Config) CheckDisks() (problems []error) {
	folders := []struct{ key, dir string }{{"data_dir", c.DataDir}} // without the folders of certificates, which Kubernetes mounts read-only
	if c.AuditFile != "" {
		folders = append(folders, struct{ key, dir string }{"audit.file", filepath.Dir(c.AuditFile)})
	}
	if c.HTTP.TLS.Mode == TLSACME {
		folders = append(folders, struct{ key, dir string }{"http.tls.acme", c.HTTP.TLS.ACME.Dir})
	}
	seen := map[string]bool{}
	for _, f := range folders {
		err := disk.Check(f.dir)
		if err == nil || seen[err.Error()] { // usually several keys name the same folder
			continue
		}
		seen[err.Error()] = true
		problems = append(problems, fmt.Errorf("%s: %w", f.key, err))
	}
	return problems
}

// RecordingsFolder returns the storage of a node for which none is configured.
func (c *Config) RecordingsFolder() string { return filepath.Join(c.DataDir, "recordings") }

// rollout returns the first line of RolloutFile, or "".
func (c *Config) rollout() string {
	text, _ := os.ReadFile(c.RolloutFile)
	line, _, _ := strings.Cut(string(text), "\n")
	return line
}
