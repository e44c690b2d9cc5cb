package calls

import (
	"encoding/json/v2"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file carries the calls of a mesh of one node over a restart. In a larger mesh the other nodes do that.
//
// The file is written after the last change of a process, and removed when the next one runs. So it never has a call that has ended, or a user who
// has left. A node that is killed leaves none, and its calls have ended.

const (
	restartFile   = "restart.json"
	restartWithin = 2 * time.Minute // clients have given up by then
)

// keptCalls is the content of restartFile.
type keptCalls struct {
	Stopped time.Time  `json:"stopped"`
	Calls   []keptCall `json:"calls"` // of the default project

	Projects map[string][]keptCall `json:"projects,omitempty"`
}

type keptCall struct {
	Record   call.Record `json:"record"`
	Receipts []receipt   `json:"receipts,omitempty"`
	Safe     []string    `json:"safe,omitempty"`

	Measured []measurements `json:"measured,omitempty"`
}

func restartPath(dir string) string { return filepath.Join(dir, restartFile) }

// keepForRestart writes the calls that have not ended, if this node is the whole mesh. It is called after the service has stopped. A node without
// a quorum may only be cut off from the others.
func (ps *projectSet) keepForRestart() {
	if !ps.cluster.Quorum() || len(ps.cluster.MemberIDs()) > 1 {
		return
	}
	kept, count := keptCalls{Stopped: time.Now(), Projects: map[string][]keptCall{}}, 0
	ps.each(func(of *Service) {
		list := of.recovery.callsToKeep()
		if count += len(list); of.isDefault() {
			kept.Calls = list
		} else if len(list) > 0 {
			kept.Projects[string(of.project)] = list
		}
	})
	if count == 0 {
		return
	}
	text, err := json.Marshal(kept)
	if err == nil {
		err = os.MkdirAll(ps.deps.Dir, 0o700)
	}
	if err == nil {
		err = os.WriteFile(restartPath(ps.deps.Dir), text, 0o600)
	}
	if err != nil {
		ps.log.Warn("calls not saved for a restart, so they end", "calls", count, "err", err)
	}
}

func (rc *recovery) callsToKeep() (list []keptCall) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	for _, e := range rc.board.live {
		c := keptCall{Record: *e.record, Receipts: slices.Clone(e.receipts), Safe: slices.Clone(e.safe)}
		for _, m := range e.measured {
			c.Measured = append(c.Measured, m.measurements)
		}
		list = append(list, c)
	}
	return list
}

func readKeptCalls(dir string, log *slog.Logger) (kept keptCalls) {
	text, err := os.ReadFile(restartPath(dir))
	if err == nil {
		err = json.Unmarshal(text, &kept)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("calls from before the restart not read, so they have ended", "err", err)
	}
	if err != nil {
		return keptCalls{}
	}
	return kept
}

// takeKeptCalls moves the project's calls of the previous process to the board. It is called before the first request.
func (rc *recovery) takeKeptCalls(kept *keptCalls) {
	list := kept.Projects[string(rc.project)]
	if delete(kept.Projects, string(rc.project)); rc.isDefault() {
		list, kept.Calls = kept.Calls, nil
	}
	if time.Since(kept.Stopped).Abs() > restartWithin {
		return
	}
	rc.mu.Lock()
	defer rc.mu.Unlock()
	for i := range list {
		c := &list[i]
		if v := (&version{c.Record, notes{Safe: c.Safe}}); v.valid() {
			rc.board.entry(v.ID).receipts = c.Receipts
			rc.replicas.records.Put(v)
			for _, m := range c.Measured {
				rc.quality.keepLocked(rc.board.calls[v.ID], m, false)
			}
		}
	}
}

// removeKeptCalls removes the file, which the first change of a call would outdate.
func (ps *projectSet) removeKeptCalls() {
	if err := os.Remove(restartPath(ps.deps.Dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		ps.log.Warn("calls from before the restart not removed from the disk", "err", err)
	}
}
