package tests3

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const maxKeys = 1000 // of a listing or a deletion

// object is an object or a part. Its data never change.
type object struct {
	data        []byte
	etag        string // with quotes
	contentType string
	modified    time.Time
}

type problem struct {
	Code   string
	Region string `xml:",omitempty"`
}

func failure(status int, code string) reply { return document(status, "Error", problem{Code: code}) }

func document(status int, root string, content any) reply {
	var body bytes.Buffer
	if err := xml.NewEncoder(&body).EncodeElement(content, xml.StartElement{Name: xml.Name{Local: root}}); err != nil {
		panic(err) // our own types
	}
	return reply{status: status, header: http.Header{"Content-Type": {"application/xml"}}, body: body.Bytes()}
}

func (s *Server) answer(r *http.Request, body []byte) reply {
	if answer, refused := refusal(r); refused {
		return answer
	}
	below, found := strings.CutPrefix(r.URL.Path, s.Base+"/")
	bucket, key, _ := strings.Cut(below, "/")
	query := r.URL.Query()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !found || bucket != Bucket:
		return failure(http.StatusNotFound, "NoSuchBucket")
	case len(key) > 1024:
		return failure(http.StatusBadRequest, "KeyTooLongError")
	case r.ContentLength < 0:
		return failure(http.StatusLengthRequired, "MissingContentLength")
	case r.ContentLength != int64(len(body)):
		return failure(http.StatusBadRequest, "IncompleteBody")
	case strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING"), query.Get("delimiter") != "":
	case query.Has("uploads") || query.Has("uploadId"):
		return s.multipartLocked(r, key, body)
	case key == "" && r.Method == http.MethodGet && query.Has("location"):
		return document(http.StatusOK, "LocationConstraint", Region)
	case key == "" && r.Method == http.MethodGet && query.Get("list-type") == "2":
		return s.listLocked(query)
	case key == "" && r.Method == http.MethodPost && query.Has("delete"):
		return s.deleteLocked(body)
	case key == "" || len(query) > 0:
	case r.Method == http.MethodGet:
		return s.getLocked(r, key)
	case r.Method == http.MethodPut:
		return s.putLocked(r, key, s.newObjectLocked(body, r.Header.Get("Content-Type")))
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		return reply{status: http.StatusNoContent}
	}
	return failure(http.StatusNotImplemented, "NotImplemented")
}

func (s *Server) newObjectLocked(data []byte, contentType string) object {
	s.serial++
	return object{data: data, etag: fmt.Sprintf(`"%032x"`, s.serial), contentType: cmp.Or(contentType, "binary/octet-stream"), modified: time.Now().UTC()}
}

func (s *Server) putLocked(r *http.Request, key string, o object) reply {
	old, exists := s.objects[key]
	match := r.Header.Get("If-Match")
	switch {
	case match != "" && !exists:
		return failure(http.StatusNotFound, "NoSuchKey")
	case match != "" && match != old.etag, r.Header.Get("If-None-Match") == "*" && exists:
		return failure(http.StatusPreconditionFailed, "PreconditionFailed")
	}
	s.objects[key] = o
	return reply{status: http.StatusOK, header: http.Header{"Etag": {o.etag}}}
}

func (s *Server) getLocked(r *http.Request, key string) reply {
	o, exists := s.objects[key]
	if !exists {
		return failure(http.StatusNotFound, "NoSuchKey")
	}
	if match := r.Header.Get("If-Match"); match != "" && match != o.etag {
		return failure(http.StatusPreconditionFailed, "PreconditionFailed")
	}
	header := http.Header{"Etag": {o.etag}, "Content-Type": {o.contentType}, "Last-Modified": {o.modified.Format(http.TimeFormat)}}
	from, to, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Range"), "bytes="), "-")
	first, noFirst := strconv.Atoi(from)
	last, noLast := strconv.Atoi(to)
	size := len(o.data)
	switch {
	case from == "" && noLast == nil:
		first, last = max(0, size-last), size
	case noFirst == nil && to == "":
		last = size
	case noFirst != nil || noLast != nil || last < first: // RFC 9110 §14.2: a server may ignore a range that is not valid
		return reply{status: http.StatusOK, header: header, body: o.data}
	}
	if first >= size {
		return failure(http.StatusRequestedRangeNotSatisfiable, "InvalidRange")
	}
	last = min(last, size-1)
	header.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", first, last, size))
	return reply{status: http.StatusPartialContent, header: header, body: o.data[first : last+1]}
}

func (s *Server) listLocked(query url.Values) reply {
	type entry struct {
		Key, ETag    string
		Size         int
		LastModified time.Time
	}
	var result struct {
		IsTruncated           bool
		KeyCount              int
		NextContinuationToken string `xml:",omitempty"`
		EncodingType          string `xml:",omitempty"`
		Contents              []entry
	}
	limit, err := strconv.Atoi(cmp.Or(query.Get("max-keys"), strconv.Itoa(maxKeys)))
	after, badToken := url.QueryUnescape(query.Get("continuation-token"))
	if err != nil || limit < 0 || badToken != nil {
		return failure(http.StatusBadRequest, "InvalidArgument")
	}
	prefix, after := query.Get("prefix"), cmp.Or(after, query.Get("start-after"))
	var keys []string
	for key := range s.objects {
		if key > after && strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	if limit = min(limit, maxKeys); len(keys) > limit {
		if keys = keys[:limit]; limit > 0 {
			result.IsTruncated, result.NextContinuationToken = true, url.QueryEscape(keys[limit-1])
		}
	}
	result.KeyCount, result.EncodingType = len(keys), query.Get("encoding-type")
	for _, key := range keys {
		o := s.objects[key]
		result.Contents = append(result.Contents, entry{encodeKey(query, key), o.etag, len(o.data), o.modified})
	}
	return document(http.StatusOK, "ListBucketResult", result)
}

func encodeKey(query url.Values, key string) string {
	if query.Get("encoding-type") == "url" {
		return url.QueryEscape(key)
	}
	return key
}

func (s *Server) deleteLocked(body []byte) reply {
	type entry struct{ Key string }
	var request struct {
		Quiet  bool
		Object []entry
	}
	if xml.Unmarshal(body, &request) != nil || len(request.Object) == 0 || len(request.Object) > maxKeys {
		return failure(http.StatusBadRequest, "MalformedXML")
	}
	for _, o := range request.Object {
		delete(s.objects, o.Key)
	}
	var result struct{ Deleted []entry }
	if !request.Quiet {
		result.Deleted = request.Object
	}
	return document(http.StatusOK, "DeleteResult", result)
}
