package tests3

import (
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The example "GET Object" of "Signature Calculations for the Authorization Header".
func TestSignatureOfTheDocumentation(t *testing.T) {
	r, err := http.NewRequest(http.MethodGet, "https://examplebucket.s3.amazonaws.com/test.txt", nil) // never sent
	require.NoError(t, err)
	r.Header.Set("Range", "bytes=0-9")
	r.Header.Set("X-Amz-Content-Sha256", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855")
	r.Header.Set("X-Amz-Date", "20130524T000000Z")
	require.Equal(t, "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
		signature(r, "host;range;x-amz-content-sha256;x-amz-date", []string{"20130524", "us-east-1", "s3", "aws4_request"}, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"))
}

type answer struct {
	Code, UploadId, NextContinuationToken string
	Contents                              []struct{ Key string }

	header http.Header
	body   string
}

func ask(t *testing.T, s *Server, method, target, body string, header ...string) (a answer) {
	t.Helper()
	r, err := http.NewRequest(method, Endpoint+"/"+Bucket+target, strings.NewReader(body))
	require.NoError(t, err)
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	scope := []string{"20260101", Region, "s3", "aws4_request"}
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=host, Signature=%s",
		AccessKey, strings.Join(scope, "/"), signature(r, "host", scope, Secret)))
	response, err := s.RoundTrip(r)
	require.NoError(t, err)
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	_ = xml.Unmarshal(text, &a)
	a.header, a.body = response.Header, string(text)
	return a
}

func TestRangesAndConditions(t *testing.T) {
	s := New()
	etag := ask(t, s, http.MethodPut, "/a", "0123456789", "If-None-Match", "*").header.Get("ETag")
	for asked, want := range map[string]string{"bytes=2-4": "234", "bytes=8-": "89", "bytes=-3": "789", "bytes=8-99": "89", "": "0123456789"} {
		require.Equal(t, want, ask(t, s, http.MethodGet, "/a", "", "Range", asked).body, asked)
	}
	require.Equal(t, "InvalidRange", ask(t, s, http.MethodGet, "/a", "", "Range", "bytes=10-").Code)
	require.Equal(t, "PreconditionFailed", ask(t, s, http.MethodPut, "/a", "x", "If-None-Match", "*").Code)
	require.Empty(t, ask(t, s, http.MethodPut, "/a", "x", "If-Match", etag).Code)
	require.Equal(t, "PreconditionFailed", ask(t, s, http.MethodPut, "/a", "y", "If-Match", etag).Code)
}

func TestListingHasPages(t *testing.T) {
	s := New()
	for _, key := range []string{"a/3", "a/1", "b", "a/2"} {
		s.SetObject(key, []byte{})
	}
	first := ask(t, s, http.MethodGet, "?list-type=2&prefix=a/&max-keys=2", "")
	require.Equal(t, []struct{ Key string }{{"a/1"}, {"a/2"}}, first.Contents)
	second := ask(t, s, http.MethodGet, "?list-type=2&prefix=a/&continuation-token="+first.NextContinuationToken, "")
	require.Equal(t, []struct{ Key string }{{"a/3"}}, second.Contents)
	require.Empty(t, second.NextContinuationToken)
}

func TestOnlyTheLastPartMayBeSmall(t *testing.T) {
	s := New()
	target := "/a?uploadId=" + ask(t, s, http.MethodPost, "/a?uploads", "").UploadId
	var parts []string
	for n := 1; n <= 2; n++ {
		etag := ask(t, s, http.MethodPut, fmt.Sprint(target, "&partNumber=", n), "small").header.Get("ETag")
		parts = append(parts, fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", n, etag))
	}
	complete := func(parts ...string) string {
		return ask(t, s, http.MethodPost, target, "<CompleteMultipartUpload>"+strings.Join(parts, "")+"</CompleteMultipartUpload>").Code
	}
	require.Equal(t, "EntityTooSmall", complete(parts...))
	require.Empty(t, s.Keys(), "parts are invisible")
	require.Empty(t, complete(parts[1]))
	require.Equal(t, []string{"a"}, s.Keys())
	require.Equal(t, "NoSuchUpload", complete(parts[1]))
}
