package tests3

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// "Amazon S3 multipart upload limits".
const (
	minPartBytes = 5 << 20
	maxParts     = 10_000
)

// upload is a multipart upload.
type upload struct {
	key, contentType string
	parts            map[int]object
}

type uploadEntry struct {
	Bucket string `xml:",omitempty"`
	Key    string
	ID     string `xml:"UploadId,omitempty"`
	ETag   string `xml:",omitempty"`
}

func (s *Server) multipartLocked(r *http.Request, key string, body []byte) reply {
	query := r.URL.Query()
	id := query.Get("uploadId")
	u := s.uploads[id]
	switch {
	case query.Has("uploads") && key == "" && r.Method == http.MethodGet:
		return s.listUploadsLocked(query)
	case query.Has("uploads") && key != "" && r.Method == http.MethodPost:
		s.serial++
		id = "upload-" + strconv.Itoa(s.serial)
		s.uploads[id] = &upload{key: key, contentType: r.Header.Get("Content-Type"), parts: map[int]object{}}
		return document(http.StatusOK, "InitiateMultipartUploadResult", uploadEntry{Bucket: Bucket, Key: key, ID: id})
	case u == nil || u.key != key:
		return failure(http.StatusNotFound, "NoSuchUpload")
	case r.Method == http.MethodPut:
		number, err := strconv.Atoi(query.Get("partNumber"))
		if err != nil || number < 1 || number > maxParts {
			return failure(http.StatusBadRequest, "InvalidArgument")
		}
		u.parts[number] = s.newObjectLocked(body, "")
		return reply{status: http.StatusOK, header: http.Header{"Etag": {u.parts[number].etag}}}
	case r.Method == http.MethodPost:
		return s.completeLocked(r, id, body)
	case r.Method == http.MethodDelete:
		delete(s.uploads, id)
		return reply{status: http.StatusNoContent}
	}
	return failure(http.StatusNotImplemented, "NotImplemented")
}

func (s *Server) completeLocked(r *http.Request, id string, body []byte) reply {
	var request struct {
		Part []struct {
			PartNumber int
			ETag       string
		}
	}
	if xml.Unmarshal(body, &request) != nil || len(request.Part) == 0 {
		return failure(http.StatusBadRequest, "MalformedXML")
	}
	u := s.uploads[id]
	var pieces [][]byte
	for i, named := range request.Part {
		part, exists := u.parts[named.PartNumber]
		switch {
		case i > 0 && named.PartNumber <= request.Part[i-1].PartNumber:
			return failure(http.StatusBadRequest, "InvalidPartOrder")
		case !exists || strings.Trim(part.etag, `"`) != strings.Trim(named.ETag, `"`):
			return failure(http.StatusBadRequest, "InvalidPart")
		case i < len(request.Part)-1 && len(part.data) < minPartBytes:
			return failure(http.StatusBadRequest, "EntityTooSmall")
		case i > 0 && (len(part.data) > len(pieces[0]) || i < len(request.Part)-1 && len(part.data) < len(pieces[0])): // as Cloudflare R2
			return failure(http.StatusBadRequest, "InvalidPart")
		}
		pieces = append(pieces, part.data)
	}
	o := s.newObjectLocked(bytes.Join(pieces, nil), u.contentType)
	if answer := s.putLocked(r, u.key, o); answer.status != http.StatusOK {
		return answer
	}
	delete(s.uploads, id)
	return document(http.StatusOK, "CompleteMultipartUploadResult", uploadEntry{Bucket: Bucket, Key: u.key, ETag: o.etag})
}

// listUploadsLocked answers with one page, however long.
func (s *Server) listUploadsLocked(query url.Values) reply {
	var result struct {
		EncodingType string `xml:",omitempty"`
		Upload       []uploadEntry
	}
	result.EncodingType = query.Get("encoding-type")
	for id, u := range s.uploads {
		if strings.HasPrefix(u.key, query.Get("prefix")) {
			result.Upload = append(result.Upload, uploadEntry{Key: encodeKey(query, u.key), ID: id})
		}
	}
	slices.SortFunc(result.Upload, func(a, b uploadEntry) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.ID, b.ID)) })
	return document(http.StatusOK, "ListMultipartUploadsResult", result)
}
