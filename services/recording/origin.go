package recording

import (
	"context"
	"crypto/subtle"
	"errors"
	"io"
	"io/fs"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/internal/hls"
)

// This file makes any node the origin of HLS for a CDN. It reads each file once, from the storage or from the recording's node, and keeps it briefly.

const (
	recordingKeep = time.Second // so a deletion ends the access within this time
	playlistKeep  = 100 * time.Millisecond
	segmentKeep   = 30 * time.Second
	// spareFor is how long the last playlist is served while its recording moves to another node.
	spareFor = time.Minute
	// firstPlaylistWait is how long a request waits for the first segment of a recording.
	firstPlaylistWait = 8 * time.Second

	cachedFileBytes      = 128 << 20
	cachedRecordingBytes = 16 << 20
	hlsPieceBytes        = 4 << 20
	// lookupsPerSecond limits the questions to other nodes about recordings that this one does not know, and searchesPerSecond those of them that go to all.
	lookupsPerSecond  = 200
	searchesPerSecond = 5
)

type origin struct {
	recordings        *hls.Cache[hlsKey, *Recording]
	files             *hls.Cache[hlsKey, []byte]
	warmer            *hls.Warmer
	lookups, searches *ratelimit.Limiter
}

// hlsKey names a recording, or with a path one of its files.
type hlsKey struct {
	project  mesh.Project
	id, path string
}

func newOrigin() origin {
	return origin{
		recordings: hls.NewCache[hlsKey, *Recording](cachedRecordingBytes), files: hls.NewCache[hlsKey, []byte](cachedFileBytes),
		warmer:  new(hls.Warmer),
		lookups: ratelimit.New(ratelimit.Per(lookupsPerSecond, time.Second)), searches: ratelimit.New(ratelimit.Per(searchesPerSecond, time.Second)),
	}
}

// HLSFile is a playlist or a segment. Its Data must not be changed.
type HLSFile struct {
	Data         []byte
	CacheControl string
	Sliding      bool               // it is a playlist that changes with each segment
	Warming      bool               // it is such a playlist, and a cache without a lock should pass it to one player and ask again
	Whole        bool               // it is the multivariant playlist of the whole broadcast
	Sent         func(bytes uint64) // is to be called when so much of Data has been sent
}

var errNoHLS = fail(ErrNotFound, "there is no such playlist or segment: its recording may have been deleted")

// ReadHLS returns a file of a recording's HLS for a CDN to whoever knows the secret in its path. from is the other end of the connection.
// Errors: ErrNotFound, ErrUnavailable, ErrLimit, a *project.Refusal.
func (in Scope) ReadHLS(ctx context.Context, from netip.Addr, id, secret, name string) (HLSFile, error) {
	s, f := in.s, HLSFile{Sliding: hls.Sliding(name), Whole: name == hls.Whole}
	if !hls.Served(name) || !strings.HasPrefix(id, idPrefix) || len(id) > 40 {
		return f, errNoHLS
	}
	file := hlsFolder + "/" + id + "/" + secret + "/" + name
	f.Sent = func(bytes uint64) {
		s.origin.warmer.Sent(from, file)
		s.outflow.count(in.project, Sent{HLS: bytes})
	}
	for began := time.Now(); ; {
		r, err := s.origin.recordings.Get(ctx, hlsKey{in.project, id, ""}, func(ctx context.Context, _ *Recording) hls.Loaded[*Recording] {
			return in.lookUp(ctx, id)
		})
		switch {
		case err != nil:
			return f, asFailure(err)
		case !r.publishes(file):
			return f, errNoHLS
		}
		if err := s.deps.Projects.Current().Admit(in.project); err != nil {
			return f, err
		}
		if err := s.admitHLS(in.project); err != nil {
			return f, err
		}
		f.CacheControl = hls.CacheControl(name, r.Transient())
		f.Data, err = s.hlsFile(ctx, r, file)
		if errors.Is(err, ErrUnavailable) && hls.Playlist(name) && time.Since(began) < firstPlaylistWait && wait.For(ctx, playlistKeep) {
			continue
		}
		if s.outflow.charge(in.project, len(f.Data)); err != nil || !f.Sliding {
			return f, err
		}
		if r.Ended() {
			f.Data = hls.WithEnd(f.Data) // A composer that has failed has not written it.
		}
		data, store := s.origin.warmer.Playlist(ctx, from, file, f.Data)
		f.Data, f.Warming = data, !store
		return f, nil
	}
}

// asFailure gives the errors of a cache their kind.
func asFailure(err error) error {
	if _, ok := errors.AsType[*failure](err); ok || err == nil {
		return err
	}
	return unreachable(err)
}

// publishes reports whether a file is in the directory of the recording's HLS for a CDN.
func (r *Recording) publishes(file string) bool {
	directory, name := path.Split(file)
	for i := range r.Request.Job.Outputs {
		if o := &r.Request.Job.Outputs[i]; servedByNodes(o) && subtle.ConstantTimeCompare([]byte(o.Directory+"/"), []byte(directory)) == 1 {
			return hls.Served(name) && !r.withholds(name)
		}
	}
	return false
}

// lookUp is findNear for requests that anybody can send, and so limits what they cost other nodes.
func (in Scope) lookUp(ctx context.Context, id string) hls.Loaded[*Recording] {
	s, q := in.s, &Query{Project: in.project, ID: id}
	known := s.known(q)
	list, deleted := known.List, len(known.Deleted) > 0
	if len(list) == 0 && !deleted {
		ctx, cancel := context.WithTimeout(ctx, briefTimeout)
		defer cancel()
		var nodes []mesh.NodeID
		if s.origin.lookups.Allow(1, time.Now()) {
			nodes, _ = s.index.Find(ctx, id)
		}
		if len(nodes) == 0 && s.origin.searches.Allow(1, time.Now()) { // Its node may be lost.
			nodes = s.cluster.Live()
		}
		if len(nodes) == 0 {
			return hls.Loaded[*Recording]{Err: fail(ErrUnavailable, "node %s is asked for too many unknown recordings", s.self), Passing: true, Keep: playlistKeep}
		}
		var tombstones map[string]bool
		list, tombstones = s.collect(ctx, nodes, q)
		deleted = tombstones[id]
	}
	if len(list) == 0 {
		return hls.Loaded[*Recording]{Err: errNoHLS, Passing: !deleted, Keep: recordingKeep}
	}
	r := list[0]
	r.Users = nil
	return hls.Loaded[*Recording]{Value: &r, Bytes: 4 << 10, Keep: recordingKeep, Spare: spareFor}
}

// hlsFile returns a file that a recording publishes. A playlist that it has yet to write is ErrUnavailable, for which players ask again.
func (s *Service) hlsFile(ctx context.Context, r *Recording, file string) ([]byte, error) {
	directory, name := path.Split(file)
	data, err := s.origin.files.Get(ctx, hlsKey{r.project(), r.ID, file}, func(ctx context.Context, former []byte) (l hls.Loaded[[]byte]) {
		l.Value, l.Err = s.loadHLS(ctx, r, file)
		if errors.Is(l.Err, ErrNotFound) && s.awaitsHLS(ctx, r, directory, name) {
			l.Err = fail(ErrUnavailable, "the broadcast has no segment yet: try again in a few seconds")
		}
		if l.Err == nil && hls.Sliding(name) && hls.NextSequence(l.Value) < hls.NextSequence(former) {
			l.Value = former // The recording has returned to a disk that has the playlist of an earlier leg.
		}
		switch l.Bytes, l.Keep, l.Passing = len(l.Value), playlistKeep, errors.Is(l.Err, ErrUnavailable); {
		case l.Err != nil:
		case hls.Playlist(name):
			l.Spare = spareFor
		default:
			l.Keep = segmentKeep
		}
		if l.Err == nil && hls.Sliding(name) {
			// Players ask for these next, and a cache passes their requests on until it has the first answer.
			var wg sync.WaitGroup
			for _, segment := range hls.Newest(l.Value, 2) {
				wg.Go(func() { _, _ = s.hlsFile(ctx, r, directory+segment) })
			}
			wg.Wait()
		}
		return l
	})
	return data, asFailure(err)
}

// awaitsHLS reports whether a file that is missing is a live playlist which the recording is still to write.
func (s *Service) awaitsHLS(ctx context.Context, r *Recording, directory, name string) bool {
	if r.Ended() || !hls.Sliding(name) {
		return !r.Ended() && name == hls.Live
	}
	variants, err := s.hlsFile(ctx, r, directory+hls.Live)
	return err != nil || slices.Contains(strings.Fields(string(variants)), name)
}

func (s *Service) loadHLS(ctx context.Context, r *Recording, file string) ([]byte, error) {
	if r.Node == s.self || s.cfg.shared() {
		return s.readStored(ctx, r, file)
	}
	return askKeepers(ctx, s, r, func(node mesh.NodeID) (data []byte, _ error) {
		for {
			a, err := s.methods.hls.Call(ctx, node, &readRequest{r.project(), r.ID, position{file, int64(len(data))}})
			switch {
			case err != nil:
				return nil, unreachable(err)
			case a.Problem != nil:
				return nil, a.Problem
			}
			if data = append(data, a.Data...); int64(len(data)) >= a.Size || len(a.Data) == 0 {
				return data, nil
			}
		}
	})
}

func (s *Service) readStored(ctx context.Context, r *Recording, file string) (data []byte, _ error) {
	f, err := s.storeOf(r).Open(ctx, file)
	if err == nil {
		data = make([]byte, f.Size())
		_, err = io.ReadFull(f, data)
		_ = f.Close()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, errNoHLS
	case err != nil: // Its text would have the secret.
		return nil, fail(ErrUnavailable, "node %s: %s", s.self, causeOf(err))
	}
	return data, nil
}

// readHLS answers another node's loadHLS.
func (s *Service) readHLS(ctx context.Context, q *readRequest) *piece {
	r := s.servable(q.Project, q.ID)
	if r == nil || !r.publishes(q.Read.Name) {
		return &piece{Problem: errNoHLS}
	}
	data, err := s.readStored(ctx, r, q.Read.Name)
	if problem, failed := errors.AsType[*failure](err); failed {
		return &piece{Problem: problem}
	}
	rest := data[min(max(q.Read.Offset, 0), int64(len(data))):]
	return &piece{Data: rest[:min(len(rest), hlsPieceBytes)], Size: int64(len(data))}
}
