package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file has the backups of a mesh that names no storage. One node makes each, and every other fixed node fetches
// it, so that any one disk is enough for a restore. They lie in all regions and beside the node's data, so they are
// lean: without bulk, and without anything that has to stay in some regions.

const (
	// leanProtocol is the first mesh.Protocol whose nodes know request.Lean.
	leanProtocol = 3
	// diskShare limits the older backups on a node to this fraction of its disk.
	diskShare = 10
	// leftoverLife is how long a node keeps its backups after it has stopped to get new ones.
	leftoverLife = 14 * 24 * time.Hour
)

// leanReason marks the manifest of such a backup, and so is part of its format.
const leanReason = "a backup on the nodes has none: name a backup.storage, or run 'meridian backup'"

// dumpLean wraps a function that writes a dump, and leaves out the timelines, of which some are of pinned rooms.
func dumpLean(dump func(io.Writer) (sqldb.Summary, error)) func(io.Writer) (sqldb.Summary, error) {
	isTimeline := func(table string) bool { return strings.HasPrefix(table, "session_") }
	return func(out io.Writer) (sqldb.Summary, error) {
		summary, err := dump(&rowEditor{to: out, edit: func(t *dumpTable, row []byte) ([]byte, error) {
			if isTimeline(t.Name) {
				return nil, nil
			}
			return row, nil
		}})
		maps.DeleteFunc(summary.Rows, func(table string, _ int64) bool { return isTimeline(table) })
		return summary, err
	}
}

// sparingWriter fails before it takes the space that the node needs.
type sparingWriter struct {
	to  io.Writer
	dir string
}

// Sparing returns a writer that fails before the disk of a directory gets too full for a node.
func Sparing(to io.Writer, dir string) io.Writer { return sparingWriter{to, dir} }

func (w sparingWriter) Write(p []byte) (int, error) {
	if err := disk.CheckRoom(w.dir, int64(len(p))); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

// allKnowLean reports false during an upgrade from release 0.4, whose nodes would send all they have.
func (s *Scheduler) allKnowLean() bool {
	members := s.service.deps.Cluster.Members()
	return !slices.ContainsFunc(members, func(m mesh.NodeInfo) bool { return m.Protocol < leanProtocol })
}

// affordable returns how many backups like one this node keeps.
func (s *Scheduler) affordable(name string) int {
	info, err := os.Stat(s.repo.store.Location(name))
	size := disk.Size(s.schedule.Storage.Folder)
	if err != nil || size == 0 {
		return s.schedule.Keep
	}
	return int(min(int64(s.schedule.Keep), max(1, size/diskShare/max(1, info.Size()))))
}

// catchUp gets the backups that other nodes have and this one lacks, when one was made or the members have changed.
func (s *Scheduler) catchUp(ctx context.Context) {
	c, p := s.service.deps.Cluster, s.state(onNodesRecord)
	others := slices.DeleteFunc(c.Others(), func(id mesh.NodeID) bool { return !c.Alive(id) })
	round := fmt.Sprint(p.Latest, others)
	if p.Latest == "" || round == s.caughtUp || time.Now().Before(s.fetchAfter) {
		return
	}
	own, err := s.repo.List(ctx)
	all, holders, answered := slices.Clone(own), map[string][]mesh.NodeID{}, err == nil
	for _, r := range s.service.listed.CallAll(ctx, others, new(struct{})) {
		if answered = answered && r.Err == nil; r.Err == nil {
			all = append(all, *r.Answer...)
			for _, b := range *r.Answer {
				holders[b.Name] = append(holders[b.Name], r.Node)
			}
		}
	}
	slices.SortFunc(all, func(a, b Stored) int { return strings.Compare(b.Name, a.Name) })
	all = slices.CompactFunc(all, func(a, b Stored) bool { return a.Name == b.Name })
	if answered {
		s.forgetLost(ctx, p, all)
	}
	if err == nil {
		err = s.fetchAll(ctx, all, own, holders)
	}
	if err != nil {
		s.fetchAfter = time.Now().Add(s.grace())
		s.unfetched.Store(new(fmt.Sprintf("this node lacks a copy of a backup: %.500s", err)))
	} else if s.unfetched.Store(nil); answered {
		s.caughtUp = round
	}
}

// fetchAll gets the latest of some backups, and as many complete ones as this node keeps.
func (s *Scheduler) fetchAll(ctx context.Context, all, own []Stored, holders map[string][]mesh.NodeID) error {
	complete := 0
	for i, b := range all {
		if i > 0 && (!b.Complete || complete >= s.affordable(all[0].Name)) {
			continue
		}
		if b.Complete {
			complete++
		}
		if slices.ContainsFunc(own, func(o Stored) bool { return o.Name == b.Name }) {
			continue
		}
		var err error
		for _, node := range holders[b.Name] {
			if _, err = s.store(ctx, b.Name, func(w io.Writer) error { return s.fetch(ctx, node, b.Name, w) }); err == nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// forgetLost takes back a success whose backup no live node has, so that the status is true and a backup is due.
func (s *Scheduler) forgetLost(ctx context.Context, seen scheduleState, all []Stored) {
	var left time.Time
	if i := slices.IndexFunc(all, func(b Stored) bool { return b.Complete }); i >= 0 {
		left = all[i].Created
	}
	if left.Before(seen.Succeeded.Truncate(time.Second)) {
		_ = s.update(ctx, func(p *scheduleState) bool { // Other nodes try it too.
			unchanged := p.Succeeded.Equal(seen.Succeeded)
			p.Succeeded = left
			return unchanged
		})
	}
}

// serveListed names the backups in this node's data directory.
func (s *Service) serveListed(ctx context.Context, _ mesh.NodeID, _ *struct{}) (*[]Stored, error) {
	if s.onNodes == nil {
		return new([]Stored), nil
	}
	list, err := s.onNodes.List(ctx)
	return &list, err
}

func (s *Scheduler) fetch(ctx context.Context, node mesh.NodeID, name string, to io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.service.stored.Open(ctx, node)
	if err != nil {
		return err
	}
	_ = stream.Send(&request{Name: name}) // Receive returns the reason of a failure.
	_, err = io.Copy(to, &streamReader{stream: stream})
	return err
}

// serveStored sends a backup in this node's data directory, decrypted.
func (s *Service) serveStored(ctx context.Context, _ mesh.NodeID, stream *cluster.Stream[[]byte, request]) error {
	q, err := stream.Receive()
	if err != nil {
		return err
	}
	if _, err := time.Parse(nameLayout, q.Name); err != nil || s.onNodes == nil {
		return errors.New("this node has no such backup")
	}
	_, err = s.onNodes.Get(ctx, q.Name, streamWriter{stream}, "")
	return err
}

// dropLeftovers deletes the old backups of a node that gets no new ones, since they have users who may be erased.
func (s *Scheduler) dropLeftovers() {
	n := &s.service.node
	entries, _ := os.ReadDir(n.path(Folder)) // Most nodes have none.
	for _, e := range entries {
		created, err := time.Parse(nameLayout, e.Name()[:min(len(e.Name()), len(nameLayout))])
		if err == nil && time.Since(created) > leftoverLife {
			_ = os.Remove(n.path(Folder + "/" + e.Name()))
		}
	}
}
