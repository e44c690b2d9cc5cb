package compose

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/broadcast"
)

// liveSegments is the length of a live playlist. RFC 8216 §6.2.2 asks for at least three.
const liveSegments = 6

// minSegment is the least sound that makes a last segment. Less is added to the one before, whose length still rounds to the target.
const minSegment = 400 * time.Millisecond

// segmenter cuts a stream into segments of the same length, and stores each with the playlists as soon as it is complete.
type segmenter struct {
	*output
	length time.Duration
	buf    bytes.Buffer // the segment that is being written
	count  int          // of complete segments
	stored int          // so many were stored before an interruption
	note   string       // the file in the work folder that holds this number
}

func (o *output) hls(ctx context.Context) error {
	s := &segmenter{output: o, length: o.segmentLength()}
	s.note = o.work.name("hls-" + digest(o.store.Location(o.Path), o.SegmentPrefix+string(o.Suffix), s.length))
	if text, err := os.ReadFile(s.note); err == nil {
		s.stored, _ = strconv.Atoi(string(text))
		s.stored = min(s.stored, int(o.work.resumeAt/s.length))
	}
	write, err := broadcast.MPEGTS(&s.buf, o.run.streamOf(o.run.codecsOf(o.Output)))
	if err != nil {
		return err
	}
	err = each(ctx, merge(o.sources), func(p broadcast.Packet) error {
		plan := o.run.plan.Load()
		leads := p.Video || o.run.job.AudioOnly && (!plan.Ended || p.At < plan.Horizon-minSegment)
		if leads && p.At >= time.Duration(s.count+1)*s.length {
			if err := s.cut(ctx, s.length, false); err != nil {
				return err
			}
		}
		return write(p)
	})
	if err != nil {
		return err
	}
	rest := o.run.plan.Load().Horizon - time.Duration(s.count)*s.length
	return s.cut(ctx, min(max(rest, time.Millisecond), s.length+minSegment), true)
}

func (s *segmenter) name(index int) string {
	return s.partName(index, s.run.plan.Load().Start)
}

// cut stores the segment in buf, which lasts for a duration.
func (s *segmenter) cut(ctx context.Context, duration time.Duration, last bool) error {
	defer s.buf.Reset()
	if s.count++; s.count > s.stored || last {
		if err := s.put(ctx, s.name(s.count-1), bytes.NewReader(s.buf.Bytes())); err != nil {
			return err
		}
		if err := s.put(ctx, s.Path, s.playlist(s.Path, duration, last)); err != nil {
			return err
		}
		if s.LivePlaylist != "" {
			if err := s.put(ctx, s.LivePlaylist, s.playlist(s.LivePlaylist, duration, last)); err != nil {
				return err
			}
		}
		_ = os.WriteFile(s.note, []byte(strconv.Itoa(s.count)), 0o600) // without it, segments are stored again
	}
	s.update(func(r *Result) {
		r.Segments, r.Size, r.Duration = s.count, r.Size+int64(s.buf.Len()), r.Duration+duration
	})
	return nil
}

// playlist lists the segments, of which the newest lasts for a duration.
func (s *segmenter) playlist(name string, newest time.Duration, ended bool) *bytes.Reader {
	first, kind := 0, "#EXT-X-PLAYLIST-TYPE:EVENT\n"
	if name == s.LivePlaylist {
		first, kind = max(0, s.count-liveSegments), ""
	}
	b := fmt.Appendf(nil, "#EXTM3U\n#EXT-X-VERSION:3\n%s#EXT-X-INDEPENDENT-SEGMENTS\n#EXT-X-TARGETDURATION:%d\n#EXT-X-MEDIA-SEQUENCE:%d\n",
		kind, s.length/time.Second, first)
	if start := s.run.plan.Load().Start; !start.IsZero() {
		b = fmt.Appendf(b, "#EXT-X-PROGRAM-DATE-TIME:%s\n", start.Add(time.Duration(first)*s.length).UTC().Format("2006-01-02T15:04:05.000Z"))
	}
	for i := first; i < s.count; i++ {
		duration := s.length
		if i == s.count-1 {
			duration = newest
		}
		relative, _ := filepath.Rel(path.Dir(name), s.name(i)) // of two relative paths
		b = fmt.Appendf(b, "#EXTINF:%.3f,\n%s\n", duration.Seconds(), &url.URL{Path: filepath.ToSlash(relative)})
	}
	if ended {
		b = append(b, "#EXT-X-ENDLIST\n"...)
	}
	return bytes.NewReader(b)
}
