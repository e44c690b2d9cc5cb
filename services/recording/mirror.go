package recording

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// This file keeps the mirrors that this node has of other nodes' recordings: a list entry, and all files as they are
// stored. Each node's storage has its own paths and claims, so a mirror is a storage of its own, within that of its
// project:
//
//	.mirrors/ID/ID/…           the legs
//	.mirrors/ID/calls/a.mp4    an output
//
// Files never move. Those of an adopted recording stay there, and those of a node that has yielded one stay in place.
// With a shared storage a mirror is only the entry.

const (
	mirrorsFolder = ".mirrors"
	// mirrorProtocol is the mesh.Protocol from which nodes keep mirrors.
	mirrorProtocol = 3
	// mirrorBytesPerSecond leaves the network and the disks to calls.
	mirrorBytesPerSecond = 25_000_000
	mirrorTimeout        = 12 * time.Hour
	mirrorStall          = 30 * time.Second // A node that reads nothing for so long is given up.
	// A mirror leaves the node's own data a fifth of the disk, or room for so many of its size.
	mirrorsToSpare = 100
)

// mirroring is a node's state of mirrors. Service.mu guards its maps and slices.
type mirroring struct {
	files listFiles // of held
	wake  chan struct{}
	work  chan struct{} // has an element when due has been replaced
	pace  wait.Mutex    // is held for the time that a piece takes at mirrorBytesPerSecond

	held      map[string]*Recording // Node is the node whose mirror each is; Apart is about this node's disk
	transfers map[lane]*transfer    // of those that are being fetched, and of own ones that are being mended
	checks    map[string]*check     // of held and own ones
	changed   map[mesh.NodeID]bool  // nodes that have come or gone since the latest review
	due       []errand              // oldest first
	refusals  map[mesh.NodeID]int   // since the latest review
	offers    map[lane]*offer       // of the recordings that are being sent
	adoptions uint64
}

// lane has one transfer of a recording at a time. Earlier legs have their own, so the running one never waits for them.
type lane struct {
	id      string
	earlier bool
}

type transfer struct {
	cancel func()
	done   chan struct{}
}

func newMirroring(dir string) mirroring {
	return mirroring{
		files: listFiles{dir: filepath.Join(dir, "mirrors")}, wake: make(chan struct{}, 1), work: make(chan struct{}, 1),
		held: map[string]*Recording{}, transfers: map[lane]*transfer{}, checks: map[string]*check{},
		changed: map[mesh.NodeID]bool{}, refusals: map[mesh.NodeID]int{}, offers: map[lane]*offer{},
		pace: wait.NewMutex(),
	}
}

// mirrorRequest asks a node to make its mirror equal to some files of the sender, or to drop it. For a recording
// that has not ended, the files are added.
type mirrorRequest struct {
	Recording Recording
	Files     []storage.Entry `json:",omitempty"`
	Drop      bool            `json:",omitempty"`
	Growth    growth          `json:",omitzero"`
	// Shared: the sender has a shared storage. Files has at most one, by which the node checks that it has the same.
	Shared bool `json:",omitempty"`
}

func (q *mirrorRequest) lane() lane { return lane{q.Recording.ID, q.Growth.Earlier} }

// hasMirror reports whether the recording has ended, and is of a kind that gets one.
func (r *Recording) hasMirror() bool { return r.Ended() && !r.deleted() && r.lasts() }

// lasts reports whether the recording has files that stay after its end.
func (r *Recording) lasts() bool {
	return !r.StartedAt.IsZero() && !r.Request.Kind.rule() && !r.Transient() && !r.OfLinks()
}

// MirrorOf returns the ID of the recording whose mirror has a file of a node's own storage, or "".
func MirrorOf(name string) string {
	parts := strings.Split(name, "/")
	if len(parts) > 2 && parts[0] == projectsFolder {
		parts = parts[2:]
	}
	if len(parts) > 2 && parts[0] == mirrorsFolder {
		return parts[1]
	}
	return ""
}

// filesOf returns all files that this node's storage has of a recording.
func (s *Service) filesOf(ctx context.Context, r *Recording) (all []storage.Entry, _ error) {
	store, prefixes := s.storeOf(r), []string{r.ID, path.Join(hlsFolder, r.ID)}
	if r.Apart {
		return store.List(ctx, "")
	}
	for i := range r.Request.Job.Outputs {
		names, err := s.outputFiles(ctx, r, i)
		if err != nil {
			return nil, err
		}
		prefixes = append(prefixes, names...)
	}
	for _, prefix := range prefixes {
		entries, err := store.List(ctx, prefix)
		if err != nil {
			return nil, err
		}
		all = append(all, entries...)
	}
	slices.SortFunc(all, func(a, b storage.Entry) int { return strings.Compare(a.Name, b.Name) })
	return slices.Compact(all), nil
}

// hasFiles reports whether this node's disk has a recording. After a disk is lost, the records bring entries back.
func (s *Service) hasFiles(ctx context.Context, r *Recording) bool {
	if r.Partial || s.cfg.shared() {
		return !r.Partial
	}
	if _, err := os.Stat(filepath.Join(s.deps.Folder, r.Folder())); err == nil || r.Emptied {
		return true
	}
	files, _ := s.filesOf(ctx, r) // What cannot be read is as good as lost.
	return len(files) > 0
}

func (s *Service) answerMirror(ctx context.Context, peer mesh.NodeID, q *mirrorRequest) (*struct{}, error) {
	r := &q.Recording
	switch {
	case !valid(r) || r.Node != peer || r.deleted() || !r.lasts():
		return nil, fmt.Errorf("%w: it is no lasting recording of the sender", cluster.ErrInvalid)
	case q.Drop:
		s.mu.Lock()
		h := s.mirror.held[r.ID]
		s.mu.Unlock()
		if h == nil || h.edition().after(r.edition()) {
			return nil, nil
		}
		return nil, s.dropMirror(ctx, h)
	case s.gone(r) || !s.mayMirror(r, s.self):
		return nil, errors.New("the recording may not be kept here")
	case q.Shared != s.cfg.shared() || q.Shared && !s.sees(ctx, r, q.Files):
		return nil, errors.New("the node has another recording.storage, or cannot read it")
	case q.Growth.Further:
		s.endLane(q.lane())
	default:
		s.endTransfer(r.ID)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := &transfer{cancel, make(chan struct{})}
	defer close(t.done)
	former, err := s.beginTransfer(q, t)
	if err != nil {
		return nil, err
	}
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.mirror.transfers, q.lane())
	}()
	switch {
	case q.Shared:
		return nil, s.hold(r)
	case !r.Ended():
		return nil, s.growMirror(ctx, q, former)
	}
	return nil, s.fetchMirror(ctx, q, former)
}

// sees reports whether this node's storage has some files of a recording.
func (s *Service) sees(ctx context.Context, r *Recording, files []storage.Entry) bool {
	return !slices.ContainsFunc(files, func(e storage.Entry) bool {
		found, _ := s.storeOf(r).List(ctx, e.Name)
		return len(found) == 0
	})
}

// beginTransfer returns the mirror that this node has already, or nil.
func (s *Service) beginTransfer(q *mirrorRequest, t *transfer) (*Recording, error) {
	r := &q.Recording
	s.mu.Lock()
	defer s.mu.Unlock()
	own, h, known := s.ownLocked(r.ID), s.mirror.held[r.ID], s.records.Get(r.ID)
	switch {
	case s.ctx == nil || s.mirror.transfers[q.lane()] != nil:
		return nil, errors.New("the node is busy")
	case known != nil && known.deleted():
		return nil, errors.New("the recording is deleted")
	case own != nil && (!r.Ended() || !own.EndedAt.Equal(r.EndedAt) || !r.edition().after(own.edition())),
		h != nil && (!h.Partial || !r.Ended()) && h.edition().after(r.edition()),
		h != nil && !h.Apart && !r.Ended():
		return nil, errors.New("the node has another state of the recording")
	case own != nil:
		s.yieldLocked(own, r.Node)
	}
	s.mirror.transfers[q.lane()] = t
	return s.mirror.held[r.ID], nil
}

// endTransfer returns when no file of a mirror is being fetched.
func (s *Service) endTransfer(id string) {
	s.endLane(lane{id, false})
	s.endLane(lane{id, true})
}

func (s *Service) transfersLocked(id string) bool {
	return s.mirror.transfers[lane{id, false}] != nil || s.mirror.transfers[lane{id, true}] != nil
}

func (s *Service) endLane(l lane) {
	s.mu.Lock()
	t := s.mirror.transfers[l]
	s.mu.Unlock()
	if t != nil {
		t.cancel()
		<-t.done
	}
}

func (s *Service) fetchMirror(ctx context.Context, q *mirrorRequest, former *Recording) error {
	r, whole := q.Recording, former != nil && s.hasFiles(ctx, former)
	remade := former != nil && former.Ended() && (former.Mended != r.Mended || !former.EndedAt.Equal(r.EndedAt))
	if r.Apart, r.Partial = !whole || former.Apart, false; !whole {
		former = new(r)
		former.Partial = true
	}
	has, err := s.filesOf(ctx, former)
	if err != nil {
		return notCopied(err)
	}
	growing := map[string]bool{}
	for i, e := range has {
		if growing[e.Name] = e.Growing; e.Growing || remade && (!r.hasLegFile(e.Name) || isHLS(e.Name)) {
			has[i].Size = -1 // An output that was made again may have its former size.
		}
	}
	lacking, surplus, bytes := r.differences(has, q.Files)
	if err := s.storeOf(&r).Remove(ctx, surplus...); err != nil {
		return notCopied(err)
	}
	if err := s.checkRoom(bytes, bytes); err != nil {
		return err
	}
	if !whole { // The entry comes first, so that no file is left without one.
		if err := s.hold(former); err != nil {
			return err
		}
	}
	for _, e := range lacking {
		if err := s.copyMirrored(ctx, &r, e, growing[e.Name]); err != nil {
			return notCopied(err)
		}
	}
	return s.hold(&r)
}

// notCopied leaves out the name of the file, which could have the secret of HLS.
func notCopied(err error) error { return fmt.Errorf("a file is not copied: %s", causeOf(err)) }

// checkRoom fails unless a mirror of a size may take further bytes.
func (s *Service) checkRoom(further, size int64) error {
	return disk.CheckRoom(s.deps.Folder, further+min(mirrorsToSpare*size, disk.Size(s.deps.Folder)/5))
}

// copyMirrored stores a whole file that the recording's node offers, maybe in the place of a growing copy.
func (s *Service) copyMirrored(ctx context.Context, r *Recording, e storage.Entry, wasGrowing bool) error {
	f := &remoteFile{fetch: func(offset int64) (*piece, error) { return s.fetchMirrored(ctx, r, e.Name, offset) }}
	f.SectionReader = io.NewSectionReader(f, 0, e.Size)
	err := s.storeOf(r).PutStored(ctx, e.Name, f, e.Size)
	if err == nil && wasGrowing {
		err = s.storeOf(r).ExtendStored(ctx, e.Name, e.Size, nil, false)
	}
	if err == nil {
		s.noteCopy(ctx, r, e)
	}
	return err
}

// differences compares the files of a mirror with those that it is to have.
func (r *Recording) differences(has, wanted []storage.Entry) (lacking []storage.Entry, surplus []string, bytes int64) {
	sizes := make(map[string]int64, len(has))
	for _, e := range has {
		sizes[e.Name] = e.Size
	}
	for _, e := range wanted {
		size, there := sizes[e.Name]
		delete(sizes, e.Name)
		switch {
		case there && size == e.Size && path.Base(e.Name) != timeline.FileName:
		case !there && !r.Apart && !r.inFolder(e.Name): // The operator has moved it, and the path may be another's now.
		default:
			lacking, bytes = append(lacking, e), bytes+e.Size
		}
	}
	for name := range sizes {
		surplus = append(surplus, name)
	}
	return lacking, surplus, bytes
}

// fetchMirrored reads a piece of a file that the recording's node offers.
func (s *Service) fetchMirrored(ctx context.Context, r *Recording, name string, offset int64) (*piece, error) {
	a, err := askPiece(ctx, s.methods.mirrorFile, r.Node, &readRequest{r.project(), r.ID, position{name, offset}})
	if err != nil || !r.Ended() && len(a.Data) < legPieceBytes { // The latest second of a leg waits for nothing.
		return a, err
	}
	return a, s.mirror.pace.Do(ctx, func() error {
		return wait.Sleep(ctx, time.Duration(len(a.Data))*time.Second/mirrorBytesPerSecond)
	})
}

// hold stores the entry of a mirror.
func (s *Service) hold(h *Recording) error {
	s.mu.Lock()
	s.mirror.held[h.ID] = h
	s.mirror.checks[h.ID] = &check{vetted: true, settled: !h.Partial, partner: h.Node}
	s.indexLocked(h.ID)
	s.mu.Unlock()
	return s.store(h.ID)
}

// yieldLocked makes an own recording the mirror of a node that has a later edition.
func (s *Service) yieldLocked(own *Recording, to mesh.NodeID) {
	h := *own
	h.Node = to
	s.releaseLocked(h.ID)
	if known := s.records.Get(h.ID); known != nil && known.Node == s.self && !known.deleted() {
		s.records.Forget(h.ID)
	}
	s.mirror.held[h.ID] = &h
	s.indexLocked(h.ID)
	wait.Wake(s.mirror.wake)
}

// dropMirror deletes the files of a mirror, and then its entry.
func (s *Service) dropMirror(ctx context.Context, h *Recording) error {
	s.endTransfer(h.ID)
	if !s.cfg.shared() {
		err := s.deleteApart(ctx, h)
		if err == nil && !h.Apart {
			err = s.purgeFiles(ctx, &purge{Recording: *h})
		}
		if err != nil {
			return err
		}
	}
	s.mu.Lock()
	s.forgetMirrorLocked(h.ID)
	s.mu.Unlock()
	return s.store(h.ID)
}

func (s *Service) deleteApart(ctx context.Context, r *Recording) error {
	return s.root.Delete(ctx, path.Join(folderOf(r.project()), mirrorsFolder, r.ID))
}

func (s *Service) forgetMirrorLocked(id string) {
	delete(s.mirror.held, id)
	delete(s.mirror.checks, id)
	s.indexLocked(id)
}

// purge deletes files of a recording wherever this node has them: in place, as a mirror, or both after a failover.
func (s *Service) purge(ctx context.Context, p *purge) error {
	id := p.Recording.ID
	s.endTransfer(id)
	s.mu.Lock()
	h, own := s.mirror.held[id], s.ended[id]
	s.mu.Unlock()
	inPlace, apart := *p, *p
	inPlace.Recording.Apart, apart.Recording.Apart = false, true
	switch err := s.purgeFiles(ctx, &inPlace); {
	case err != nil:
		return err
	case p.User == "" && h != nil:
		return s.dropMirror(ctx, h)
	case p.User == "" && (!s.cfg.shared() || p.Recording.Apart || len(p.Recording.Mirrors) > 0):
		return s.deleteApart(ctx, &p.Recording)
	case !s.cfg.shared(), own != nil && own.Apart:
		return s.purgeFiles(ctx, &apart)
	}
	return nil
}

// away reports whether a node is not live. Unlike Cluster.Gone, that stays so while a request waits for the node.
func (s *Service) away(node mesh.NodeID) bool {
	_, live := slices.BinarySearch(s.cluster.Live(), node)
	return !live
}

// standsInLocked returns a whole mirror whose node is gone, or nil.
func (s *Service) standsInLocked(id string) *Recording {
	if h := s.mirror.held[id]; h != nil && !h.Partial && s.away(h.Node) {
		return h
	}
	return nil
}

// servable returns a recording with the place that its files have on this node, or nil.
func (s *Service) servable(in mesh.Project, id string) *Recording {
	known := s.known(&Query{Project: in, ID: id})
	s.mu.Lock()
	defer s.mu.Unlock()
	switch h := s.mirror.held[id]; {
	case id == "" || len(known.Deleted) > 0:
	case h != nil && !h.Partial && h.project() == in:
		return h
	case len(known.List) > 0:
		return &known.List[0]
	}
	return nil
}

// askKeepers asks a recording's node, and if that is unavailable those with a mirror.
func askKeepers[A any](
	ctx context.Context, s *Service, r *Recording, ask func(mesh.NodeID) (A, error),
) (a A, err error) {
	mirrored := r.hasMirror()
	err = fail(ErrUnavailable, "node %s has recording %s, and is down", r.Node, r.ID)
	if !mirrored || !s.away(r.Node) {
		a, err = ask(r.Node)
	}
	if !mirrored || !errors.Is(err, ErrUnavailable) {
		return a, err
	}
	nodes, _ := s.index.Find(ctx, r.ID)
	for _, node := range nodes {
		if node != r.Node && errors.Is(err, ErrUnavailable) {
			a, err = ask(node)
		}
	}
	return a, err
}
