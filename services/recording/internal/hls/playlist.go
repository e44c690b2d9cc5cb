package hls

import (
	"bytes"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// window is the number of segments in a sliding playlist.
const window = 12

// keptSegments is the number that a LiveOnly broadcast stores. One that has left a playlist has to stay available
// for its own duration and that of the playlist (RFC 8216 §6.2.2).
const keptSegments = 2*window + 1

const (
	header  = "#EXTM3U\n#EXT-X-VERSION:6\n#EXT-X-INDEPENDENT-SEGMENTS\n"
	endList = "#EXT-X-ENDLIST\n"
	// offAirTag marks a segment by its index, start and duration. Players expose it as a cue of a metadata track.
	offAirTag  = "#EXT-X-DATERANGE:ID=\"off-air-%d\",START-DATE=%q,DURATION=%.3f,X-MERIDIAN-OFF-AIR=\"YES\"\n"
	dateFormat = "2006-01-02T15:04:05.000Z"
)

// multivariant lists the renditions, whose playlists are in a directory relative to this one. The whole broadcast has its measured bit rates.
func (s *state) multivariant(stream *Stream, directory string, whole bool) []byte {
	b := []byte(header)
	for _, r := range stream.Renditions {
		m, name := s.Stats[r.Name], r.Name+playlistExt
		if whole {
			average := int(float64(8*m.Bytes) / s.totals(stream.Segment).Duration.Seconds())
			b, name = fmt.Appendf(b, "#EXT-X-STREAM-INF:BANDWIDTH=%d,AVERAGE-BANDWIDTH=%d", max(m.Peak, average), average), r.Name+wholeSuffix
		} else {
			b = fmt.Appendf(b, "#EXT-X-STREAM-INF:BANDWIDTH=%d", stream.ceiling(r))
		}
		if b = fmt.Appendf(b, ",CODECS=%q", m.Codecs); r.Size.X > 0 {
			b = fmt.Appendf(b, ",RESOLUTION=%dx%d,FRAME-RATE=%d.000", r.Size.X, r.Size.Y, stream.Framerate)
		}
		b = fmt.Appendf(b, "\n%s\n", &url.URL{Path: strings.TrimPrefix(directory+"/"+name, "./")})
	}
	return b
}

// sliding lists the newest segments, as far back as their numbers follow each other.
func (s *state) sliding(stream *Stream, rendition string) []byte {
	var runs []run
	room := window
	for _, r := range slices.Backward(s.Runs) {
		if room == 0 || len(runs) > 0 && (r.Sequence+r.Count != runs[0].Sequence || r.Discontinuity+1 != runs[0].Discontinuity) {
			break
		}
		old := max(0, r.Count-room)
		r.First, r.Sequence, r.Count = r.First+old, r.Sequence+old, r.Count-old
		runs, room = slices.Insert(runs, 0, r), room-r.Count
	}
	return s.media(stream, rendition, runs, s.OffAir, fmt.Sprintf("#EXT-X-MEDIA-SEQUENCE:%d\n#EXT-X-DISCONTINUITY-SEQUENCE:%d\n", runs[0].Sequence, runs[0].Discontinuity))
}

// whole lists all segments.
func (s *state) whole(stream *Stream, rendition string) []byte {
	return s.media(stream, rendition, s.Runs, nil, "#EXT-X-PLAYLIST-TYPE:VOD\n")
}

func (s *state) media(stream *Stream, rendition string, runs []run, offAir []int, tags string) []byte {
	date := func(index int) string {
		return stream.Start.Add(time.Duration(index) * stream.Segment).UTC().Format(dateFormat)
	}
	b := fmt.Appendf(nil, "%s#EXT-X-TARGETDURATION:%d\n%s", header, stream.Segment/time.Second, tags)
	for i, r := range runs {
		if i > 0 {
			b = append(b, "#EXT-X-DISCONTINUITY\n"...)
		}
		b = fmt.Appendf(b, "#EXT-X-MAP:URI=%q\n#EXT-X-PROGRAM-DATE-TIME:%s\n", initName(rendition, r.ID), date(r.First))
		for k := range r.Count {
			duration := stream.Segment
			if k == r.Count-1 {
				duration = r.Last
			}
			index := r.First + k
			if slices.Contains(offAir, index) {
				b = fmt.Appendf(b, offAirTag, index, date(index), duration.Seconds())
			}
			b = fmt.Appendf(b, "#EXTINF:%.3f,\n%s\n", duration.Seconds(), segmentName(rendition, r.ID, index))
		}
	}
	if s.Ended {
		return WithEnd(b)
	}
	return b
}

// WithEnd returns a media playlist that says that no segment follows.
func WithEnd(playlist []byte) []byte {
	if bytes.HasSuffix(playlist, []byte(endList)) {
		return playlist
	}
	return slices.Concat(playlist, []byte(endList))
}

// NextSequence returns the media sequence number that follows a media playlist's last segment.
func NextSequence(playlist []byte) int {
	_, rest, _ := bytes.Cut(playlist, []byte("#EXT-X-MEDIA-SEQUENCE:"))
	number, _, _ := bytes.Cut(rest, []byte("\n"))
	first, _ := strconv.Atoi(string(number)) // 0 without the tag
	return first + bytes.Count(playlist, []byte("#EXTINF:"))
}

// Newest returns the names of the last n segments of a media playlist.
func Newest(playlist []byte, n int) []string {
	names := slices.DeleteFunc(strings.Fields(string(playlist)), func(line string) bool { return !Served(line) || Playlist(line) })
	return names[max(0, len(names)-n):]
}
