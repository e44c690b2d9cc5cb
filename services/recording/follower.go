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
	Further bool              `json:",omitempty"` // The mirror has to have the files of the leg's earlier requests.
	Bytes   int64             `json:",omitempty"` // of all these files
	States  map[string][]byte `json:",omitempty"` // of HLS, by the names of their copies
}

// follower sends a job's files to a mirror. Its fields belong to its goroutine, until done is closed.
type follower struct {
	job  *job
	wake chan struct{}
	stop func()
	done chan struct{}

	inherited []mesh.NodeID // the mirrors of earlier legs
	node      mesh.NodeID
	failures  int
	refusedAt map[mesh.NodeID]time.Time
	logged    logonce.Latest

	sent      map[string]storage.Entry // nil until the node has all earlier legs that this one had
	bytes     int64                    // of sent
	arrivals  int64                    // of earlier legs, when sent was begun
	published map[string]int           // by directory of HLS, the index after the last segment that was sent
}

func (j *job) newFollower() *follower {
	r, _ := j.state()
	return &follower{
		job: j, wake: make(chan struct{}, 1), inherited: j.s.mirrorsOfLegs(r), refusedAt: map[mesh.NodeID]time.Time{},
	}
}

// follow begins to mirror the job's files, for as long as the recording is the job's.
func (j *job) follow(ctx context.Context) {
	f := j.newFollower()
	ctx, f.stop = context.WithCancel(ctx)
	f.done, j.follower = make(chan struct{}), f
	j.wg.Go(func() {
		defer close(f.done)
		for wait.ForWake(ctx, followInterval, f.wake) {
			f.try(ctx, f.sendGrowth)
		}
	})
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
		<-f.done
		f.try(ctx, f.sendGrowth) // Files that have ended since are not copied again.
	}
	for range mirrorTries {
		f.failures = maxRefusals - 1
		if f.try(ctx, func(ctx context.Context, r *Recording) error {
			ended := *r
			end(&ended)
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
	if err == nil || ctx.Err() != nil {
		f.failures = 0
		return err == nil
	}
	f.sent = nil
	if f.failures++; f.failures >= maxRefusals {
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
	former := slices.IndexFunc(nodes, func(node mesh.NodeID) bool { return slices.Contains(r.Mirrors, node) })
	f.node, f.failures, f.sent = nodes[max(0, former)], 0, nil
	r = j.update(func(r *Recording) { r.noteMirror(f.node) }) // first, so that a deletion reaches whatever it gets
	j.save()
	return r
}

// sendGrowth sends what has changed since the latest request.
func (f *follower) sendGrowth(ctx context.Context, r *Recording) error {
	s, arrivals := f.job.s, f.job.earlier.arrivals.Load()
	q := mirrorRequest{Recording: Recording{
		ID: r.ID, Request: Request{Room: r.Request.Room}, Regions: r.Regions, Node: r.Node, Leg: r.Leg,
		StartedAt: r.StartedAt,
	}}
	folders := []string{path.Join(r.ID, r.legName())}
	if q.Growth.Further = f.sent != nil && f.arrivals == arrivals; !q.Growth.Further {
		folders = []string{r.ID, path.Join(hlsFolder, r.ID)}
		f.sent, f.bytes, f.arrivals, f.published = map[string]storage.Entry{}, 0, arrivals, map[string]int{}
	}
	segments, err := f.newSegments(ctx, r, &q.Growth)
	if q.Growth.Further {
		folders = append(folders, segments...)
	}
	for i := 0; i < len(folders) && err == nil; i++ {
		var files []storage.Entry
		files, err = s.storeOf(r).List(ctx, folders[i])
		q.Files = append(q.Files, f.changed(r, files)...)
	}
	if q.Growth.Bytes = f.bytes; err != nil {
		return errors.New(causeOf(err))
	} else if len(q.Files) == 0 && q.Growth.Further {
		return nil
	}
	return s.offerFiles(ctx, r, f.node, &q)
}

// newSegments returns the files of HLS since the latest request, and adds the states that name them.
func (f *follower) newSegments(ctx context.Context, r *Recording, g *growth) (names []string, _ error) {
	g.States = map[string][]byte{}
	for _, o := range r.Request.Job.Outputs {
		if o.Format != compose.FragmentedHLS || o.Store != nil {
			continue
		}
		p, err := hls.ProgressSince(ctx, f.job.s.storeOf(r), o.Directory, f.published[o.Directory])
		if err != nil {
			return nil, err
		} else if p.State != nil {
			g.States[hls.StateOf(o.Directory, string(r.Node))] = p.State
		}
		names, f.published[o.Directory] = append(names, p.Files...), p.Next
	}
	return names, nil
}

// changed returns the files of legs that the mirror has yet to get, and notes them as sent.
func (f *follower) changed(r *Recording, files []storage.Entry) []storage.Entry {
	return slices.DeleteFunc(files, func(e storage.Entry) bool {
		if _, isState := copyName(e.Name, r.Node); isState || !r.hasLegFile(e.Name) || f.sent[e.Name] == e {
			return true
		}
		if e.Growing && !r.grows(e.Name) { // The spool has yet to end this node's leg before a restart.
			f.arrivals = -1
			return true
		}
		f.sent[e.Name], f.bytes = e, f.bytes+e.Size-f.sent[e.Name].Size
		return false
	})
}

// grows reports whether a file is one of the recording's present leg. Its copies have the same bytes.
func (r *Recording) grows(name string) bool {
	return strings.HasPrefix(name, path.Join(r.ID, r.legName())+"/")
}

// growMirror adds the files of a request to the mirror of a recording that has not ended. former may be nil.
func (s *Service) growMirror(ctx context.Context, q *mirrorRequest, former *Recording) error {
	r := q.Recording.Placed(true)
	r.Partial = true
	known := former != nil && !former.Ended() && former.edition() == r.edition()
	if q.Growth.Further && !known {
		return errors.New("the node has lost its mirror")
	}
	err := s.checkRoom(0, q.Growth.Bytes)
	if err == nil && !known {
		err = s.hold(r)
	}
	if err != nil {
		return err
	}
	for _, timelines := range []bool{false, true} { // What names files comes after them.
		all, ctx := errgroup.WithContext(ctx)
		all.SetLimit(filesAtOnce)
		for _, e := range q.Files {
			if isTimeline(e.Name) == timelines {
				all.Go(func() error { return s.growFile(ctx, r, e) })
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
	return nil
}

func (s *Service) growFile(ctx context.Context, r *Recording, e storage.Entry) error {
	store := s.storeOf(r)
	found, err := store.List(ctx, e.Name)
	had := first(found)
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
