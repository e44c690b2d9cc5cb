package storage

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"time"
)

// slicer writes the journal of an Upload.
type slicer struct {
	s3      *s3
	upload  *Upload
	journal journal

	last  int64                             // the number of the newest slice
	marks map[*spooled]*[len(strides)]int64 // for the files in that slice: their sizes at the last multiple of each stride
}

// backlog is a file with what the next slice has of it.
type backlog struct {
	file     *spooled
	now      snapshot
	from, to int64
}

// catchUp sends slices until all is there that was written before. It reports false if ctx has ended.
func (s *slicer) catchUp(ctx context.Context) bool {
	for more := true; more; {
		began := time.Now()
		var files []backlog
		files, more = s.plan()
		if s.isNews(files) && !s.send(ctx, files) {
			return false
		}
		if !more {
			s.upload.arrivedUntil(began)
		}
	}
	return true
}

// plan divides the next slice between the files. After an outage, those that lack the least catch up first: the timeline, then the
// sound. A closed file that lacks more than a slice is left to the finisher.
func (s *slicer) plan() (files []backlog, more bool) {
	if s.upload.resumed { // all its files are closed, and go straight to their objects
		return nil, false
	}
	pending := s.upload.pending()
	for _, f := range pending {
		if !f.whole.Load() {
			files = append(files, backlog{file: f, now: f.snapshot(), from: f.sent.Load()})
		}
	}
	slices.SortFunc(files, func(a, b backlog) int { return cmp.Compare(a.now.size-a.from, b.now.size-b.from) })
	room := int64(maxSliceBytes)
	for i := range files {
		b := &files[i]
		lack := b.now.size - b.from
		if b.now.closed && lack > maxSliceBytes {
			lack = 0
		}
		n := min(lack, room/int64(len(files)-i))
		b.to, room, more = b.from+n, room-n, more || n < lack
	}
	return files, more
}

// isNews reports whether a file has begun, grown or become whole.
func (s *slicer) isNews(files []backlog) bool {
	return len(files) != len(s.marks) || slices.ContainsFunc(files, func(b backlog) bool { return b.to > b.from || s.marks[b.file] == nil })
}

// send repeats the same slice until it has arrived: an attempt that failed may have been stored, and read by somebody.
func (s *slicer) send(ctx context.Context, files []backlog) bool {
	x := index{number: s.last + 1, Files: make([]piece, len(files))}
	marks := make(map[*spooled]*[len(strides)]int64, len(files))
	size := int64(0)
	for i, b := range files {
		mark := cmp.Or(s.marks[b.file], new([len(strides)]int64))
		from := b.from
		for level, stride := range strides {
			if x.number%stride == 0 {
				if b.to-mark[level] <= maxRepeat {
					from = min(from, mark[level])
				}
				mark[level] = b.to
			}
		}
		marks[b.file] = mark
		x.Files[i] = piece{Name: b.file.name, Head: b.now.head[:min(b.to, headerBytes)], From: from, Size: b.to}
		size += b.to - from
	}
	line := x.line()
	c := func() io.Reader {
		readers := append(make([]io.Reader, 0, 1+len(files)), bytes.NewReader(line))
		for i, p := range x.Files {
			readers = append(readers, io.NewSectionReader(files[i].file.fd, p.From, p.Size-p.From))
		}
		return io.MultiReader(readers...)
	}
	to := &destination{s3: s.s3, name: s.journal.slice(x.number)}
	if !s.upload.insist(ctx, laneGrowing, func() error { return to.finish(ctx, c, int64(len(line))+size) }) {
		return false
	}
	for _, b := range files {
		b.file.sent.Store(b.to)
	}
	s.last, s.marks = x.number, marks
	return true
}
