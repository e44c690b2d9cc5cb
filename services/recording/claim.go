package recording

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file decides which recording a path in its project's part of the operator's storage belongs to. A recording claims it before it writes there:
//
//	.claims/HA/SH-00000001     has the recording's ID; HASH is that of a fileSet, and is split so that a folder is quick to list
//
// Only one recording can create a claim, and the one with the highest number holds. The next number may be taken when the holder has ended
// and its files are gone, as after a script has moved them. A recording that cannot have a path puts its ID into the name.
const claimsFolder = ".claims/"

// claim is the claim that holds a fileSet.
type claim struct {
	prefix string   // of the names of the set's claims
	files  []string // all of these; empty if nobody has claimed the set
	number int
	holder string // "" while it is being written
	sealed bool   // The storage's keys do not open it.
}

func (s *Service) claimOf(ctx context.Context, r *Recording, set fileSet) (c claim, err error) {
	sum := sha256.Sum256([]byte(set.prefix + "\x00" + set.extension))
	c.prefix = fmt.Sprintf("%s%x/%x-", claimsFolder, sum[:1], sum[1:16])
	if c.files, err = s.storeOf(r).BeginningWith(ctx, c.prefix); err != nil || len(c.files) == 0 {
		return c, err
	}
	name := c.files[len(c.files)-1]
	c.number, _ = strconv.Atoi(strings.TrimPrefix(name, c.prefix))
	f, err := s.storeOf(r).Open(ctx, name)
	if err == nil {
		var id []byte
		id, err = io.ReadAll(io.LimitReader(f, 64))
		c.holder, _ = string(id), f.Close()
	}
	c.sealed = errors.Is(err, storage.ErrKey)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, storage.ErrDamaged) || c.sealed {
		return c, nil
	}
	return c, err
}

// claimedByAnother reports whether a set has a claim that is not a recording's.
func (s *Service) claimedByAnother(ctx context.Context, r *Recording, set fileSet) (bool, error) {
	c, err := s.claimOf(ctx, r, set)
	return len(c.files) > 0 && c.holder != r.ID, err
}

// claimSet reports whether a recording may write a set of files. It may be repeated.
func (s *Service) claimSet(ctx context.Context, r *Recording, set fileSet) (bool, error) {
	if series, ok := seriesOf(set.prefix); ok {
		if taken, err := s.claimedByAnother(ctx, r, series); taken || err != nil {
			return false, err
		}
	}
	c, err := s.claimOf(ctx, r, set)
	if err != nil || c.holder == r.ID {
		return err == nil, err
	}
	if len(c.files) > 0 {
		if holder, err := s.In(r.project()).Find(ctx, c.holder); c.holder == "" || err == nil && !holder.Ended() {
			return false, nil
		}
	}
	if names, err := set.stored(ctx, s.storeOf(r)); err != nil || len(names) > 0 {
		return false, err
	}
	switch err = s.storeOf(r).Create(ctx, fmt.Sprintf("%s%08d", c.prefix, c.number+1), []byte(r.ID)); {
	case errors.Is(err, fs.ErrExist): // also if a bucket's first answer was lost
		c, err = s.claimOf(ctx, r, set)
		return c.holder == r.ID, err
	case err == nil:
		_ = s.storeOf(r).Remove(ctx, c.files...) // a lower number that stays does no harm
	}
	return err == nil, err
}

// claimOutput reports whether a recording may write all files of an output. If not, it keeps none of their claims.
func (s *Service) claimOutput(ctx context.Context, r *Recording, o *compose.Output) (bool, error) {
	sets := r.claimable(o)
	for i, set := range sets {
		if ok, err := s.claimSet(ctx, r, set); err != nil {
			return false, err
		} else if !ok {
			return false, s.release(ctx, r, sets[:i])
		}
	}
	return true, nil
}

// claimable returns the files of an output that another recording could ask for. A rule has none: its paths are patterns.
func (r *Recording) claimable(o *compose.Output) (sets []fileSet) {
	for _, set := range fileSets(o) {
		if o.Store == nil && !r.inFolder(set.prefix) && !r.Request.Kind.rule() {
			sets = append(sets, set)
		}
	}
	return sets
}

func (s *Service) release(ctx context.Context, r *Recording, sets []fileSet) error {
	for _, set := range sets {
		c, err := s.claimOf(ctx, r, set)
		if err == nil && c.holder == r.ID {
			err = s.storeOf(r).Remove(ctx, c.files...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// claimPaths gives the recording's outputs paths at which they overwrite nothing in the operator's storage. It may be repeated.
func (j *job) claimPaths(ctx context.Context) error {
	r, _ := j.state()
	if !r.Claims && r.Leg > 1 && r.Request.live() && j.s.cfg.shared() {
		return nil // an older release has begun to write there, and viewers play it
	}
	for i := range r.Request.Job.Outputs {
		for again := false; ; again = true {
			o := &r.Request.Job.Outputs[i]
			ok, err := j.s.claimOutput(ctx, r, o)
			if err != nil {
				return err
			}
			if ok {
				break
			}
			if again {
				return fmt.Errorf("the storage has another file at %s: choose another path", o.Path)
			}
			if r = j.rename(i); r == nil {
				return context.Canceled // another node goes on
			}
		}
	}
	return nil
}

// awaitPaths is claimPaths, for as long as the storage is away.
func (j *job) awaitPaths(ctx context.Context) error {
	for {
		err := j.claimPaths(ctx)
		if _, own := j.state(); !own || !errors.Is(err, storage.ErrUnavailable) {
			return err
		}
		if !wait.For(ctx, storageRetry) {
			return ctx.Err()
		}
	}
}

func (j *job) rename(output int) *Recording {
	r := j.update(func(r *Recording) { r.rename(output) })
	if r != nil {
		j.save()
	}
	return r
}

// checkBucket looks for files that an output would replace in the bucket of its request. A request may mean to, and is told. A recording that the
// room has started by itself takes another name, because the same paths serve all its participants.
func (j *job) checkBucket(ctx context.Context, r *Recording, output int, store *storage.Store) {
	for _, set := range fileSets(&r.Request.Job.Outputs[output]) {
		names, _ := set.stored(ctx, store) // credentials may lack the permission to list
		switch {
		case len(names) == 0:
			continue
		case r.Automatic:
			j.rename(output)
		default:
			j.update(func(r *Recording) { r.Warning = "the output replaces " + store.Location(names[0]) })
		}
		return
	}
}
