package recording

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file mends a recording that has failed for lack of a leg, whenever that leg's node returns: it fetches the leg,
// makes the outputs again, and announces the new end. The recording stays ended meanwhile, so it can be downloaded,
// deleted and adopted, and its mirror follows as after an erasure.

const mendInterval = 30 * time.Second

// awaited is what a recording keeps while a node may yet deliver a leg. It is replaced, never changed. It has
// secrets, so only records and mirrors carry it to other nodes.
type awaited struct {
	Nodes []mesh.NodeID
	Lost  string // shortfall.lost of the present outputs

	Error   string   `json:",omitempty"` // of the recording, without what the lack has added
	Warning string   `json:",omitempty"` // likewise
	Erased  []string `json:",omitempty"` // users whose sources are not to come back with a leg

	Stores   []*storage.Config `json:",omitempty"` // by output
	Webhooks []Webhook         `json:",omitempty"`
}

// await prepares a recording that is about to end for its mending, if some nodes may have what it lacks.
func (r *Recording) await(nodes []mesh.NodeID, lacks shortfall, webhooks []Webhook) {
	a := awaited{Nodes: nodes, Lost: lacks.lost, Error: r.Error, Warning: r.Warning, Webhooks: webhooks}
	if r.Awaited != nil { // Service.adopt has replaced the error.
		a.Error = r.Awaited.Error
	}
	for _, o := range r.Request.Job.Outputs {
		a.Stores = append(a.Stores, o.Store)
	}
	if r.Awaited = nil; lacks.lost != "" && len(nodes) > 0 && !r.OfLinks() {
		r.Awaited = &a
	}
}

// awaits reports whether a node may have a leg that the recording lacks.
func (r *Recording) awaits(node mesh.NodeID) bool {
	return r.Awaited != nil && slices.Contains(r.Awaited.Nodes, node)
}

// erased reports whether the sources of an identity are missing on purpose.
func (r *Recording) erased(identity mesh.Identity) bool {
	return r.Awaited != nil && slices.Contains(r.Awaited.Erased, r.Users[identity])
}

// awaitWithout keeps a mending from bringing back what is about to be purged. Service.purge ends one that runs.
func (s *Service) awaitWithout(p *purge) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.ended[p.Recording.ID]
	if r == nil || r.Awaited == nil || slices.Contains(r.Awaited.Erased, p.User) {
		return
	}
	next, a := *r, *r.Awaited
	a.Erased = append(slices.Clip(a.Erased), p.User)
	if next.Awaited = &a; p.User == "" {
		next.Awaited = nil
	}
	s.replaceEndedLocked(&next)
}

// replaceEndedLocked makes a changed copy of an own ended recording its next version.
func (s *Service) replaceEndedLocked(next *Recording) {
	next.Version++
	s.ended[next.ID] = next
	if s.storeSoonLocked(next.ID); next.recent() {
		s.records.Put(next)
	}
}

// mendAll mends this node's recordings one at a time, until ctx ends.
func (s *Service) mendAll(ctx context.Context) {
	failedAt := map[string]time.Time{}
	for wait.For(ctx, mendInterval) {
		maps.DeleteFunc(failedAt, func(_ string, at time.Time) bool { return time.Since(at) >= giveUpAfter })
		var due []string
		s.mu.Lock()
		for id, r := range s.ended {
			if r.Awaited != nil && failedAt[id].IsZero() {
				due = append(due, id)
			}
		}
		s.mu.Unlock()
		for _, id := range due {
			if err := s.mend(ctx, id); err != nil && !errors.Is(err, context.Canceled) {
				failedAt[id] = time.Now()
				s.log.Warn("recording not made whole yet", "recording", id, "err", causeOf(err))
			}
		}
	}
}

// mend counts as a transfer of the recording's files, which whatever deletes or yields them ends first.
func (s *Service) mend(ctx context.Context, id string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := &transfer{cancel, make(chan struct{})}
	defer close(t.done)
	s.mu.Lock()
	r := s.ended[id]
	isLive := func(node mesh.NodeID) bool { return !s.away(node) }
	if r == nil || r.Awaited == nil || !slices.ContainsFunc(r.Awaited.Nodes, isLive) || s.transfersLocked(id) {
		s.mu.Unlock()
		return nil
	}
	s.mirror.transfers[lane{id: id}] = t
	s.mu.Unlock()
	next, err := s.mended(ctx, r)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mirror.transfers, lane{id: id})
	latest := s.ended[id]
	if next == nil || ctx.Err() != nil || latest == nil || latest.Awaited != r.Awaited {
		return cmp.Or(ctx.Err(), err)
	}
	next.Version, next.Mirrors, next.Revision = latest.Version, latest.Mirrors, latest.Revision+1
	if next.Mended > r.Mended {
		next.UpdatedAt, next.Announcing, next.Request.Webhooks = now(), true, r.Awaited.Webhooks
		delete(s.announced, id) // Service.review announces it.
		s.log.Info("recording composed again with a late leg", "recording", id, "state", next.State)
	}
	delete(s.crowds, id)
	delete(s.mirror.checks, id)
	s.replaceEndedLocked(next)
	wait.Wake(s.mirror.wake)
	return nil
}

// mended returns a recording with what its awaited nodes give now, or nil if none of them has answered.
func (s *Service) mended(ctx context.Context, r *Recording) (*Recording, error) {
	if s.gone(r) || !s.hasFiles(ctx, r) { // After the loss of this disk, the mirror goes on.
		return nil, nil
	}
	next, a := *r, *r.Awaited
	a.Nodes = slices.DeleteFunc(slices.Clone(a.Nodes), func(node mesh.NodeID) bool {
		return s.fetchLate(ctx, r, node) == nil
	})
	if len(a.Nodes) == len(r.Awaited.Nodes) {
		return nil, nil
	}
	lacks, err := s.examine(ctx, r)
	if err == nil && lacks.lost != a.Lost {
		err = s.composeAgain(ctx, &next, lacks)
	}
	if err != nil {
		return nil, err
	}
	if a.Lost, next.Awaited = lacks.lost, &a; a.Lost == "" || len(a.Nodes) == 0 {
		next.Awaited = nil
	}
	s.shedder(r)(&next)
	return &next, nil
}

// fetchLate copies the legs of a node, and repeats the erasures that it has missed, there and here.
func (s *Service) fetchLate(ctx context.Context, r *Recording, node mesh.NodeID) error {
	_, err := s.fetchFrom(ctx, r, node)
	for _, user := range r.Awaited.Erased {
		if err = cmp.Or(err, s.deleteSources(ctx, r, user)); err != nil {
			continue
		}
		if node == s.self { // It has adopted the recording as a mirror, and its leg is in place.
			err = s.deleteSources(ctx, r.Placed(false), user)
		} else {
			_, err = act(ctx, s.methods.purge, node, &purge{r.withoutSecrets(), user})
		}
	}
	return err
}

// composeAgain replaces the files of a recording's outputs, and concludes it anew. After an error it may be repeated.
func (s *Service) composeAgain(ctx context.Context, r *Recording, lacks shortfall) error {
	before := *r
	if err := s.reclaim(ctx, r); err != nil {
		return err
	}
	task := s.taskOf(r)
	withStreams := withoutStreams(&task, r.Results)
	for i := range min(len(task.Outputs), len(r.Awaited.Stores)) {
		task.Outputs[i].Store = r.Awaited.Stores[i]
	}
	task.Guard(s.policy(r.project()))
	release, err := s.awaitComposer(ctx, r.project())
	if err != nil {
		return err
	}
	defer release()
	_ = os.RemoveAll(task.WorkDir) // What is encoded there lacks the leg.
	results, err := s.runTask(ctx, task, func(compose.Progress) {})
	_ = os.RemoveAll(task.WorkDir)
	if err != nil && s.cfg.Compose == ComposeOnWorker {
		_ = compose.Withdraw(context.WithoutCancel(ctx), s.storage, r.ID) // The job has secrets.
	}
	if problem := cmp.Or(ctx.Err(), s.outageOf(ctx, r, &task, results, err)); problem != nil {
		return problem
	}
	if results = withStreams(results); err != nil {
		results = nil // The former files are still there.
	}
	r.Error, r.Warning = r.Awaited.Error, r.Awaited.Warning
	r.conclude(results, err, lacks)
	r.Mended++
	return s.removeReplaced(ctx, &before, r)
}

// reclaim renames the outputs whose paths another recording has taken, as after a script has moved their files.
func (s *Service) reclaim(ctx context.Context, r *Recording) error {
	for i := range r.Request.Job.Outputs {
		for again := false; !r.Apart; again = true {
			ok, err := s.claimOutput(ctx, r, &r.Request.Job.Outputs[i])
			if err != nil {
				return err
			}
			if ok {
				break
			}
			if again {
				return errors.New("the storage has another file at the path of an output")
			}
			r.rename(i)
		}
	}
	return nil
}

// outageOf returns the fault of a storage that has made a task or one of its outputs fail, if that may pass.
func (s *Service) outageOf(
	ctx context.Context, r *Recording, task *compose.Job, results []compose.Result, err error,
) error {
	problems := []error{err}
	for i, result := range results {
		if result.Error == "" {
			continue
		}
		store, problem := s.storeOf(r), error(nil)
		if config := task.Outputs[i].Store; config != nil {
			store, problem = storage.OpenGuarded(*config, s.policy(r.project()))
		}
		if problem == nil {
			problems = append(problems, store.Check(ctx))
		}
	}
	if err = errors.Join(problems...); errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrFull) {
		return err
	}
	return nil
}

// removeReplaced deletes the further files of a recording's former outputs that its results no longer name.
func (s *Service) removeReplaced(ctx context.Context, before, r *Recording) error {
	for i, result := range r.Results {
		names, err := s.furtherFiles(ctx, before, i)
		if err == nil {
			err = s.storeOf(r).Remove(ctx, slices.DeleteFunc(names, func(name string) bool {
				return name == result.Path || slices.Contains(result.More, name)
			})...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
