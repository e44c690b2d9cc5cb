package input

import (
	"cmp"
	"errors"
	"io"
	"iter"
	"time"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// maxIndexBytes bounds the boxes moov and moof. A moov of this size describes about half a day.
const maxIndexBytes = 32 << 20

// mp4 reads the first video and audio track of ISO/IEC 14496-12, fragmented or not. It walks the sample tables where they are, since
// the libraries expand them in memory to a size that the file dictates. It follows no reference to another file.
type mp4 struct {
	s      *stream
	video  video
	tracks []*mp4Track
}

type mp4Track struct {
	id, rate       int64
	audio          bool
	shift          time.Duration // by the edit list
	table          []byte        // the content of stbl
	duration, size int64         // the defaults of fragments
	next           int64         // the DTS after the latest fragment
}

type mp4Sample struct{ offset, size, dts, pts int64 }

func newMP4(s *stream) *mp4 { return &mp4{s: s, video: video{s: s}} }

func readAt(f io.ReaderAt, offset, size, most int64) ([]byte, error) {
	if offset < 0 || size < 0 || size > most {
		return nil, malformed("a part of the MP4 file is too large")
	}
	b := make([]byte, size)
	if n, err := f.ReadAt(b, offset); n < len(b) {
		return nil, err
	}
	return b, nil
}

// read plays a file, or a segment of one.
func (d *mp4) read(f io.ReaderAt) error {
	for offset := int64(0); d.s.ctx.Err() == nil; {
		header, err := readAt(f, offset, 8, 8)
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		size, skip, name := (&cursor{rest: header}).int64(4), int64(8), string(header[4:])
		if size == 1 {
			if header, err = readAt(f, offset+8, 8, 8); err != nil {
				return err
			}
			size, skip = (&cursor{rest: header}).int64(8), 16
		}
		if size < skip { // 0 extends to the end.
			break
		}
		if name == "moov" || name == "moof" {
			box, err := readAt(f, offset+skip, size-skip, maxIndexBytes)
			if err == nil && name == "moov" {
				err = d.movie(f, box)
			} else if err == nil {
				err = d.fragment(f, box, offset)
			}
			if err != nil || name == "moov" && child(box, "mvex") == nil {
				return err
			}
		}
		offset += size
	}
	if d.tracks == nil {
		return malformed("the MP4 file has no moov box")
	}
	return nil
}

// boxes yields the name and content of each box.
func boxes(b []byte) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for r := (cursor{rest: b}); len(r.rest) >= 8; {
			size, name := r.int(4)-8, string(r.bytes(4))
			if size == 1-8 {
				size = r.int(8) - 16
			}
			if content := r.bytes(size); r.short || !yield(name, content) {
				return
			}
		}
	}
}

// child returns the content of the first box at a path, or nil.
func child(b []byte, path ...string) []byte {
	if len(path) == 0 {
		return b
	}
	for name, content := range boxes(b) {
		if name == path[0] {
			return child(content, path[1:]...)
		}
	}
	return nil
}

// fullBox returns a cursor behind the version and flags of a box. wide is the size of the fields that grow with version 1.
func fullBox(b []byte, path ...string) (r *cursor, wide, flags int) {
	r = &cursor{rest: child(b, path...)}
	return r, 4 + 4*min(r.int(1), 1), r.int(3)
}

// afterDates returns the field that follows the two dates of mvhd, tkhd and mdhd.
func afterDates(b []byte, path ...string) int64 {
	r, wide, _ := fullBox(b, path...)
	r.bytes(2 * wide)
	return r.int64(4)
}

func (d *mp4) movie(f io.ReaderAt, moov []byte) error {
	d.tracks = nil
	var hasVideo, hasAudio bool
	var videoErr, audioErr error
	for name, trak := range boxes(moov) {
		if name != "trak" {
			continue
		}
		t := &mp4Track{id: afterDates(trak, "tkhd"), rate: afterDates(trak, "mdia", "mdhd"), table: child(trak, "mdia", "minf", "stbl")}
		handler, _, _ := fullBox(trak, "mdia", "hdlr")
		handler.bytes(4)
		descriptions, _, _ := fullBox(t.table, "stsd")
		descriptions.bytes(4)
		kind, usable := string(handler.bytes(4)), false
		for fourCC, entry := range boxes(descriptions.rest) {
			if kind == "vide" && !hasVideo && t.rate > 0 {
				videoErr = d.describeVideo(fourCC, entry)
				hasVideo, usable = videoErr == nil, videoErr == nil
			} else if kind == "soun" && !hasAudio && t.rate > 0 {
				audioErr = d.describeAudio(fourCC, entry)
				hasAudio, usable, t.audio = audioErr == nil, audioErr == nil, true
			}
			break
		}
		if usable {
			t.readEdits(trak, afterDates(moov, "mvhd"))
			t.readDefaults(child(moov, "mvex"))
			d.tracks = append(d.tracks, t)
		}
	}
	if err := cmp.Or(videoErr, audioErr); err != nil {
		return err
	} else if d.tracks == nil {
		return malformed("the MP4 file has neither video nor audio")
	}
	d.s.expect(hasVideo, hasAudio)
	return d.play(f, (*mp4Track).samples)
}

func (d *mp4) describeVideo(fourCC string, entry []byte) error {
	codec, r := videoCodecs[fourCC], cursor{rest: entry}
	if codec == "" {
		return unsupportedVideo(fourCCName(fourCC))
	}
	r.bytes(78)
	return d.video.configure(codec, child(r.rest, map[frame.Codec]string{frame.H264: "avcC", frame.H265: "hvcC", frame.AV1: "av1C"}[codec]))
}

func (d *mp4) describeAudio(fourCC string, entry []byte) error {
	r := cursor{rest: entry}
	_, version, _, channels, _, rate := r.bytes(8), r.int(2), r.bytes(6), r.int(2), r.bytes(6), r.int(4)>>16
	r.bytes(map[int]int{1: 16, 2: 36}[version]) // of QuickTime
	mp3 := frame.Format{Audio: frame.MP3, SampleRate: rate, Channels: channels}
	switch fourCC {
	case "Opus":
		head := cursor{rest: child(r.rest, "dOps")}
		return d.s.declareOpus(head.int(2) & 0xff)
	case ".mp3":
		return d.s.declare(mp3)
	case "mp4a":
	default:
		return unsupportedAudio(fourCCName(fourCC))
	}
	esds, _, _ := fullBox(r.rest, "esds")
	if esds.short {
		esds, _, _ = fullBox(r.rest, "wave", "esds")
	}
	descriptor := func() { // enters the next one of ISO/IEC 14496-1 §7.2.6
		size, more := 0, true
		for esds.bytes(1); more; {
			b := esds.int(1)
			size, more = size<<7|b&0x7f, b&0x80 != 0
		}
		esds.rest = esds.bytes(size)
	}
	descriptor()
	flags := esds.int(3)
	esds.bytes(flags>>7&1*2 + flags>>5&1*2)
	descriptor()
	if object := esds.int(1); object == 0x69 || object == 0x6b {
		return d.s.declare(mp3)
	} else if object == 0xdd {
		return unsupportedAudio("Vorbis in MP4")
	}
	esds.bytes(12)
	descriptor()
	return d.s.declareAAC(esds.rest)
}

// readEdits reads when the track begins: after its empty edits, at the media time of its first other one.
func (t *mp4Track) readEdits(trak []byte, movieRate int64) {
	r, wide, _ := fullBox(trak, "edts", "elst")
	for r.bytes(4); len(r.rest) > 0 && movieRate > 0; r.bytes(4) {
		duration, start := r.int64(wide), r.int64(wide)<<(64-8*wide)>>(64-8*wide)
		if start >= 0 {
			t.shift -= ticks(start, t.rate)
			return
		}
		t.shift += ticks(duration, movieRate)
	}
}

func (t *mp4Track) readDefaults(mvex []byte) {
	for name, trex := range boxes(mvex) {
		if r, _, _ := fullBox(trex); name == "trex" && r.int64(4) == t.id {
			_, t.duration, t.size = r.bytes(4), r.int64(4), r.int64(4)
		}
	}
}

// runs reads a table of counts and values, one sample at a time.
func runs(table []byte, name string) func() int64 {
	r, _, _ := fullBox(table, name)
	r.bytes(4)
	var left, value int64
	return func() int64 {
		for left == 0 && !r.short {
			left, value = r.int64(4), int64(int32(r.int64(4)))
		}
		left--
		return value
	}
}

// samples yields those of the movie box.
func (t *mp4Track) samples(yield func(mp4Sample) bool) {
	duration, delay := runs(t.table, "stts"), runs(t.table, "ctts")
	sizes, _, _ := fullBox(t.table, "stsz")
	groups, _, _ := fullBox(t.table, "stsc")
	offsets, _, _ := fullBox(t.table, "stco")
	offsetSize := 4
	if offsets.short {
		offsets, _, _ = fullBox(t.table, "co64")
		offsetSize = 8
	}
	size, left := sizes.int64(4), sizes.int64(4)
	groups.bytes(4)
	offsets.bytes(4)
	var perChunk int64
	for chunk, nextGroup := int64(1), groups.int64(4); len(offsets.rest) >= offsetSize; chunk++ {
		if chunk == nextGroup {
			perChunk, _, nextGroup = groups.int64(4), groups.bytes(4), groups.int64(4)
		}
		offset := offsets.int64(offsetSize)
		for range min(perChunk, left) {
			sample := mp4Sample{offset, size, t.next, t.next + delay()}
			if size == 0 {
				sample.size = sizes.int64(4)
			}
			if sizes.short || !yield(sample) {
				return
			}
			offset, t.next, left = offset+sample.size, t.next+duration(), left-1
		}
	}
}

func (d *mp4) fragment(f io.ReaderAt, moof []byte, start int64) error {
	return d.play(f, func(t *mp4Track, yield func(mp4Sample) bool) {
		for name, traf := range boxes(moof) {
			if name == "traf" && !t.fragmentSamples(traf, start, yield) {
				return
			}
		}
	})
}

// fragmentSamples yields the samples of a traf box, if it is this track's (§8.8.7, §8.8.8).
func (t *mp4Track) fragmentSamples(traf []byte, base int64, yield func(mp4Sample) bool) bool {
	r, _, flags := fullBox(traf, "tfhd")
	optional := func(flag, size int, otherwise int64) int64 {
		if flags&flag == 0 {
			return otherwise
		}
		return r.int64(size)
	}
	if r.int64(4) != t.id {
		return true
	}
	base, _, duration, size := optional(0x1, 8, base), optional(0x2, 4, 0), optional(0x8, 4, t.duration), optional(0x10, 4, t.size)
	if tfdt, wide, _ := fullBox(traf, "tfdt"); !tfdt.short {
		t.next = tfdt.int64(wide)
	}
	offset := base
	for name, trun := range boxes(traf) {
		if name != "trun" {
			continue
		}
		r, _, flags = fullBox(trun)
		count := r.int64(4)
		if flags&0x1 != 0 {
			offset = base + int64(int32(r.int64(4)))
		}
		optional(0x4, 4, 0)
		for range count {
			lasts, bytes, _, delay := optional(0x100, 4, duration), optional(0x200, 4, size), optional(0x400, 4, 0), int32(optional(0x800, 4, 0))
			if r.short || !yield(mp4Sample{offset, bytes, t.next, t.next + int64(delay)}) {
				return false
			}
			offset, t.next = offset+bytes, t.next+lasts
		}
	}
	return true
}

// play emits the samples of all tracks in the order of their times.
func (d *mp4) play(f io.ReaderAt, samples func(*mp4Track, func(mp4Sample) bool)) error {
	type head struct {
		*mp4Track
		pull   func() (mp4Sample, bool)
		sample mp4Sample
		ok     bool
	}
	var heads []*head
	for _, t := range d.tracks {
		pull, stop := iter.Pull(func(yield func(mp4Sample) bool) { samples(t, yield) })
		defer stop()
		sample, ok := pull()
		heads = append(heads, &head{t, pull, sample, ok})
	}
	for idle := 0; ; idle++ {
		var h *head
		var dts time.Duration
		for _, other := range heads {
			if at := ticks(other.sample.dts, other.rate) + other.shift; other.ok && (h == nil || at < dts) {
				h, dts = other, at
			}
		}
		if h == nil {
			return nil
		}
		pictures := d.video.pictures
		data, err := readAt(f, h.sample.offset, h.sample.size, maxFrameBytes)
		switch {
		case errors.Is(err, io.EOF):
			err = malformed("the MP4 file is cut short")
		case err != nil:
		case idle > maxUnits:
			err = malformed("the samples of the MP4 file are empty")
		case h.audio:
			err = d.s.emitAudio(dts, data)
		default:
			err = d.video.sample(ticks(h.sample.pts, h.rate)+h.shift, dts, data)
		}
		if err = cmp.Or(err, d.s.ctx.Err()); err != nil {
			return err
		}
		if h.audio && len(data) > 0 || d.video.pictures > pictures {
			idle = 0
		}
		h.sample, h.ok = h.pull()
	}
}
