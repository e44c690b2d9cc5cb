package recording

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file reads the outputs of recordings on any node: from the storage if the nodes share it, and otherwise from the
// recording's node or its mirror.

const (
	// A node asks another for at most maxReads pieces of readBytes at once, so that downloads leave the path between them to the media.
	readBytes = 256 << 10
	maxReads  = 2
)

// Playable returns the path in the operator's storage of an output that browsers play, or "".
func (r *Recording) Playable() string {
	for i, o := range r.Request.Job.Outputs {
		if r.Ended() && i < len(r.Results) && r.Results[i].Error == "" && r.Results[i].Size > 0 && o.Store == nil && (o.Format == compose.MP4 || o.Format == compose.WebM) {
			return r.Results[i].Path
		}
	}
	return ""
}

// Stored returns the paths that an output has so far in the operator's storage, the main one first. A playlist stands for its segments, and a
// prefix for a series of images.
func (r *Recording) Stored(output int) []string {
	if output >= min(len(r.Results), len(r.Request.Job.Outputs)) {
		return nil
	}
	o, result := &r.Request.Job.Outputs[output], &r.Results[output]
	if !r.serves(o) || result.Path == "" || result.Size == 0 {
		return nil
	}
	if o.Format == compose.JPEG {
		return []string{fileSets(o)[0].prefix}
	}
	names := append([]string{result.Path}, result.More...)
	if o.LivePlaylist != "" {
		names = append(names, o.LivePlaylist)
	}
	return names
}

// serves reports whether links may lead to an output. HLS for a CDN has its own URLs. Whose the segments of an older release are takes too long to find out for each request.
func (r *Recording) serves(o *compose.Output) bool {
	return o.Store == nil && o.Format != compose.FragmentedHLS && (r.Claims || o.Format != compose.HLS || len(r.claimable(o)) == 0)
}

func (s *Service) openOf(ctx context.Context, r *Recording, name string) (storage.File, error) {
	if r.Node != s.self && !s.cfg.shared() {
		return askKeepers(ctx, s, r, func(node mesh.NodeID) (storage.File, error) {
			return s.openRemote(ctx, s.methods.read, node, r, name)
		})
	}
	f, problem := s.openStored(ctx, r, name)
	if problem != nil {
		return nil, problem
	}
	return f, nil
}

// openRemote opens a file of a recording at another node, which gives its pieces by a method.
func (s *Service) openRemote(
	ctx context.Context, m *cluster.Method[readRequest, piece], node mesh.NodeID, r *Recording, name string,
) (storage.File, error) {
	f := &remoteFile{fetch: func(offset int64) (*piece, error) {
		return s.fetch(ctx, m, node, &readRequest{r.project(), r.ID, position{name, offset}})
	}}
	a, err := f.fetch(0)
	if err != nil {
		return nil, err
	}
	f.piece, f.SectionReader = a.Data, io.NewSectionReader(f, 0, a.Size)
	return f, nil
}

// openStored opens a file in this node's storage if it is the recording's.
func (s *Service) openStored(ctx context.Context, r *Recording, name string) (f storage.File, _ *failure) {
	err := fs.ErrNotExist
	for i, o := range r.Request.Job.Outputs {
		further, problem := s.furtherFiles(ctx, r, i)
		if f == nil && problem != nil {
			err = problem
		}
		for _, set := range fileSets(&o) {
			if f != nil || !r.serves(&o) || !set.has(name) && !slices.Contains(further, name) {
				continue
			}
			if own, problem := s.owns(ctx, r, i, set); own {
				f, err = s.storeOf(r).Open(ctx, name)
			} else if problem != nil {
				err = problem
			}
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fail(ErrNotFound, "the storage has no such file of recording %s: it may have been moved, replaced or deleted", r.ID)
	case errors.Is(err, storage.ErrKey):
		s.problem.note(err)
		return nil, fail(ErrUnavailable, "recording %s cannot be read: %s", r.ID, causeOf(err))
	case err != nil:
		s.log.Warn("recording cannot be read", "recording", r.ID, "err", err)
		return nil, fail(ErrUnavailable, "the storage does not give the file of recording %s", r.ID)
	}
	return f, nil
}

// furtherFiles returns the files that the composer has named after the codecs of one source. They have no claims, so those whose names another
// recording has claimed since are left out.
func (s *Service) furtherFiles(ctx context.Context, r *Recording, output int) (names []string, _ error) {
	o := &r.Request.Job.Outputs[output]
	if o.Format != compose.Original || o.Store != nil || output >= len(r.Results) {
		return nil, nil
	}
	for _, name := range append([]string{r.Results[output].Path}, r.Results[output].More...) {
		if name == "" || name == o.Path {
			continue
		}
		if taken, err := s.claimedByAnother(ctx, r, fileSet{prefix: name}); err != nil {
			return nil, err
		} else if !taken {
			names = append(names, name)
		}
	}
	return names, nil
}

// owns reports whether the files of a set are those that an output of a recording has written.
func (s *Service) owns(ctx context.Context, r *Recording, output int, set fileSet) (bool, error) {
	if r.Apart || r.inFolder(set.prefix) {
		return true, nil
	}
	if c, err := s.claimOf(ctx, r, set); c.sealed {
		return false, storage.ErrKey
	} else if err != nil || len(c.files) > 0 || r.Claims {
		return err == nil && c.holder == r.ID, err
	}
	// Older releases claimed nothing, and a later recording may have overwritten the files.
	if output >= len(r.Results) || r.Results[output].Size == 0 || s.askedForLater(r, set) {
		return false, nil
	}
	result := &r.Results[output]
	names := append([]string{result.Path}, result.More...)
	if o := &r.Request.Job.Outputs[output]; o.Format == compose.HLS { // its size is that of its segments
		names = nil
		for i := range result.Segments {
			names = append(names, fmt.Sprintf("%s%05d.ts", fileSets(o)[0].prefix, i))
		}
	}
	return haveSize(ctx, s.storeOf(r), names, result.Size)
}

// haveSize reports whether some files all exist, and have a size together.
func haveSize(ctx context.Context, store *storage.Store, names []string, size int64) (bool, error) {
	for _, name := range names {
		f, err := store.Open(ctx, name)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, storage.ErrKey) || errors.Is(err, storage.ErrDamaged) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		size -= f.Size()
		_ = f.Close()
	}
	return size == 0, nil
}

// askedForLater reports whether this node knows a later recording with the same files.
func (s *Service) askedForLater(r *Recording, set fileSet) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range s.allLocked() {
		if other.Claims || other.StartedAt.IsZero() || other.ID == r.ID || other.Ended() && !other.EndedAt.After(r.EndedAt) {
			continue
		}
		for _, o := range other.Request.Job.Outputs {
			if slices.Contains(other.claimable(&o), set) {
				return true
			}
		}
	}
	return false
}

// readRequest asks for readBytes of a file of a recording, or as many as there are.
type readRequest struct {
	Project mesh.Project `json:",omitempty"`
	ID      string
	Read    position
}

type position struct {
	Name   string
	Offset int64
}

// piece answers a readRequest.
type piece struct {
	Data    []byte   `json:",omitempty"`
	Size    int64    `json:",omitempty"` // of the whole file
	Problem *failure `json:",omitempty"`
}

func (s *Service) fetch(
	ctx context.Context, m *cluster.Method[readRequest, piece], node mesh.NodeID, q *readRequest,
) (*piece, error) {
	select {
	case s.reads <- struct{}{}:
		defer func() { <-s.reads }()
	case <-ctx.Done():
		return nil, fail(ErrUnavailable, "%v", ctx.Err())
	}
	return askPiece(ctx, m, node, q)
}

func askPiece(
	ctx context.Context, m *cluster.Method[readRequest, piece], node mesh.NodeID, q *readRequest,
) (*piece, error) {
	a, err := m.Call(ctx, node, q)
	if err != nil {
		return nil, unreachable(err)
	} else if a.Problem != nil {
		return nil, a.Problem
	}
	return a, nil
}

func (s *Service) read(ctx context.Context, q *readRequest) *piece {
	r := s.servable(q.Project, q.ID)
	if r == nil {
		return &piece{Problem: fail(ErrNotFound, "egress %.80q does not exist", q.ID)}
	}
	f, problem := s.openStored(ctx, r, q.Read.Name)
	if problem != nil {
		return &piece{Problem: problem}
	}
	return pieceOf(f, q, readBytes)
}

// pieceOf answers a request with at most so many bytes of a file, and closes that.
func pieceOf(f storage.File, q *readRequest, most int64) *piece {
	defer func() { _ = f.Close() }()
	var data []byte
	_, err := f.Seek(q.Read.Offset, io.SeekStart)
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(f, most))
	}
	if err != nil {
		return &piece{Problem: fail(ErrUnavailable, "the storage does not give the file of recording %s", q.ID)}
	}
	return &piece{Data: data, Size: f.Size()}
}

// remoteFile is a whole file in the storage of another node.
type remoteFile struct {
	*io.SectionReader
	fetch func(offset int64) (*piece, error)
	piece []byte
	at    int64 // the offset of piece
}

var _ storage.File = (*remoteFile)(nil)

func (f *remoteFile) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		from := offset + int64(n)
		if from < f.at || from >= f.at+int64(len(f.piece)) {
			a, err := f.fetch(from)
			if err == nil && (a.Size != f.Size() || len(a.Data) == 0) {
				err = fmt.Errorf("the file was replaced: %w", io.ErrUnexpectedEOF)
			}
			if err != nil {
				return n, err
			}
			f.piece, f.at = a.Data, from
		}
		n += copy(p[n:], f.piece[from-f.at:])
	}
	return n, nil
}

func (*remoteFile) Growing() bool  { return false }
func (*remoteFile) Refresh() error { return nil }
func (*remoteFile) Close() error   { return nil }
