package tests3

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
)

// What a Server knows.
const (
	Endpoint  = "http://s3.invalid" // for clients in memory; RFC 6761 §6.4: never resolves
	Region    = "eu-test-1"
	Bucket    = "recordings"
	AccessKey = "TESTACCESSKEY"
	Secret    = "secret-of-the-test-bucket"
)

// Outage is a way to fail.
type Outage int

// The outages.
const (
	None       Outage = iota
	Refuse            // connections fail at once
	Hang              // requests get no answer, and fail when the outage ends
	Overloaded        // 503 SlowDown
	LoseAnswer        // requests take effect, but their answers are lost
	Full              // PUT is answered with 507, as by a MinIO whose disks are full
	ReadOnly          // all but GET is answered with 403 AccessDenied
)

var errConnection = errors.New("connection reset by the test")

// Server is a bucket in memory. Its methods may be called concurrently.
type Server struct {
	outages
	// Base is the path of the endpoint, such as "/storage/v1/s3", or "". It is set before the first request.
	Base string

	mu        sync.Mutex
	objects   map[string]object   // guarded by mu
	uploads   map[string]*upload  // guarded by mu; by ID
	serial    int                 // guarded by mu; makes IDs and ETags
	requests  int                 // guarded by mu
	intercept func(*http.Request) // guarded by mu
}

// Link is one client's way to a Server, which can fail alone.
type Link struct {
	outages
	server *Server
}

var (
	_ http.RoundTripper = (*Server)(nil)
	_ http.RoundTripper = (*Link)(nil)
	_ http.Handler      = (*Server)(nil)
)

// New returns a Server with an empty bucket.
func New() *Server { return &Server{objects: map[string]object{}, uploads: map[string]*upload{}} }

// Link returns a new way to the Server.
func (s *Server) Link() *Link { return &Link{server: s} }

// RoundTrip answers a request in memory.
func (s *Server) RoundTrip(r *http.Request) (*http.Response, error) {
	return s.through(r, func() (*http.Response, error) {
		var body bytes.Buffer
		if r.Body != nil {
			body.Grow(int(max(0, r.ContentLength)) + bytes.MinRead)
			if _, err := body.ReadFrom(r.Body); err != nil {
				return nil, err
			}
		}
		s.mu.Lock()
		s.requests++
		intercept := s.intercept
		s.mu.Unlock()
		if intercept != nil {
			intercept(r)
		}
		return s.answer(r, body.Bytes()).response(r), nil
	})
}

// RoundTrip passes a request to the Server.
func (l *Link) RoundTrip(r *http.Request) (*http.Response, error) {
	return l.through(r, func() (*http.Response, error) { return l.server.RoundTrip(r) })
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response, err := s.RoundTrip(r)
	if err != nil {
		panic(http.ErrAbortHandler) // closes the connection
	}
	defer func() { _ = response.Body.Close() }()
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(w, response.Body)
}

// Keys returns the keys of all objects, sorted.
func (s *Server) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.objects))
}

// Object returns a copy of an object's bytes, and whether it exists.
func (s *Server) Object(key string) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o, exists := s.objects[key]
	return append([]byte{}, o.data...), exists
}

// SetObject stores a copy of data; nil deletes the object.
func (s *Server) SetObject(key string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.objects, key); data != nil {
		s.objects[key] = s.newObjectLocked(bytes.Clone(data), "")
	}
}

// Uploads returns the number of multipart uploads that are neither completed nor aborted.
func (s *Server) Uploads() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.uploads)
}

// Requests returns the number of requests that have reached the bucket.
func (s *Server) Requests() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

// Intercept has f called before each request takes effect, in the request's goroutine and without a lock; nil ends that.
func (s *Server) Intercept(f func(*http.Request)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.intercept = f
}

// outages is the switch of a Server or a Link.
type outages struct {
	lock    sync.Mutex
	outage  Outage        // guarded by lock
	changed chan struct{} // guarded by lock; closed when outage is set again
}

// SetOutage begins an outage, or ends it with None.
func (o *outages) SetOutage(outage Outage) {
	o.lock.Lock()
	defer o.lock.Unlock()
	if o.changed != nil {
		close(o.changed)
	}
	o.outage, o.changed = outage, make(chan struct{})
}

func (o *outages) through(r *http.Request, next func() (*http.Response, error)) (*http.Response, error) {
	if r.Body != nil {
		defer func() { _ = r.Body.Close() }()
	}
	o.lock.Lock()
	outage, changed := o.outage, o.changed
	o.lock.Unlock()
	switch {
	case r.Context().Err() != nil:
		return nil, r.Context().Err()
	case outage == Refuse:
		return nil, errConnection
	case outage == Hang:
		select {
		case <-changed:
			return nil, errConnection
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	case outage == Overloaded:
		return failure(http.StatusServiceUnavailable, "SlowDown").response(r), nil
	case outage == Full && r.Method == http.MethodPut:
		return failure(http.StatusInsufficientStorage, "XMinioStorageFull").response(r), nil
	case outage == ReadOnly && r.Method != http.MethodGet:
		return failure(http.StatusForbidden, "AccessDenied").response(r), nil
	}
	response, err := next()
	if err == nil && outage == LoseAnswer {
		_ = response.Body.Close()
		return nil, errConnection
	}
	return response, err
}

// reply is an answer.
type reply struct {
	status int
	header http.Header
	body   []byte
}

func (a reply) response(r *http.Request) *http.Response {
	header := http.Header{"Content-Length": {strconv.Itoa(len(a.body))}}
	maps.Copy(header, a.header)
	return &http.Response{
		StatusCode: a.status, Status: strconv.Itoa(a.status) + " " + http.StatusText(a.status), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: header, ContentLength: int64(len(a.body)), Body: io.NopCloser(bytes.NewReader(a.body)), Request: r,
	}
}
