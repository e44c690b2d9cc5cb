package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/internal/hls"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// This file brings the earlier legs of a recording to the node that composes it. Without a shared storage that node
// copies them from their nodes and mirrors, beginning when it takes over, and keeps the longest copy of each file.
// With one it waits for their uploads, if something is missing.

const (
	// legsProtocol is the mesh.Protocol from which nodes copy legs.
	legsProtocol  = 3
	legPieceBytes = 1 << 20
)

// earlierLegs is what a job has got of the legs of other nodes.
type earlierLegs struct {
	arrivals atomic.Int64 // grows when something has come to the storage

	turn  wait.Mutex // is held while legs are copied
	given sync.Map   // has the ID of each node that has no more to give
}

// legsRequest asks a node what it has of a recording.
type legsRequest struct {
	Project mesh.Project `json:",omitempty"`
	ID      string
	Fetched bool `json:",omitempty"` // The sender has it all, and asks for nothing.
}

type legFiles struct {
	Sizes map[string]int64 `json:",omitempty"` // of the files on the node's own disk, by contentSize
	Busy  bool             `json:",omitempty"` // The node still writes or uploads, or cannot tell.
}

// storesMedia reports whether an output is a file that lasts.
func (r *Recording) storesMedia() bool {
	return slices.ContainsFunc(r.Request.Job.Outputs, func(o compose.Output) bool {
		return !o.Format.Stream() && !o.LiveOnly
	})
}

// lacksEarlierLegs reports whether the recording's node needs files from the disks of others.
func (r *Recording) lacksEarlierLegs(c *Config) bool {
	return r.Leg > 1 && !c.shared() && !r.StartedAt.IsZero() && !r.Transient()
}

func (s *Service) givesLegs(node mesh.NodeID) bool {
	return slices.ContainsFunc(s.cluster.Members(), func(m mesh.NodeInfo) bool {
		return m.ID == node && m.Protocol >= legsProtocol
	})
}

// fetchEarly copies the earlier legs while the recording runs, since a drained node may not be there at its end.
func (j *job) fetchEarly(ctx context.Context, r *Recording) {
	for retries := (wait.Backoff{Min: time.Second, Max: time.Minute}); ; {
		if waiting := j.fetchLegs(ctx, r); len(waiting) == 0 || !retries.Wait(ctx) {
			return
		}
	}
}

// collectLegs returns when the storage has all legs of a stopped recording, or nobody is left who could give them
// soon. It also returns the nodes that have not answered.
func (j *job) collectLegs(ctx context.Context, r *Recording) (_ shortfall, waiting []mesh.NodeID) {
	for _, upload := range j.s.spool.Uploads(r.Folder()) { // of this node's legs before a restart
		j.awaitUpload(ctx, upload)
	}
	for began, asked := time.Now(), false; ctx.Err() == nil; asked = true {
		if r.lacksEarlierLegs(&j.s.cfg) || asked {
			waiting = j.fetchLegs(ctx, r)
		}
		lacks, err := j.s.examine(ctx, r)
		_, own := j.state()
		allAnswered := asked && len(waiting) == 0 && r.knowsItsLegs()
		hopeless := r.Leg == 1 || allAnswered || r.Error != "" || time.Since(began) > giveUpAfter
		switch {
		case !own:
			return lacks, waiting
		case errors.Is(err, storage.ErrUnavailable):
			j.note(problemText(err))
			began = time.Now()
		case lacks.lost == "" || hopeless:
			if asked && lacks.lost == "" {
				j.earlier.arrivals.Add(1)
			}
			return lacks, waiting
		case !asked:
			continue
		default:
			j.note("waiting for the part that was recorded by " + r.earlierNodes())
		}
		wait.For(ctx, storageRetry)
	}
	return shortfall{}, nil
}

func (r *Recording) knowsItsLegs() bool { return len(r.Earlier)+r.Adoptions >= r.Leg-1 }

// earlierNodes names the nodes of the earlier legs for a person.
func (r *Recording) earlierNodes() string {
	var names []string
	for _, node := range r.Earlier {
		if name := "node " + string(node); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if !r.knowsItsLegs() {
		names = append(names, "a node of release 0.4")
	}
	return strings.Join(names, " or ")
}

// nodesOfLegs returns the nodes that may have an earlier leg, some of them more than once.
func (s *Service) nodesOfLegs(r *Recording) []mesh.NodeID {
	nodes := slices.Concat(r.Earlier, s.mirrorsOfLegs(r))
	if r.knowsItsLegs() {
		return nodes
	}
	nodes = append(nodes, s.cluster.Among(r.Regions, s.cluster.Others())...)
	_, down := s.cluster.Roster()
	for _, m := range down {
		nodes = append(nodes, m.Node)
	}
	return nodes
}

func (s *Service) mirrorsOfLegs(r *Recording) []mesh.NodeID {
	if s.cfg.shared() {
		return nil
	}
	return r.Mirrors
}

// fetchLegs asks each node that may have a leg once, and returns those that have yet to give it.
func (j *job) fetchLegs(ctx context.Context, r *Recording) (waiting []mesh.NodeID) {
	nodes := slices.Insert(j.s.nodesOfLegs(r), 0, j.s.self)
	j.earlier.turn.Lock()
	defer j.earlier.turn.Unlock()
	for _, node := range nodes {
		if _, given := j.earlier.given.Load(node); given || slices.Contains(waiting, node) {
			continue
		}
		fetch := j.s.fetchFrom
		if node == j.s.self {
			fetch = j.s.emptyOwnMirror
		}
		copied, err := fetch(ctx, r, node)
		if copied {
			j.earlier.arrivals.Add(1)
		}
		if err != nil {
			j.log.Debug("earlier leg not copied yet", "from", node, "err", err)
			waiting = append(waiting, node)
		} else {
			j.earlier.given.Store(node, nil)
		}
	}
	return waiting
}

// fetchFrom copies the legs that a node has, and reports whether this one lacked anything of their files.
func (s *Service) fetchFrom(ctx context.Context, r *Recording, node mesh.NodeID) (copied bool, _ error) {
	if !s.cluster.Alive(node) || !s.givesLegs(node) {
		return false, errors.New("it is away, or has release 0.4")
	}
	q := legsRequest{Project: r.project(), ID: r.ID}
	has, err := s.methods.legs.Call(ctx, node, &q)
	if err != nil {
		return false, err
	} else if has.Busy {
		return false, errors.New("it still writes its leg")
	}
	copied, err = s.copyLegs(ctx, r, node, has.Sizes, func(name string) (storage.File, error) {
		return s.openRemote(ctx, s.methods.legFile, node, r, name)
	})
	if q.Fetched = true; err == nil {
		_, _ = s.methods.legs.Call(ctx, node, &q) // Without it a drain waits until its deadline.
	}
	return copied, err
}

// emptyOwnMirror is fetchFrom for the node of a recording that it has mirrored so far. The mirror goes.
func (s *Service) emptyOwnMirror(ctx context.Context, r *Recording, self mesh.NodeID) (copied bool, _ error) {
	if s.cfg.shared() {
		return false, nil
	}
	s.endTransfer(r.ID)
	apart := r.Placed(true)
	sizes, err := s.legSizes(ctx, apart)
	if err == nil {
		copied, err = s.copyLegs(ctx, r, self, sizes, func(name string) (storage.File, error) {
			return s.storeOf(apart).Open(ctx, name)
		})
	}
	if err == nil {
		err = s.dropMirror(ctx, apart)
	}
	return copied, err
}

// copyLegs stores those of a node's files that have more than this node's.
func (s *Service) copyLegs(
	ctx context.Context, r *Recording, node mesh.NodeID, sizes map[string]int64, open func(string) (storage.File, error),
) (copied bool, _ error) {
	own, err := s.legSizes(ctx, r)
	if err != nil {
		return false, err
	}
	for _, last := range []bool{false, true} {
		for _, name := range slices.Sorted(maps.Keys(sizes)) {
			to, changes := copyName(name, node)
			if size, there := own[to]; namesFiles(name) != last || there && size >= sizes[name] && !changes {
				continue
			}
			if err := s.copyFile(ctx, r, to, func() (storage.File, error) { return open(name) }); err != nil {
				return copied, err
			}
			copied = true
		}
	}
	return copied, nil
}

func isHLS(name string) bool { return strings.HasPrefix(name, hlsFolder) }

// namesFiles reports whether a leg's file is a timeline, or a state of HLS. It is copied after those that it names.
func namesFiles(name string) bool {
	return path.Base(name) == timeline.FileName || isHLS(name) && !hls.Served(path.Base(name))
}

// copyName returns the name that a node's file has on other nodes. changes reports that a copy may be outdated.
func copyName(name string, node mesh.NodeID) (_ string, changes bool) {
	directory, base := path.Split(name)
	if isHLS(name) {
		base, changes = hls.CopyName(base, string(node))
	}
	return directory + base, changes
}

func (s *Service) copyFile(ctx context.Context, r *Recording, to string, open func() (storage.File, error)) error {
	if !r.hasLegFile(to) {
		return fmt.Errorf("%.80q is no file of a leg", to)
	}
	if had, err := s.storeOf(r).List(ctx, to); err != nil || first(had).Growing {
		return cmp.Or(err, errors.New("this node has yet to end its own copy"))
	}
	f, err := open()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return s.storeOf(r).Put(ctx, to, f)
}

// legSizes returns the contentSize of each file of a recording's legs.
func (s *Service) legSizes(ctx context.Context, r *Recording) (map[string]int64, error) {
	names, err := s.legFilesOf(ctx, r)
	sizes := make(map[string]int64, len(names))
	for _, name := range names {
		sizes[name] = s.contentSize(ctx, r, name)
	}
	return sizes, err
}

// contentSize orders the copies of a leg's file. It is -1 for one that cannot be read, and 0 for a segment, which is
// always whole.
func (s *Service) contentSize(ctx context.Context, r *Recording, name string) int64 {
	if isHLS(name) && !namesFiles(name) {
		return 0
	}
	f, err := s.storeOf(r).Open(ctx, name)
	if err != nil {
		return -1
	}
	defer func() { _ = f.Close() }()
	return f.Size()
}

// hasLegFile reports whether a name is that of a file in the folder of a leg, or of one that a leg has
// published as HLS.
func (r *Recording) hasLegFile(name string) bool {
	parts := strings.Split(name, "/")
	if len(parts) == 4 && parts[0] == hlsFolder && parts[1] == r.ID {
		copied, _ := hls.CopyName(parts[3], "")
		return copied != ""
	}
	return len(parts) == 3 && parts[0] == r.ID
}

// legFilesOf returns the sorted names of the files that the storage has of a recording's legs.
func (s *Service) legFilesOf(ctx context.Context, r *Recording) (names []string, _ error) {
	for _, folder := range []string{path.Join(hlsFolder, r.ID), r.ID} {
		entries, err := s.storeOf(r).List(ctx, folder+"/")
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if r.hasLegFile(e.Name) {
				names = append(names, e.Name)
			}
		}
	}
	return names, nil
}

// named returns a recording with just the names that lead to its files, or nil if those of another node are not valid.
func (s *Service) named(in mesh.Project, id string) *Recording {
	if r := (&Recording{ID: id, Node: s.self, Leg: 1, Request: Request{Room: in.Room("-")}}); valid(r) {
		return r
	}
	return nil
}

func (s *Service) answerLegs(ctx context.Context, q *legsRequest) *legFiles {
	r, a := s.named(q.Project, q.ID), new(legFiles)
	if r == nil {
		return a
	}
	a.Busy = s.mayWrite(r) || len(s.spool.Uploads(r.Folder())) > 0
	s.mu.Lock()
	if q.Fetched {
		delete(s.unfetched, q.ID)
	}
	s.mu.Unlock()
	if !a.Busy && !q.Fetched && !s.cfg.shared() {
		inPlace, err := s.legSizes(ctx, r)
		apart, problem := s.legSizes(ctx, r.Placed(true))
		for name, size := range apart {
			inPlace[name] = max(inPlace[name], size)
		}
		a.Sizes, a.Busy = inPlace, err != nil || problem != nil
	}
	return a
}

// mayWrite reports whether this node has a job for a recording, or does not know yet what it has left to upload.
func (s *Service) mayWrite(r *Recording) bool {
	select {
	case <-s.spool.Resumed():
	default:
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for j := range s.shareLocked(r.project()).jobs {
		if j.id == r.ID {
			return true
		}
	}
	return false
}

func (s *Service) readLegFile(ctx context.Context, q *readRequest) *piece {
	r := s.named(q.Project, q.ID)
	if r == nil || !r.hasLegFile(q.Read.Name) {
		return &piece{Problem: fail(ErrInvalid, "the request names no file of a leg")}
	}
	if s.contentSize(ctx, r.Placed(true), q.Read.Name) > s.contentSize(ctx, r, q.Read.Name) {
		r.Apart = true
	}
	f, err := s.storeOf(r).Open(ctx, q.Read.Name)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = s.storeOf(r.Placed(true)).Open(ctx, q.Read.Name)
	}
	if err != nil { // Its text could have the secret of HLS.
		return &piece{Problem: fail(ErrUnavailable, "node %s: %s", s.self, causeOf(err))}
	}
	return pieceOf(f, q, legPieceBytes)
}
