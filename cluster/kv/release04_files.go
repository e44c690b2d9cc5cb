package kv

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// This file reads the three copies that a node of release 0.4 keeps, and removes them.

const (
	projects04    = "projects.json"
	ingresses04In = "ingresses"
	revocations04 = "revocations"

	revocationsHeader04 = "meridian revocations 1\n"
	// fence04 is the content of revocations04 in an upgraded mesh. With it, release 0.4 refuses to start.
	fence04 = "meridian revocations 2\nThe mesh is upgraded, and release 0.4 no longer works in it.\n"
)

// readFiles04 adds the records of release 0.4's files. If a node has both kinds after a rollback, these are the later
// ones. Raft has the projects and ingresses that cannot be read.
func (t *Table) readFiles04(dir string) error {
	var projects struct {
		Records []Record `json:"records"`
	}
	text, _ := os.ReadFile(filepath.Join(dir, projects04)) // #nosec G304 -- in the data directory
	_ = json.Unmarshal(text, &projects)
	list := projects.Records

	shards, _ := os.ReadDir(filepath.Join(dir, ingresses04In))
	for _, f := range shards {
		text, _ = os.ReadFile(filepath.Join(dir, ingresses04In, f.Name())) // #nosec G304 -- in the data directory
		list = append(list, unpackIngresses(Record{Data: string(text)})...)
	}

	name := filepath.Join(dir, revocations04)
	text, err := os.ReadFile(name) // #nosec G304 -- in the data directory
	if body, ok := bytes.CutPrefix(text, []byte(revocationsHeader04)); ok {
		list = append(list, unpackRevocations(Record{Data: string(body)})...)
	} else if err == nil && string(text) != fence04 {
		return fmt.Errorf("kv: %s is no list of revocations that this release knows: "+
			"move it away; other nodes send theirs", name)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("kv: %w", err)
	}
	for _, r := range list {
		outdated := spaceOf(r.Key).keep == keepHighest && r.Version < t.Get(r.Key).Version
		if r.validate() == nil && spaceOf(r.Key).keep != keepNone && !outdated {
			t.set(r.Key, r)
		}
	}
	return nil
}

// retireFiles04 removes the files of release 0.4 after the copy has got their records, and sets the fence.
func retireFiles04(dir string, st *state) error {
	err := errors.Join(os.RemoveAll(filepath.Join(dir, projects04)), os.RemoveAll(filepath.Join(dir, ingresses04In)))
	name := filepath.Join(dir, revocations04)
	text, _ := os.ReadFile(name) // #nosec G304 -- in the data directory
	switch fenced := string(text) == fence04; {
	case fenced && (st.records.Upgraded || !st.current):
		return err
	case st.records.Upgraded:
		return errors.Join(err, disk.Replace(name, []byte(fence04), 0o600))
	}
	return errors.Join(err, os.RemoveAll(name))
}
