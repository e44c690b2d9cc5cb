package input

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	// maxDownload is the rate at which a pull may read ahead, in bits per second.
	maxDownload = 4 * maxBitrate
	blockBytes  = 256 << 10
	// cacheBytes of a file stay at hand, so that going back and forth between its tracks needs no request.
	cacheBytes = 16 << 20
	// maxSkip is the longest gap that is read through, and not skipped by a new request.
	maxSkip = 2 << 20
)

var errNoRanges = errors.New("the server takes no range requests, which this MP4 file needs: rewrite it with ffmpeg -c copy -movflags +faststart")

func (p *puller) startHTTP() (stop func()) {
	t := p.guard.Transport(connectTimeout)
	t.TLSClientConfig, t.MaxResponseHeaderBytes, t.MaxIdleConns, t.IdleConnTimeout = p.tls, 64<<10, 4, time.Minute
	p.download = ratelimit.New(ratelimit.PerSecond(maxDownload/8, time.Second))
	p.http = &http.Client{Transport: t, CheckRedirect: func(r *http.Request, via []*http.Request) error {
		if r.Header.Del("Referer"); len(via) > maxRedirects {
			return errors.New("too many redirects")
		}
		return nil
	}}
	return t.CloseIdleConnections
}

// remote reads a resource by HTTP. If the server takes range requests, it can seek, and goes on after a broken connection.
type remote struct {
	p   *puller
	ctx context.Context
	url *url.URL

	body     io.ReadCloser
	final    *url.URL // after redirects
	ranges   bool
	size     int64 // -1: unknown
	position int64
	start    int64 // of the latest request
	end      int64 // of the range that is wanted; 0: the resource's

	cache  []block // for ReadAt, the oldest first
	cached int
}

type block struct {
	offset int64
	data   []byte
}

// request asks for the bytes from an offset. A server that ignores the range answers from 0.
func (r *remote) request(offset int64) error {
	r.close()
	if r.url.Scheme != "http" && r.url.Scheme != "https" {
		return malformed("the playlist names a URL that is not HTTP")
	}
	request, err := http.NewRequestWithContext(r.ctx, http.MethodGet, r.url.String(), nil)
	if err != nil {
		return r.p.explain(err)
	}
	request.Header.Set("User-Agent", "Meridian")
	if r.end > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, r.end-1))
	} else if offset > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	response, err := r.p.http.Do(request) //nolint:bodyclose // by close
	if err != nil {
		return r.p.explain(err)
	}
	r.body, r.final, r.start = response.Body, response.Request.URL, offset
	switch response.StatusCode {
	case http.StatusOK:
		r.position, r.size = 0, response.ContentLength
		r.ranges = offset == 0 && r.size > 0 && response.Header.Get("Accept-Ranges") != "none" // until it shows otherwise
	case http.StatusPartialContent:
		if r.position = offset; !strings.HasPrefix(response.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", offset)) {
			return r.p.explain(errors.New("the server answered with another range than was asked for"))
		}
	default:
		return fmt.Errorf("%s: the server answered %d %s", Redact(r.final.String()), response.StatusCode, http.StatusText(response.StatusCode))
	}
	return nil
}

func (r *remote) close() {
	if r.body != nil {
		_ = r.body.Close()
	}
}

func (r *remote) Read(b []byte) (int, error) {
	n, err := r.body.Read(b)
	r.position += int64(n)
	if pause := r.p.download.Take(n, time.Now()); pause > 0 {
		_ = wait.Sleep(r.ctx, pause)
	}
	switch at := r.position; {
	case err == nil || errors.Is(err, io.EOF):
		return n, err
	case r.ranges && at > r.start && r.request(at) == nil && r.position == at:
		return n, nil
	}
	r.close()
	return n, r.p.explain(err)
}

// ReadAt is for one goroutine. It takes the place of Read from its first call on.
func (r *remote) ReadAt(b []byte, offset int64) (n int, err error) {
	for n < len(b) && err == nil {
		at := offset + int64(n)
		if i := slices.IndexFunc(r.cache, func(c block) bool { return at >= c.offset && at-c.offset < int64(len(c.data)) }); i >= 0 {
			n += copy(b[n:], r.cache[i].data[at-r.cache[i].offset:])
			continue
		}
		switch gap := at - r.position; {
		case r.size >= 0 && at >= r.size:
			err = io.EOF
		case gap >= 0 && (gap <= maxSkip || !r.ranges && gap < cacheBytes-maxSkip):
			err = r.readBlock()
		case r.ranges:
			err = r.request(at)
		default:
			err = errNoRanges
		}
	}
	return n, err
}

func (r *remote) readBlock() error {
	size, least := blockBytes, blockBytes
	if r.size < 0 { // It may be live.
		size, least = 8<<10, 1
	}
	offset, data := r.position, make([]byte, size)
	n, err := io.ReadAtLeast(r, data, least)
	if n == 0 {
		return err
	}
	r.keep(block{offset, data[:n]})
	return nil
}

func (r *remote) keep(b block) {
	r.cache, r.cached = append(r.cache, b), r.cached+cap(b.data)
	for r.cached > cacheBytes {
		r.cached -= cap(r.cache[0].data)
		r.cache = slices.Delete(r.cache, 0, 1)
	}
}

// readAll reads a whole resource, or the range that was asked for.
func readAll(r io.Reader, most int64, what string) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, most+1))
	if int64(len(b)) > most {
		return nil, fmt.Errorf("%w: %s has more than %d bytes", errMalformed, what, most)
	}
	return b, err
}
