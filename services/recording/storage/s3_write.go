package storage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
)

// "Amazon S3 multipart upload limits": each part but the last has at least 5 MiB, and there are at most 10,000. Cloudflare R2 also wants
// all but the last of one size ("Multipart upload" in its documentation).
const (
	minPartBytes    = 5 << 20
	maxParts        = 10_000
	completeTimeout = 10 * time.Minute // CompleteMultipartUpload "could take several minutes"
	abortTimeout    = 5 * time.Second
)

// contentTypes let a browser play files straight from the bucket.
var contentTypes = map[string]string{
	".webm": "video/webm", ".mkv": "video/x-matroska", ".mp4": "video/mp4", ".m4s": "video/iso.segment", ".ts": "video/mp2t",
	".ogg": "audio/ogg", ".m3u8": "application/vnd.apple.mpegurl", ".json": "application/json", ".jsonl": "application/jsonl",
	".mp3": "audio/mpeg", ".jpeg": "image/jpeg",
}

// ContentType returns the media type of a file by its name.
func ContentType(name string) string {
	return cmp.Or(contentTypes[path.Ext(name)], "application/octet-stream")
}

// content returns a new reader of the same bytes for each attempt.
type content func() io.Reader

// destination is an object that is being written.
type destination struct {
	s3           *s3
	name         string
	sealed       bool
	cacheControl string
	// replaces, if set, is the only version that may be overwritten; another one is errChanged.
	replaces *object

	uploadID string // of the multipart upload, after the first part
	parts    []minio.CompletePart
	offset   int64 // bytes in parts
	doubled  int   // how often the size of the parts was doubled
}

// partBytes is the size of every part but the last.
func (d *destination) partBytes() int64 { return minPartBytes << d.doubled }

// fit chooses parts that can hold a file of a size. A file that has outgrown its parts begins again, with room to grow fourfold.
func (d *destination) fit(ctx context.Context, size int64) {
	if size <= d.partBytes()*d.s3.maxParts {
		return
	}
	d.abort(ctx)
	for 4*size > d.partBytes()*d.s3.maxParts {
		d.doubled++
	}
}

// stream writes the whole object, which has about size bytes; 0 if that is not known. It holds one part in memory, and leaves nothing
// behind if it fails.
func (d *destination) stream(ctx context.Context, r io.Reader, size int64) (err error) {
	d.fit(ctx, size+size/8) // encryption adds to it
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
			defer cancel()
			d.abort(ctx)
		}
	}()
	var part bytes.Buffer
	for {
		part.Reset()
		n, err := part.ReadFrom(io.LimitReader(r, d.partBytes()))
		if err != nil {
			return err
		}
		c := func() io.Reader { return bytes.NewReader(part.Bytes()) }
		if n < d.partBytes() {
			return d.finish(ctx, c, n)
		}
		if err := d.addPart(ctx, c, n); err != nil {
			return err
		}
	}
}

func (d *destination) addPart(ctx context.Context, c content, n int64) error {
	s := d.s3
	if int64(len(d.parts)) == s.maxParts {
		return fmt.Errorf("%w: %s is larger than the %d bytes that its parts hold: store it from a file", ErrFull, s.location(d.name), d.offset)
	}
	return s.call(ctx, d.name, func(w *watchdog) (err error) {
		if d.uploadID == "" {
			if d.uploadID, err = s.core.NewMultipartUpload(w.ctx, s.config.Bucket, s.prefix+d.name, d.described(d.options(false))); err != nil {
				return err
			}
		}
		number := len(d.parts) + 1
		part, err := s.core.PutObjectPart(w.ctx, s.config.Bucket, s.prefix+d.name, d.uploadID, number, w.watch(c()), n,
			minio.PutObjectPartOptions{DisableContentSha256: true})
		if err == nil {
			d.parts, d.offset = append(d.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag}), d.offset+n
		}
		return err
	})
}

// finish writes the last n bytes, and makes the object visible.
func (d *destination) finish(ctx context.Context, c content, n int64) error {
	if len(d.parts) > 0 && n > 0 {
		if err := d.addPart(ctx, c, n); err != nil {
			return err
		}
	}
	if d.replaces == nil {
		return d.commit(ctx, c, n, false)
	}
	now, err := d.s3.peek(ctx, d.name, 1) // for services that ignore or refuse conditions
	if err != nil {
		return err
	}
	if now.etag != d.replaces.etag {
		return errChanged
	}
	if err = d.commit(ctx, c, n, true); errors.Is(err, errUnsupported) {
		err = d.commit(ctx, c, n, false)
	}
	return err
}

func (d *destination) commit(ctx context.Context, c content, n int64, conditional bool) error {
	s := d.s3
	return s.call(ctx, d.name, func(w *watchdog) (err error) {
		if len(d.parts) == 0 {
			_, err = s.core.PutObject(w.ctx, s.config.Bucket, s.prefix+d.name, w.watch(c()), n, "", "", d.described(d.options(conditional)))
		} else {
			w.timer.Reset(completeTimeout)
			_, err = s.core.CompleteMultipartUpload(w.ctx, s.config.Bucket, s.prefix+d.name, d.uploadID, d.parts, d.options(conditional))
		}
		return err
	})
}

// options leave the payload unsigned: hashing it would cost more than all else, and TLS protects it. The conditions are those of "How
// to prevent object overwrites with conditional writes" in the S3 User Guide.
func (d *destination) options(conditional bool) minio.PutObjectOptions {
	options := minio.PutObjectOptions{DisableContentSha256: true, ContentType: "application/octet-stream"}
	if !d.sealed {
		options.ContentType = ContentType(d.name)
	}
	switch {
	case !conditional:
	case d.replaces.exists:
		options.SetMatchETag(d.replaces.etag)
	default:
		options.SetMatchETagExcept("*")
	}
	return options
}

// described adds what the configuration says about new objects.
func (d *destination) described(options minio.PutObjectOptions) minio.PutObjectOptions {
	options.UserMetadata, options.UserTags, options.ContentDisposition = d.s3.metadata, d.s3.tags, d.s3.config.ContentDisposition
	options.CacheControl = d.cacheControl
	return options
}

// abort drops the parts so far, as far as the storage lets it.
func (d *destination) abort(ctx context.Context) {
	if s := d.s3; d.uploadID != "" {
		_ = s.call(ctx, d.name, func(w *watchdog) error {
			return s.core.AbortMultipartUpload(w.ctx, s.config.Bucket, s.prefix+d.name, d.uploadID)
		})
	}
	d.uploadID, d.parts, d.offset = "", nil, 0
}

// abortUploads aborts the multipart uploads of an object, or of those in a folder if name ends with a slash, as far as the storage
// lets it: their parts are invisible, but are paid for.
func (s *s3) abortUploads(ctx context.Context, name string) {
	var found minio.ListMultipartUploadsResult
	_ = s.call(ctx, name, func(w *watchdog) (err error) {
		found, err = s.core.ListMultipartUploads(w.ctx, s.config.Bucket, s.prefix+name, "", "", "", maxPage)
		return err
	})
	for _, u := range found.Uploads {
		if len(u.Key) > len(s.prefix) && (u.Key == s.prefix+name || name[len(name)-1] == '/') {
			(&destination{s3: s, name: u.Key[len(s.prefix):], uploadID: u.UploadID}).abort(ctx)
		}
	}
}

// remove deletes objects, in batches in their order.
func (s *s3) remove(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, maxPage) {
		objects := make([]minio.ObjectInfo, len(batch))
		for i, name := range batch {
			objects[i].Key = s.prefix + name
		}
		err := s.call(ctx, batch[0], func(w *watchdog) error {
			w.timer.Reset(4 * stallTimeout)
			results, err := s.core.RemoveObjectsWithIter(w.ctx, s.config.Bucket, slices.Values(objects), minio.RemoveObjectsOptions{})
			if err != nil {
				return err
			}
			for result := range results {
				w.timer.Reset(stallTimeout)
				if result.Err != nil && minio.ToErrorResponse(result.Err).Code != "NoSuchKey" {
					return result.Err
				}
			}
			return w.ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return nil
}
