package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
)

// firstBytes are fetched when an object is opened. A playlist or a status is then read in one request, so never in two versions.
const firstBytes = 128 << 10

var errGap = fmt.Errorf("%w: a part of it is missing in the bucket", ErrDamaged)

// bucketSource reads a file in a bucket, from its object or from its pieces.
type bucketSource struct {
	ctx    context.Context
	bucket *bucket
	name   string

	whole  object
	head   head   // while it grows
	piece  *piece // in head; nil if the object has everything
	grew   bool   // it was seen growing, so all its versions begin with the same bytes
	cursor int64  // the slice read last

	body      *body // nil, or has the bytes of the file from at until until
	at, until int64
}

var _ source = (*bucketSource)(nil)

func (b *bucket) open(ctx context.Context, name string) (source, error) {
	s := &bucketSource{ctx: ctx, bucket: b, name: name}
	if err := s.resolve(firstBytes); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *bucketSource) state() (size int64, growing bool) {
	if s.piece != nil {
		return s.piece.Size, true
	}
	return s.whole.size, false
}

// resolve finds out where the file is. It looks at the journal first, because a file leaves it only after its object exists.
func (s *bucketSource) resolve(first int64) error {
	h, err := s.bucket.headOf(s.ctx, s.name)
	if err != nil {
		return err
	}
	whole, err := s.bucket.peek(s.ctx, s.name, first)
	if err != nil {
		return err
	}
	p := h.find(path.Base(s.name))
	switch {
	case p == nil && !whole.exists:
		return fmt.Errorf("%s: %w", s.bucket.location(s.name), fs.ErrNotExist)
	case p != nil && whole.exists && whole.size >= p.total():
		p = nil
	}
	s.drop()
	s.whole, s.head, s.piece, s.grew = whole, h, p, s.grew || p != nil
	return nil
}

func (s *bucketSource) refresh() error {
	if s.piece == nil {
		return nil
	}
	x, err := s.bucket.indexes.newest(s.ctx, s.head.journal)
	if err != nil {
		return err
	}
	p := x.find(s.piece.Name)
	switch {
	case x != nil && x.number <= s.head.number:
	case p != nil:
		s.head.index, s.piece = x, p
	default:
		return s.resolve(1)
	}
	return nil
}

func (s *bucketSource) read(p []byte, offset int64) error {
	for failures := 0; len(p) > 0; {
		known := s.known()
		if offset < int64(len(known)) {
			n := copy(p, known[offset:])
			p, offset = p[n:], offset+int64(n)
			continue
		}
		err := s.request(offset)
		broke := false
		if err == nil {
			n := min(int64(len(p)), s.until-offset)
			if err = s.body.fill(p[:n]); err == nil {
				p, offset, s.at, failures = p[n:], offset+n, offset+n, 0
				continue
			}
			s.drop()
			broke = errors.Is(err, ErrUnavailable) // services close connections whose reader pauses
		}
		moved := s.grew && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, errChanged) || errors.Is(err, errGap))
		if failures++; failures == maxRaces || !broke && !moved {
			return err
		}
		if moved {
			if err := s.resolve(1); err != nil {
				return err
			}
		}
	}
	return nil
}

// known returns the first bytes of the file, as far as they are in memory.
func (s *bucketSource) known() []byte {
	if s.piece != nil {
		return s.piece.Head
	}
	return s.whole.first
}

// request makes body begin at an offset.
func (s *bucketSource) request(offset int64) (err error) {
	if s.body != nil && s.at == offset && offset < s.until {
		return nil
	}
	s.drop()
	name, position, until, etag := s.name, offset, s.whole.size, s.whole.etag
	if s.piece != nil {
		until -= trailerSize(s.piece.Head)
	}
	if offset >= until {
		if s.piece == nil || offset >= s.piece.Size {
			return errChanged
		}
		p, err := s.locate(offset)
		if err != nil {
			return err
		}
		name, position, until, etag = s.head.slice(s.cursor), p.position+offset-p.From, p.Size, ""
	}
	s.body, _, err = s.bucket.get(s.ctx, name, position, until-offset, etag)
	s.at, s.until = offset, until
	return err
}

// locate returns the piece that has the byte at an offset and the most after it, and moves the cursor to its slice.
func (s *bucketSource) locate(offset int64) (*piece, error) {
	first, err := s.firstBeyond(offset)
	if err != nil {
		return nil, err
	}
	for _, stride := range append(strides[:], 1) {
		number := (first + stride - 1) / stride * stride
		if number > s.head.number {
			continue
		}
		p, err := s.pieceIn(number)
		if err != nil {
			return nil, err
		}
		if p != nil && p.From <= offset && offset < p.Size {
			s.cursor = number
			return p, nil
		}
	}
	return nil, errGap
}

// firstBeyond returns the first slice in which the file is longer than an offset. It searches outwards from the cursor in doubling
// steps, and then by halves: a reader that goes straight on needs one new index.
func (s *bucketSource) firstBeyond(offset int64) (int64, error) {
	low, high := int64(0), s.head.number // the file is longer in high, and not in low
	probe := min(s.cursor, high-1)
	if probe == 0 && offset > s.piece.Size/2 {
		probe = high - 1
	}
	for step := int64(1); high-low > 1; step *= 2 {
		if probe = max(probe, 1); probe <= low || probe >= high {
			probe, step = (low+high)/2, high
		}
		p, err := s.pieceIn(probe)
		if err != nil {
			return 0, err
		}
		if p != nil && p.Size > offset {
			high, probe = probe, probe-step
		} else {
			low, probe = probe, probe+step
		}
	}
	return high, nil
}

// pieceIn returns nil if the slice is from before the file began, or was deleted.
func (s *bucketSource) pieceIn(number int64) (*piece, error) {
	if number == s.head.number {
		return s.piece, nil
	}
	x, err := s.bucket.indexes.of(s.ctx, s.head.journal, number)
	return x.find(s.piece.Name), err
}

func (s *bucketSource) drop() {
	s.body.close()
	s.body = nil
}

func (s *bucketSource) Close() error {
	s.drop()
	return nil
}
