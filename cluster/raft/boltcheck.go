package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"slices"
)

// A bbolt file consists of pages of equal size. The first two are meta pages, which are written alternately; the valid one with the
// higher transaction number is in force. It refers to the root of a tree of branch and leaf pages. A leaf's value may be a bucket,
// which is a tree of its own or, if small, a leaf page inside the value.
//
//	page  │ id 8 │ flags 2 │ count 2 │ overflow 4 │ count elements of 16 bytes │ keys and values
//	meta  │ magic 4 │ version 4 │ page size 4 │ flags 4 │ root 16 │ freelist 8 │ end 8 │ transaction 8 │ checksum 8
//	branch element │ position 4 │ key size 4 │ page 8          leaf element │ flags 4 │ position 4 │ key size 4 │ value size 4
//
// See page.go and db.go of go.etcd.io/bbolt. Numbers have the byte order of the machine that wrote the file, which is little-endian
// on all supported systems.
const (
	boltMagic       = 0xED0CDAED
	boltVersion     = 2
	boltHeader      = 16
	boltElement     = 16
	boltMetaBytes   = 64
	boltBucket      = 16 // root page and sequence number, followed by an inline page
	boltBranch      = 0x01
	boltLeaf        = 0x02
	boltBucketValue = 0x01
	boltMaxPage     = 1 << 16
)

// boltFile reads a bbolt file page by page, and checks what it reads. bbolt itself maps the whole file into memory,
// checks pages only when it uses them, and then panics, in part in goroutines where the panic cannot be recovered.
type boltFile struct {
	file  io.ReaderAt
	moved *movedPages // pages that are no longer in the file; may be nil
	size  uint64      // page size
	end   uint64      // number of pages; page IDs must be lower
	root  uint64
	sum   uint64 // checksum of the meta page, which tells this state of the file from others

	used    []bool   // by page ID, the pages that the latest walk has found
	buffers [][]byte // one for each level of the tree
	depth   int
}

// boltLeafPage is a leaf of a bucket. Its slices are valid only during the call that gets it.
type boltLeafPage struct {
	bucket       string
	id           uint64 // 0 for an inline page
	page         []byte // with its overflow pages
	keys, values [][]byte
}

// openBolt reads the meta pages of a bbolt file.
func openBolt(file *os.File) (*boltFile, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	head := make([]byte, min(info.Size(), 2*boltMaxPage))
	if _, err := file.ReadAt(head, 0); err != nil {
		return nil, err
	}
	if len(head) < boltHeader+boltMetaBytes {
		return nil, fmt.Errorf("the file is truncated: only %d bytes", len(head))
	}
	f := &boltFile{file: file, size: uint64(os.Getpagesize())}
	if err := f.meta(head); err != nil {
		return nil, err
	}
	if want := f.end * f.size; uint64(info.Size()) < want {
		return nil, fmt.Errorf("the file is truncated: %d of %d bytes", info.Size(), want)
	}
	return f, nil
}

// walk passes the leaves of all buckets to visit, in the order of their keys. It returns an error if the file is
// damaged.
func (f *boltFile) walk(visit func(boltLeafPage) error) error {
	f.used = make([]bool, f.end)
	return f.tree("", f.root, nil, nil, visit)
}

// freeBytes returns the space of the pages that the latest walk has not found.
func (f *boltFile) freeBytes() (n int64) {
	for _, used := range f.used[min(2, len(f.used)):] {
		if !used {
			n += int64(f.size)
		}
	}
	return n
}

// meta reads the valid meta page from the beginning of the file.
func (f *boltFile) meta(head []byte) error {
	first := metaAt(head, 0)
	if first != nil {
		f.size = uint64(binary.LittleEndian.Uint32(first[8:]))
	}
	m := metaAt(head, f.size)
	txid := func(m []byte) uint64 { return binary.LittleEndian.Uint64(m[48:]) }
	if m == nil || first != nil && txid(first) > txid(m) {
		m = first
	}
	switch version := binary.LittleEndian.Uint32(head[boltHeader+4:]); {
	case m != nil:
	case binary.LittleEndian.Uint32(head[boltHeader:]) == boltMagic && version > boltVersion:
		return fmt.Errorf("%w: bbolt format %d", errVersion, version)
	default:
		return errors.New("both of its meta pages are damaged")
	}
	if size := uint64(binary.LittleEndian.Uint32(m[8:])); size != f.size || size < 1<<9 || size > boltMaxPage {
		return fmt.Errorf("invalid page size %d", size)
	}
	f.end = binary.LittleEndian.Uint64(m[40:])
	if f.end > 1<<40 {
		return fmt.Errorf("invalid number of pages %d", f.end)
	}
	f.root, f.sum = binary.LittleEndian.Uint64(m[16:]), binary.LittleEndian.Uint64(m[boltMetaBytes-8:])
	return nil
}

// metaAt returns the meta page at the given offset without its header, or nil if it is damaged.
func metaAt(head []byte, at uint64) []byte {
	if at+boltHeader+boltMetaBytes > uint64(len(head)) {
		return nil
	}
	m := head[at+boltHeader:][:boltMetaBytes]
	sum := fnv.New64a()
	_, _ = sum.Write(m[:boltMetaBytes-8]) // it never fails
	if binary.LittleEndian.Uint32(m) != boltMagic || binary.LittleEndian.Uint32(m[4:]) != boltVersion ||
		binary.LittleEndian.Uint64(m[boltMetaBytes-8:]) != sum.Sum64() {
		return nil
	}
	return m
}

// tree walks a page and all pages below it. Keys must be at least low and less than high; nil means no bound.
func (f *boltFile) tree(bucket string, id uint64, low, high []byte, visit func(boltLeafPage) error) error {
	if id < 2 || id >= f.end {
		return fmt.Errorf("page %d does not exist, but is referred to", id)
	}
	page, err := f.read(id)
	if err != nil {
		return err
	}
	for i := id; i < id+uint64(len(page))/f.size; i++ {
		if f.used[i] {
			return fmt.Errorf("page %d is referred to twice", i)
		}
		f.used[i] = true
	}
	f.depth++
	defer func() { f.depth-- }()
	if err := f.page(boltLeafPage{bucket: bucket, id: id, page: page}, low, high, visit); err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

// read returns a page with its overflow pages, in the buffer of the present level.
func (f *boltFile) read(id uint64) ([]byte, error) {
	var from io.Reader = io.NewSectionReader(f.file, int64(id*f.size), int64((f.end-id)*f.size))
	if f.moved.has(id) {
		from = f.moved.open(id)
	}
	if f.depth == len(f.buffers) {
		f.buffers = append(f.buffers, make([]byte, f.size))
	}
	page := f.buffers[f.depth][:f.size]
	if _, err := io.ReadFull(from, page); err != nil {
		return nil, err
	}
	overflow := uint64(binary.LittleEndian.Uint32(page[12:]))
	if got := binary.LittleEndian.Uint64(page); got != id || id+overflow >= f.end {
		return nil, fmt.Errorf("page %d has a wrong header", id)
	}
	page = slices.Grow(page, int(overflow*f.size))[:(overflow+1)*f.size]
	f.buffers[f.depth] = page
	_, err := io.ReadFull(from, page[f.size:])
	return page, err
}

// page walks the elements of a page or of an inline page.
func (f *boltFile) page(p boltLeafPage, low, high []byte, visit func(boltLeafPage) error) error {
	page := p.page
	flags, count := binary.LittleEndian.Uint16(page[8:]), int(binary.LittleEndian.Uint16(page[10:]))
	if flags != boltLeaf && (flags != boltBranch || count == 0) || boltHeader+count*boltElement > len(page) {
		return errors.New("wrong header")
	}
	var keys, values [][]byte
	var below []uint64
	for i := range count {
		at := boltHeader + i*boltElement
		e := page[at:]
		var pos, keySize, valueSize uint64
		if flags == boltBranch {
			pos, keySize = uint64(binary.LittleEndian.Uint32(e)), uint64(binary.LittleEndian.Uint32(e[4:]))
			below = append(below, binary.LittleEndian.Uint64(e[8:]))
		} else {
			pos, keySize = uint64(binary.LittleEndian.Uint32(e[4:])), uint64(binary.LittleEndian.Uint32(e[8:]))
			valueSize = uint64(binary.LittleEndian.Uint32(e[12:]))
		}
		if pos < uint64((count-i)*boltElement) || pos+keySize+valueSize > uint64(len(e)) {
			return fmt.Errorf("element %d exceeds the page", i)
		}
		key := e[pos:][:keySize]
		if i > 0 && bytes.Compare(keys[i-1], key) >= 0 || (i > 0 || flags == boltLeaf) && low != nil && bytes.Compare(key, low) < 0 ||
			high != nil && bytes.Compare(key, high) >= 0 {
			return fmt.Errorf("the key of element %d is out of order", i)
		}
		keys, values = append(keys, key), append(values, e[pos+keySize:][:valueSize])
		if flags == boltLeaf {
			if err := f.value(binary.LittleEndian.Uint32(e), key, values[i], visit); err != nil {
				return fmt.Errorf("element %d: %w", i, err)
			}
		}
	}
	for i, id := range below {
		next := high
		if i+1 < len(keys) {
			next = keys[i+1]
		}
		if err := f.tree(p.bucket, id, keys[i], next, visit); err != nil {
			return err
		}
	}
	if flags == boltLeaf && p.bucket != "" {
		p.keys, p.values = keys, values
		return visit(p)
	}
	return nil
}

// value walks a leaf's value if that is a bucket.
func (f *boltFile) value(flags uint32, key, v []byte, visit func(boltLeafPage) error) error {
	switch {
	case flags == 0:
		return nil
	case flags != boltBucketValue || len(v) < boltBucket:
		return errors.New("wrong kind of value")
	}
	if root := binary.LittleEndian.Uint64(v); root != 0 {
		return f.tree(string(key), root, nil, nil, visit)
	}
	if len(v) < boltBucket+boltHeader || binary.LittleEndian.Uint16(v[boltBucket+8:]) != boltLeaf {
		return errors.New("wrong inline bucket")
	}
	return f.page(boltLeafPage{bucket: string(key), page: v[boltBucket:]}, nil, nil, visit)
}
