package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// file is the content of Config.File. A node that has never known a project has none.
type file struct {
	Format  int          `json:"format"`
	Records []keptRecord `json:"records"`
}

type keptRecord struct {
	Key     string `json:"key"`
	Version uint64 `json:"version"`
	Data    string `json:"data"`
	Purges  int    `json:"purges,omitempty"` // number of purges that this node has completed
}

// Opens reports whether the seal keys decrypt all projects in the content of a Config.File.
func Opens(text []byte, sealKeys ...string) bool {
	var f file
	keys, err := newKeyring(sealKeys...)
	return err == nil && json.Unmarshal(text, &f) == nil && !slices.ContainsFunc(f.Records, func(kept keptRecord) bool {
		record := raft.Record{Key: kept.Key, Version: kept.Version, Data: kept.Data}
		id, ok := idOf(record)
		return ok && keys.open(id, record).problem != nil
	})
}

// load reads the file. Errors leave the registry empty.
func (r *Registry) load() error {
	text, err := os.ReadFile(r.cfg.File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var f file
	if json.Unmarshal(text, &f) != nil || f.Format != format {
		return fmt.Errorf("%s is damaged, or of a later release", r.cfg.File)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, kept := range f.Records {
		record := raft.Record{Key: kept.Key, Version: kept.Version, Data: kept.Data}
		if id, ok := idOf(record); ok {
			e := r.keys.open(id, record)
			e.unconfirmed, e.project.Keys, e.project.AdminToken = true, nil, ""
			r.entries[id], r.purges[id] = e, min(kept.Purges, purgesBeforeDeleted)
		}
	}
	r.publishLocked()
	return nil
}

// saveLocked writes the file. If that fails, the node goes on with what it has in memory, and follow tries again.
func (r *Registry) saveLocked() {
	f := file{Format: format}
	for id, e := range r.entries {
		f.Records = append(f.Records, keptRecord{e.record.Key, e.record.Version, e.record.Data, r.purges[id]})
	}
	slices.SortFunc(f.Records, func(a, b keptRecord) int { return cmp.Compare(a.Key, b.Key) })
	text, err := json.Marshal(f)
	if err == nil {
		err = disk.Replace(r.cfg.File, text, 0o600)
	}
	if r.unsaved = err; err != nil {
		wait.Wake(r.toFollow)
	}
}
