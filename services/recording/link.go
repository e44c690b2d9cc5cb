package recording

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/internal/hls"
)

// This file has the HLS that links to watch a room share. It is transient: the composer keeps only the latest
// segments, the leg only the latest sources (window.go), and all is deleted after the end. Release 0.4 has
// kept everything. Such a copy is not served to viewers either, and becomes an MP4 for the host.

const (
	// linkLingers is how long viewers are served after the stop, so that their players reach the end of the playlist.
	linkLingers = 15 * time.Second
	// failureListedFor is how long a failed one stays listed, so that its link can name the cause.
	failureListedFor = 2 * time.Minute
	discardInterval  = 5 * time.Second
)

// linkRequest has no size of the picture, so its fingerprint is that of no request of the egress API.
func linkRequest(room mesh.RoomName) Request {
	job := compose.Job{Layout: "speaker", Outputs: []compose.Output{{Format: compose.FragmentedHLS, LiveOnly: true}}}
	return Request{Kind: OfRoom, Room: room, Job: job}
}

// LiveHLS finds or starts the HLS of a room's links, and returns it with the URL of its live playlist. Without
// HLSConfig.URL that is a path, which every node serves. Errors: those of Start, except ErrExists.
func (in Scope) LiveHLS(ctx context.Context, room mesh.RoomName) (_ Recording, playlist string, _ error) {
	r, err := in.Start(ctx, linkRequest(room))
	if err != nil && (!errors.Is(err, ErrExists) || r.ID == "") {
		return r, "", err
	}
	if playlist, _ = r.Request.Job.Outputs[0].PublicPlaylists(); in.s.cfg.HLS.URL == "" {
		playlist = r.hlsPath(&r.Request.Job.Outputs[0]) + "/" + hls.Live
	}
	return r, playlist, nil
}

// RecordLink finds or starts the recording that keeps what a link broadcasts, and returns its ID. Errors:
// those of LiveHLS.
func (in Scope) RecordLink(ctx context.Context, room mesh.RoomName, link string) (id string, _ error) {
	file := compose.Output{Format: compose.MP4, Path: "broadcasts/" + link + "-{time}.mp4"}
	job := compose.Job{Layout: "speaker", Outputs: []compose.Output{file}}
	r, err := in.Start(ctx, Request{Kind: OfRoom, Room: room, Job: job})
	if errors.Is(err, ErrExists) && r.ID != "" {
		err = nil
	}
	return r.ID, err
}

// Transient reports whether the recording is the HLS of links, of which nothing is kept.
func (r *Recording) Transient() bool { return first(r.Request.Job.Outputs).LiveOnly }

// OfLinks reports whether the recording is the HLS of links, also if release 0.4 has begun it.
func (r *Recording) OfLinks() bool {
	return r.Request.Job.Fragmented() && r.Fingerprint == new(linkRequest(r.Request.Room)).fingerprint()
}

// withholds reports whether a file of HLS is kept from those who have its URL.
func (r *Recording) withholds(name string) bool {
	over := !r.Records() && time.Since(r.StoppedAt) > linkLingers
	return (over || hls.OfWhole(name)) && r.OfLinks()
}

// endTransient lets the live composer end the playlists, for as long as somebody can get them.
func (j *job) endTransient(ctx context.Context) ([]compose.Result, error) {
	c := j.composer
	if c == nil {
		return nil, nil
	}
	select {
	case <-c.done:
		return c.results, c.err
	case <-time.After(linkLingers):
	case <-ctx.Done():
	}
	c.cancel()
	<-c.done
	if j.s.cfg.Compose == ComposeOnWorker {
		_ = compose.Withdraw(ctx, j.s.storage, j.id) // If the storage is away, the worker ends with the timeline.
	}
	return nil, nil
}

// discardTransient deletes this node's transient recordings after their end, until ctx ends.
func (s *Service) discardTransient(ctx context.Context) {
	for pause := discardInterval; wait.For(ctx, pause); {
		var due []string
		s.mu.Lock()
		for id, r := range s.ended {
			if r.Transient() && time.Since(r.EndedAt) > r.listedFor() {
				due = append(due, id)
			}
		}
		s.mu.Unlock()
		pause = discardInterval
		for _, id := range due {
			if s.remove(ctx, id) != nil { // It is logged.
				pause = time.Minute
			}
		}
	}
}

func (r *Recording) listedFor() time.Duration {
	if r.State == Failed {
		return failureListedFor
	}
	return linkLingers
}

// convertCopy replaces the segments that release 0.4 has kept of a link by an MP4. The sources stay.
func (s *Service) convertCopy(ctx context.Context, r *Recording) error {
	store, prefix := s.storeOf(r), path.Join(r.ID, "broadcast-")
	err := hls.Join(ctx, store, r.Request.Job.Outputs[0].Directory, func(part int) string {
		return fmt.Sprintf("%s%03d.mp4", prefix, part)
	})
	if err != nil {
		return err
	}
	entries, err := store.List(ctx, r.ID+"/")
	next := *r
	next.Request.Job.Outputs, next.Results, next.Version = nil, nil, r.Version+1
	for _, e := range entries {
		if strings.HasPrefix(e.Name, prefix) {
			output := compose.Output{Format: compose.MP4, Path: e.Name}
			result := compose.Result{Path: e.Name, Location: store.Location(e.Name), Size: e.Size}
			next.Request.Job.Outputs = append(next.Request.Job.Outputs, output)
			next.Results = append(next.Results, result)
		}
	}
	if err != nil || next.Results == nil { // It has had no segment.
		return err
	}
	next.Results[0].Duration = first(r.Results).Duration
	s.mu.Lock()
	deleted := s.ended[r.ID] == nil && s.records.Get(r.ID) != nil && s.findLocked(r.ID) == nil
	if s.ended[r.ID] == r {
		if s.ended[r.ID] = &next; next.recent() {
			s.records.Put(&next)
		}
	}
	s.mu.Unlock()
	if deleted { // while the file was being written
		return store.Delete(ctx, r.ID)
	}
	return s.store(r.ID)
}
