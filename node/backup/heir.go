package backup

import (
	"bytes"
	"cmp"
	"encoding/json"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording"
)

// This file gives one node the recordings of all nodes of a backup, whatever these were called. All else that nodes
// store is the same on each, or of no use to another.

// listed is a file in listFolder.
type listed struct {
	Format    int
	Recording recording.Recording
}

// inheritance has the recordings in the data folders of an archive.
type inheritance struct {
	entries map[string]*listed // by the name of the file
	files   []recordedFile     // in the order of the archive

	// The results of choose.
	targets   map[entry]string // the name that each chosen file gets
	bytes     int64            // of those files
	renamed   []string
	otherPins []string
}

type recordedFile struct {
	entry
	sum uint32
}

func isListed(e entry) bool { return e.section == inData && strings.HasPrefix(e.name, listFolder+"/") }

// note takes in an entry of the archive. Of a recording that two nodes list, the later state counts.
func (h *inheritance) note(e entry, content io.Reader) error {
	switch {
	case e.section == inRecordings:
		sum := crc32.NewIEEE()
		_, err := io.Copy(sum, content)
		h.files = append(h.files, recordedFile{e, sum.Sum32()})
		return err
	case !isListed(e):
		return nil
	}
	text, err := io.ReadAll(io.LimitReader(content, maxJSONBytes))
	if l, old := new(listed), h.entries[e.name]; json.Unmarshal(text, l) == nil && (old == nil || l.isAfter(old)) {
		h.entries[e.name] = l
	}
	return err
}

func (l *listed) isAfter(old *listed) bool {
	a, b := &l.Recording, &old.Recording
	return cmp.Or(cmp.Compare(a.Leg, b.Leg), cmp.Compare(a.Version, b.Version)) > 0
}

// choose keeps the recordings that a node in a region may have, or only the pinned ones among them.
func (h *inheritance) choose(region mesh.Region, onlyPinned bool) {
	var all []*recording.Recording
	chosen := map[*recording.Recording]bool{}
	for _, name := range slices.Sorted(maps.Keys(h.entries)) {
		r := &h.entries[name].Recording
		if all, chosen[r] = append(all, r), r.Regions.Allows(region) && (r.Regions != "" || !onlyPinned); !chosen[r] {
			delete(h.entries, name)
		}
		if !r.Regions.Allows(region) {
			h.otherPins = append(h.otherPins, string(r.Regions))
		}
	}
	h.targets = map[entry]string{}
	first, owners := map[string]recordedFile{}, map[entry]*recording.Recording{}
	apart := map[*recording.Recording]bool{}
	for _, f := range h.files {
		owner, isCopy := ownerOf(f.entry, all)
		what, isClaim := recording.Contested(f.name)
		if isCopy || owner != nil && !chosen[owner] || onlyPinned && !isClaim && owner == nil {
			continue
		}
		switch other, taken := first[what]; {
		case !taken || other.node == f.node:
			first[what], h.targets[f.entry] = f, f.name
		case isClaim:
			continue
		case owner != nil && owner != owners[other.entry]:
			h.targets[f.entry], apart[owner] = f.name, true
			h.renamed = append(h.renamed, owner.NameApart(f.name))
		case other.size == f.size && other.sum == f.sum:
			continue
		default:
			h.targets[f.entry] = path.Join(path.Dir(f.name), string(f.node)+"-"+path.Base(f.name))
			h.renamed = append(h.renamed, h.targets[f.entry])
		}
		h.bytes, owners[f.entry] = h.bytes+f.size, owner
	}
	for e, owner := range owners {
		if apart[owner] {
			h.targets[e] = owner.NameApart(h.targets[e])
		}
	}
	for r := range apart {
		r.Apart = true
	}
}

// ownerOf returns the recording that a file is of, or nil. isCopy says that the file is one that a recording has left
// behind when another node adopted it.
func ownerOf(f entry, all []*recording.Recording) (owner *recording.Recording, isCopy bool) {
	for _, r := range all {
		if r.HasFile(f.name) && (owner == nil || r.Node == f.node) {
			owner = r
		}
	}
	return owner, owner == nil && slices.ContainsFunc(all, func(r *recording.Recording) bool {
		return r.Apart && r.Placed(false).HasFile(f.name)
	})
}

// writeList lists the chosen recordings as those of a node.
func (h *inheritance) writeList(root *os.Root, node mesh.NodeID) error {
	for name, l := range h.entries {
		l.Recording.MoveTo(node)
		text, err := json.Marshal(l)
		if err == nil {
			err = writeFile(root, name, bytes.NewReader(text))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
