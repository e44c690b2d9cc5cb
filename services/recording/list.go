package recording

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The versions of the files in which a node lists its recordings.
const (
	listFormat = 1
	// projectListFormat is that of the recordings of other projects than the default one, whose room has its project in its name. A release
	// without projects does not open it, and so shows the recording to nobody.
	projectListFormat = 2
)

func formatOf(r *Recording) int {
	if r.project() == mesh.DefaultProject {
		return listFormat
	}
	return projectListFormat
}

// listFiles keeps a JSON file for each of some recordings. Those of open recordings have the credentials of their outputs.
type listFiles struct{ dir string }

type listEntry struct {
	Format    int
	Recording *Recording
}

func (l listFiles) name(id string) string { return filepath.Join(l.dir, id+".json") }

func (l listFiles) save(r *Recording) error {
	text, err := json.Marshal(listEntry{formatOf(r), r})
	if err != nil {
		return err
	}
	return disk.Replace(l.name(r.ID), text, 0o600)
}

func (l listFiles) remove(id string) { _ = os.Remove(l.name(id)) }

// load returns the recordings whose files it can read. The others stay where they are.
func (l listFiles) load(log *slog.Logger) (all []*Recording) {
	entries, _ := os.ReadDir(l.dir) // the folder is made with the first recording
	for _, entry := range entries {
		name := filepath.Join(l.dir, entry.Name())
		if filepath.Ext(name) == disk.DraftExt {
			_ = os.Remove(name)
			continue
		}
		var e listEntry
		text, err := os.ReadFile(name) // #nosec G304 -- in the node's data folder
		if err == nil {
			err = json.Unmarshal(text, &e)
		}
		if err == nil && (e.Recording == nil || e.Format != formatOf(e.Recording) || !valid(e.Recording)) {
			err = fmt.Errorf("it is no recording of format %d or %d", listFormat, projectListFormat)
		}
		if err != nil {
			log.Warn("a recording is not listed", "file", name, "err", err)
			continue
		}
		all = append(all, e.Recording)
	}
	return all
}
