package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose/broadcast"
	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
	"github.com/meridian-sfu/meridian/services/recording/internal/hls"
)

// This file makes HLS in fragmented MP4. It has an eager pass of its own, which paints once for all renditions and keeps nothing on disk.

// feeding is a track of the segments, and the encoder's packets for it.
type feeding struct {
	*hls.Track
	source broadcast.Source
}

// fill adds the packets that begin from one time to another, or as many as there are.
func (f feeding) fill(ctx context.Context, from, to time.Duration) error {
	for f.Clear(); !f.Reaches(to); {
		p, err := f.source(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && p.At >= from { // Earlier audio only primes its encoder.
			err = f.Add(p.At, p.Data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *output) fragmented(ctx context.Context) error {
	job := &o.run.job
	stream := hls.Stream{Segment: o.segmentLength(), Framerate: job.Framerate, Start: o.run.plan.Load().Start}
	var size image.Point
	if !job.AudioOnly {
		size = image.Pt(job.Width, job.Height)
	}
	if stream.Renditions = hls.Ladder(size, job.VideoKbps, job.Renditions); !job.VideoOnly {
		stream.AudioKbps = job.AudioKbps
	}
	var publisher *hls.Publisher
	err := patiently(ctx, func() (err error) {
		place := hls.Place{Store: o.store, OwnDisk: job.OwnDisk && o.Store == nil, Directory: o.Directory, Live: o.LivePlaylist, Whole: o.Path}
		place.LiveOnly = o.LiveOnly
		publisher, err = hls.Claim(ctx, place, stream, hls.Owner{Leg: max(1, job.Leg), Node: job.Node})
		return err
	})
	if err == nil && !publisher.Ended() {
		err = o.publish(ctx, publisher, stream)
	}
	if err == nil {
		err = patiently(ctx, func() error { return publisher.End(ctx) })
		o.noteTotals(publisher)
	}
	if errors.Is(err, hls.ErrSuperseded) {
		// A failure would stop the recording, also at its new node. This one is about to learn of that, and ends the job.
		for o.pass.moveTo(maxLength); !o.run.plan.Load().Ended && wait.For(ctx, followPoll); {
			continue
		}
	}
	if err != nil && o.PublicURL != "" { // Errors are logged, and the name of the directory opens the broadcast.
		return &remoteError{strings.ReplaceAll(err.Error(), path.Base(o.PublicURL), "{redacted}"), err}
	}
	return err
}

// firstSegment returns the index at which a composer begins. One that follows another leaves out what viewers have missed.
func (o *output) firstSegment(published int) int {
	plan := o.run.plan.Load()
	switch {
	case plan.Ended && published > 0:
		return published
	case o.run.job.Leg <= 1 && published == 0 && (plan.Ended || plan.Horizon <= maxStreamLag):
		return 0
	}
	return max(published, int((plan.Horizon-time.Second)/o.segmentLength()))
}

// maxEncoderFailures is the number of failures without a segment between them that ends a broadcast.
const maxEncoderFailures = 3

// publish composes and stores the segments up to the end of the recording. After an encoder has failed, new ones go on with the next segment.
func (o *output) publish(ctx context.Context, publisher *hls.Publisher, stream hls.Stream) error {
	index := o.firstSegment(publisher.Next())
	for failures := 1; ; failures++ {
		err := o.publishFrom(ctx, publisher, stream, index)
		if publisher.Next() > index {
			index, failures = publisher.Next(), 1
		}
		if _, failed := errors.AsType[*encoderError](err); !failed || failures == maxEncoderFailures || ctx.Err() != nil {
			return err
		}
		o.run.warn(hls.Live, fmt.Errorf("an encoder was started again: %w", err))
		o.pass.renditions, o.pass.lanes = nil, map[ffmpeg.Codec]*lane{}
	}
}

func (o *output) publishFrom(ctx context.Context, publisher *hls.Publisher, stream hls.Stream, index int) error {
	from := time.Duration(index) * stream.Segment
	if plan := o.run.plan.Load(); plan.Ended && index > 0 && from >= plan.Horizon {
		return nil
	}
	o.pass.from = from
	o.pass.moveTo(from)
	feedings, renditions := o.pass.addRenditions(stream.Renditions)
	ctx, cancel := context.WithCancel(ctx)
	var composing sync.WaitGroup
	defer composing.Wait()
	defer cancel()
	composing.Go(func() { o.pass.compose(ctx) })
	for ; ; index, from = index+1, from+stream.Segment {
		o.pass.taken.Store(int64(from))
		for _, f := range feedings {
			if err := f.fill(ctx, from, from+stream.Segment); err != nil {
				return err
			}
		}
		if feedings[0].Duration() == 0 {
			return nil
		}
		offAir := slices.ContainsFunc(o.run.plan.Load().Between(from, from+stream.Segment-1), isOffAir)
		if err := patiently(ctx, func() error { return publisher.Add(ctx, index, renditions, offAir) }); err != nil {
			return err
		}
		o.noteTotals(publisher)
	}
}

// isOffAir reports whether nobody's video or audio is in a scene.
func isOffAir(s scene.Scene) bool {
	return len(s.Sounds) == 0 && !slices.ContainsFunc(s.Tiles, func(t scene.Tile) bool { return t.File.Name != "" })
}

// addRenditions gives the pass an encoder of video for each rendition, and one of audio for all. It returns all tracks, and those of each rendition.
func (p *pass) addRenditions(ladder []hls.Rendition) (all []feeding, renditions [][]*hls.Track) {
	renditions = make([][]*hls.Track, len(ladder))
	for i, r := range ladder {
		if !p.job.AudioOnly {
			l := p.newLane(ffmpeg.H264, p.from)
			l.rendition, p.renditions = &r, append(p.renditions, l)
			all = append(all, feeding{hls.NewVideoTrack(p.job.Framerate), l.subscribe(p.run)})
			renditions[i] = []*hls.Track{all[i].Track}
		}
	}
	if !p.job.VideoOnly {
		audio := hls.NewAudioTrack(p.job.SampleRate)
		all = append(all, feeding{audio, p.lane(ffmpeg.AAC).subscribe(p.run)})
		for i := range renditions {
			renditions[i] = append(renditions[i], audio)
		}
	}
	return all, renditions
}

func (o *output) noteTotals(publisher *hls.Publisher) {
	t := publisher.Totals()
	o.update(func(r *Result) { r.Segments, r.Duration, r.Size = t.Segments, t.Duration, t.Bytes })
}

// poll returns how often growing files are looked at. In a directory that costs little, and each pause adds to the latency of an eager pass.
func (r *run) poll() time.Duration {
	if r.job.Store.S3.Bucket == "" && r.job.Fragmented() {
		return waitPoll
	}
	return followPoll
}

// PublicPlaylists returns the URLs of the multivariant playlists of an output with a PublicURL, or else "". The whole one exists once the
// recording has ended, and never with LiveOnly.
func (o Output) PublicPlaylists() (live, whole string) {
	if o.PublicURL == "" {
		return "", ""
	}
	if o.LiveOnly {
		return o.PublicURL + "/" + hls.Live, ""
	}
	return o.PublicURL + "/" + hls.Live, o.PublicURL + "/" + hls.Whole
}

func (o Output) segmentLength() time.Duration {
	if o.Format == FragmentedHLS {
		return time.Duration(cmp.Or(o.SegmentSeconds, 1)) * time.Second
	}
	return time.Duration(cmp.Or(o.SegmentSeconds, DefaultSegmentSeconds)) * time.Second
}
