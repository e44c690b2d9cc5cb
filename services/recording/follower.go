package recording

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/internal/hls"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file mirrors a recording before its end. Without a shared storage the mirror follows the legs each second, so
// the node that goes on can read them there. The outputs follow before the end is announced.

const (
	followInterval = time.Second
	filesAtOnce    = 16
)

// growth is the part of a mirrorRequest for a recording that has not ended.
type growth struct {
	Further bool              `json:",omitempty"` // The mirror has to have the files of the leg's former requests.
	Earlier bool              `json:",omitempty"` // The files are those of earlier legs.
	Bytes   int64             `json:",omitempty"` // of the mirror
	States  map[string][]byte `json:",omitempty"` // of HLS, by the names of their copies
}

// follower sends a job's files to a mirror. Its fields belong to its goroutine, until that is stopped.
type follower struct {
	job  *job
	wake chan struct{}
	stop func() // also waits

	inherited []mesh.NodeID // the mirrors of earlier legs
	node      mesh.NodeID
	failures  int
	refusedAt map[mesh.NodeID]time.Time
	logged    logonce.Latest

	sent        map[string]storage.Entry // of the leg; nil before the node's first request, and after an error
	bytes       int64                    // of sent
	published   map[string]int           // by directory of HLS, the index after the last segment that was sent
	stopEarlier func()                   // ends the sending of earlier legs, and waits; may be nil
}

func (j *job) newFollower() *follower {
	r, _ := j.state()
	return &follower{
		job: j, wake: make(chan struct{}, 1), inherited: j.s.mirrorsOfLegs(r), refusedAt: map[mesh.NodeID]time.Time{},
	}
}

// start runs a function beside the job, and returns one that ends it and waits.
func (j *job) start(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	j.wg.Go(func() { defer close(done); run(ctx) })
	return func() { cancel(); <-done }
}

// follow begins to mirror the job's files, for as long as the recording is the job's.
func (j *job) follow(ctx context.Context) {
	f := j.newFollower()
	j.follower, f.stop = f, j.start(ctx, func(ctx context.Context) {
		defer f.endEarlier()
		for wait.ForWake(ctx, followInterval, f.wake) {
			if !f.try(ctx, f.sendGrowth) {
				f.endEarlier()
			} else if r, _ := j.state(); r.Leg > 1 && f.stopEarlier == nil {
				node := f.node
				f.stopEarlier = j.start(ctx, func(ctx context.Context) { j.mirrorEarlier(ctx, r, node) })
			}
		}
	})
}

func (f *follower) endEarlier() {
	if f.stopEarlier != nil {
		f.stopEarlier()
	}
	f.stopEarlier = nil
}

// hurry sends what is new at once. f may be nil.
func (f *follower) hurry() {
	if f != nil {
		wait.Wake(f.wake)
	}
}

// mirrorEnd returns when another node has the recording as end is about to leave it, or none takes it.
func (j *job) mirrorEnd(ctx context.Context, end func(*Recording)) {
	f := j.follower
	if r, _ := j.state(); !r.lasts() {
		return
	} else if f == nil {
		f = j.newFollower()
	} else {
		f.stop()
		f.try(ctx, f.sendGrowth) // Files that have ended since are not copied again.
	}
	for range mirrorTries {
		if f.try(ctx, func(ctx context.Context, r *Recording) error {
			ended := *r
			end(&ended)
			f.failures = maxRefusals // Each node has one try.
			return j.s.sendEnded(ctx, &ended, f.node)
		}) {
			return
		}
	}
}

// try calls send with the recording, if that is still the job's and some node may be its mirror.
func (f *follower) try(ctx context.Context, send func(context.Context, *Recording) error) (ok bool) {
	r := f.choose()
	if r == nil {
		return false
	}
	err := send(ctx, r)
	if err == nil {
		f.failures = 0
		return true
	}
	if f.sent = nil; ctx.Err() != nil {
		return false
	}
	if f.failures++; f.failures >= maxRefusals || errors.Is(err, errStalled) {
		if f.refusedAt[f.node] = time.Now(); f.logged.IsNew(err) {
			f.job.log.Warn("a recording has no copy on another node yet", "err", err)
		}
	}
	return false
}

// choose sets the mirror, and returns the recording that names it, or nil. A mirror stays for as long as it can.
func (f *follower) choose() *Recording {
	j := f.job
	r, own := j.state()
	if !own {
		return nil
	}
	nodes := slices.DeleteFunc(j.s.mirrorCandidates(r), func(node mesh.NodeID) bool {
		_, given := j.earlier.given.Load(node) // Until then it may have more than this node, which would replace that.
		return time.Since(f.refusedAt[node]) < mirrorInterval || !given && slices.Contains(f.inherited, node)
	})
	if len(nodes) == 0 {
		return nil
	} else if slices.Contains(nodes, f.node) {
		return r
	}
	f.endEarlier()
	former := slices.IndexFunc(nodes, func(node mesh.NodeID) bool { return slices.Contains(r.Mirrors, node) })
	f.node, f.failures, f.sent = nodes[max(0, former)], 0, nil
	r = j.update(func(r *Recording) { r.noteMirror(f.node) }) // first, so that a deletion reaches whatever it gets
	j.save()
	return r
}

// growthOf begins a request, which names nobody who is recorded.
func growthOf(r *Recording, g growth) *mirrorRequest {
	return &mirrorRequest{Growth: g, Recording: Recording{
		ID: r.ID, Request: Request{Room: r.Request.Room}, Regions: r.Regions, Node: r.Node, Leg: r.Leg,
		StartedAt: r.StartedAt,
	}}
}

// sendGrowth sends what has changed in the leg since the latest request.
func (f *follower) sendGrowth(ctx context.Context, r *Recording) error {
	s, q := f.job.s, growthOf(r, growth{Further: f.sent != nil})
	if f.sent == nil {
		f.sent, f.bytes, f.published = map[string]storage.Entry{}, 0, map[string]int{}
	}
	names, err := f.newSegments(ctx, r, &q.Growth)
	for _, name := range append(names, path.Join(r.ID, r.legName())) {
		files, problem := s.storeOf(r).List(ctx, name)
		if err = cmp.Or(err, problem); err != nil {
			return errors.New(causeOf(err))
		}
		for _, e := range files {
			if had := f.sent[e.Name]; had != e {
				q.Files, f.sent[e.Name], f.bytes = append(q.Files, e), e, f.bytes+e.Size-had.Size
			}
		}
	}
	if q.Growth.Bytes = f.bytes; len(q.Files) == 0 && q.Growth.Further {
		return nil
	}
	return s.offerFiles(ctx, r, f.node, q)
}

// newSegments returns the files of HLS since the latest request, and adds the states that name them.
func (f *follower) newSegments(ctx context.Context, r *Recording, g *growth) (names []string, _ error) {
	g.States = map[string][]byte{}
	for _, o := range r.Request.Job.Outputs {
		if o.Format != compose.FragmentedHLS || o.Store != nil {
			continue
		}
		p, err := hls.ProgressSince(ctx, f.job.s.storeOf(r), o.Directory, r.Leg, f.published[o.Directory])
		if err != nil {
			return nil, err
		} else if p.State != nil {
			g.States[hls.StateOf(o.Directory, string(r.Node))] = p.State
		}
		names, f.published[o.Directory] = append(names, p.Files...), p.Next
	}
	return names, nil
}

// mirrorEarlier sends the earlier legs to a node whenever some of them have come, until ctx ends.
func (j *job) mirrorEarlier(ctx context.Context, r *Recording, node mesh.NodeID) {
	retries := wait.Backoff{Min: followInterval, Max: mirrorInterval}
	for sent := int64(-1); wait.For(ctx, followInterval); {
		arrivals := j.earlier.arrivals.Load()
		if arrivals == sent {
			continue
		}
		if err := j.s.sendEarlier(ctx, r, node); err != nil {
			j.log.Debug("earlier legs not mirrored yet", "err", err)
			retries.Wait(ctx)
		} else {
			sent = arrivals
		}
	}
}

func (s *Service) sendEarlier(ctx context.Context, r *Recording, node mesh.NodeID) (later error) {
	q := growthOf(r, growth{Further: true, Earlier: true})
	for _, folder := range []string{r.ID, path.Join(hlsFolder, r.ID)} {
		files, err := s.storeOf(r).List(ctx, folder)
		if err != nil {
			return errors.New(causeOf(err))
		}
		for _, e := range files {
			switch _, isOwnState := copyName(e.Name, r.Node); {
			case isOwnState || !r.hasLegFile(e.Name) || r.grows(e.Name):
			case e.Growing:
				later = errors.New("the spool has yet to end this node's leg before its restart")
			default:
				q.Files, q.Growth.Bytes = append(q.Files, e), q.Growth.Bytes+e.Size
			}
		}
	}
	return cmp.Or(s.offerFiles(ctx, r, node, q), later)
}

// grows reports whether a file is one of the recording's present leg. Its copies have the same bytes.
func (r *Recording) grows(name string) bool {
	return strings.HasPrefix(name, path.Join(r.ID, r.legName())+"/")
}

// growMirror adds the files of a request to the mirror of a recording that has not ended. former may be nil.
func (s *Service) growMirror(ctx context.Context, q *mirrorRequest, former *Recording) error {
	r := q.Recording.Placed(true)
	r.Partial = true
	s.mu.Lock()
	known := former != nil && !former.Ended() && former.edition() == r.edition() && s.checkLocked(r.ID).followed
	s.mu.Unlock()
	if q.Growth.Further && !known {
		return errors.New("the node has restarted")
	}
	err := s.checkRoom(0, q.Growth.Bytes)
	if err == nil && !known {
		err = s.hold(r)
	}
	if err != nil {
		return err
	}
	for _, last := range []bool{false, true} {
		all, ctx := errgroup.WithContext(ctx)
		all.SetLimit(filesAtOnce)
		for _, e := range q.Files {
			if namesFiles(e.Name) == last {
				all.Go(func() error { return s.growFile(ctx, r, e, known) })
			}
		}
		if err := all.Wait(); err != nil {
			return notCopied(err)
		}
	}
	for name, state := range q.Growth.States {
		if err := s.storeOf(r).Put(ctx, name, bytes.NewReader(state)); err != nil {
			return notCopied(err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checkLocked(r.ID).followed = true
	return nil
}

// growFile brings the copy of a file up to an entry. Unless it is trusted, a growing one is written over.
func (s *Service) growFile(ctx context.Context, r *Recording, e storage.Entry, trusted bool) error {
	store := s.storeOf(r)
	found, err := store.List(ctx, e.Name)
	had := first(found)
	if had.Growing && !trusted {
		had.Size = 0
	}
	if err != nil || had == e {
		return err
	} else if !r.grows(e.Name) {
		return s.copyMirrored(ctx, r, e, had.Growing)
	}
	for at := had.Size; at <= e.Size; {
		var data []byte
		if at < e.Size {
			a, err := s.fetchMirrored(ctx, r, e.Name, at)
			if err != nil || len(a.Data) == 0 {
				return cmp.Or(err, io.ErrUnexpectedEOF)
			}
			data = a.Data[:min(int64(len(a.Data)), e.Size-at)]
		}
		last := at+int64(len(data)) == e.Size
		if err := store.ExtendStored(ctx, e.Name, at, data, e.Growing || !last); err != nil || last {
			return err
		}
		at += int64(len(data))
	}
	return nil
}
