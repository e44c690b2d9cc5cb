package storage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"strconv"
	"strings"
)

// An object cannot grow, and the parts of a multipart upload are large and cannot be read. So in a bucket, each Upload keeps a journal:
// one object per interval, a slice, with the new bytes of all its files.
//
//	<folder>/.growing/<ID of the upload>/<9999999999 − number>     numbers count from 1; the newest slice is listed first
//
//	slice    index, a line of JSON │ piece │ piece │ …
//
// The index names all files that are not whole yet, so the newest slice alone tells their sizes. A file's piece ends at its size. It
// begins where the piece before ended, except in every 32nd and 1024th slice, where a slow file repeats all bytes since the last such
// slice: a reader gets an hour of a timeline with dozens of requests instead of thousands. Slices never change. They are deleted,
// the oldest first, once their files are whole.
const (
	maxSlice      = 9_999_999_999
	maxSliceBytes = 8 << 20 // of new bytes
	maxIndexBytes = 4 << 20 // maxFiles with the longest names fit
	maxRepeat     = 256 << 10
)

// strides are the numbers of slices after which slow files are repeated, the longest first.
var strides = [...]int64{1024, 32}

// index is the first line of a slice.
type index struct {
	Files []piece `json:"files"`

	number int64
	length int // of the line
}

// piece describes a file, and the bytes of it in one slice.
type piece struct {
	Name string `json:"name"`
	Head []byte `json:"head"` // the first headerBytes, so that opening the file needs no other slice
	From int64  `json:"from"`
	Size int64  `json:"size"`

	position int64 // of the byte From in the slice
}

// total is the size that an object must have to make the piece and those before it needless.
func (p *piece) total() int64 { return p.Size + trailerSize(p.Head) }

func (x *index) line() []byte {
	line, _ := json.Marshal(x) // has no type that can fail
	return append(line, '\n')
}

// parseIndex parses the beginning of a slice of a size.
func parseIndex(first []byte, size int64) (*index, error) {
	line, _, found := bytes.Cut(first, []byte("\n"))
	x := &index{length: len(line) + 1}
	if !found || json.Unmarshal(line, x) != nil {
		return nil, fmt.Errorf("%w: it does not begin with an index", ErrDamaged)
	}
	position := int64(x.length)
	for i := range x.Files {
		p := &x.Files[i]
		if CheckName(p.Name) != nil || path.Base(p.Name) != p.Name || p.From < 0 || p.Size < p.From || p.Size >= 1<<offsetBits ||
			int64(len(p.Head)) != min(p.Size, headerBytes) {
			return nil, fmt.Errorf("%w: file %d of its index is invalid", ErrDamaged, i+1)
		}
		p.position, position = position, position+p.Size-p.From
	}
	if position != size {
		return nil, fmt.Errorf("%w: it has %d bytes instead of %d", ErrDamaged, size, position)
	}
	return x, nil
}

// find returns the piece of a file, or nil. A nil index has none.
func (x *index) find(name string) *piece {
	for i := 0; x != nil && i < len(x.Files); i++ {
		if x.Files[i].Name == name {
			return &x.Files[i]
		}
	}
	return nil
}

// journal names the slices of one Upload.
type journal struct{ folder, id string }

func journalsOf(folder string) string { return below(folder) + reserved + "/" }

func (j journal) prefix() string { return journalsOf(j.folder) + j.id + "/" }

func (j journal) slice(number int64) string {
	return fmt.Sprintf("%s%010d", j.prefix(), maxSlice-number)
}

// parseSliceName is the reverse of journal.slice.
func parseSliceName(name string) (j journal, number int64, ok bool) {
	folder, rest, _ := strings.Cut(name, "/"+reserved+"/")
	id, digits, _ := strings.Cut(rest, "/")
	n, err := strconv.ParseInt(digits, 10, 64)
	j, number = journal{folder, id}, maxSlice-n
	return j, number, err == nil && n >= 0 && number > 0 && j.slice(number) == name && CheckName(folder) == nil
}
