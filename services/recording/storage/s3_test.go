package storage

import (
	"bytes"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
)

// Cloudflare R2, "Multipart upload": all parts except the last one must be the same size.
func TestPartsHaveOneSize(t *testing.T) {
	d := &destination{}
	for _, n := range []int{0, 1000, 9999} {
		d.parts = make([]minio.CompletePart, n)
		require.EqualValues(t, minPartBytes, d.partBytes(), "after %d parts", n)
	}
}

func TestFileThatOutgrowsItsPartsGetsLargerOnes(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		u := r.begin()
		u.store.backend.(*bucket).maxParts = 2
		w := r.create(u, "screen.webm")
		w.add(2 * minPartBytes)
		pass(3 * time.Second)
		require.Equal(r, 1, r.server.Uploads())
		w.add(minPartBytes + 1)
		r.finish(u, w)

		r.store.backend.(*bucket).maxParts = 2
		content := make([]byte, 2*minPartBytes+1)
		require.NoError(r, r.store.Put(r.Context(), "known", bytes.NewReader(content)))
		require.ErrorIs(r, r.store.Put(r.Context(), "unknown", io.MultiReader(bytes.NewReader(content))), ErrFull)
		require.Zero(r, r.server.Uploads())
	})
}

func TestNewObjectsAreDescribed(t *testing.T) {
	server := tests3.New()
	var described []http.Header
	server.Intercept(func(q *http.Request) {
		if !q.URL.Query().Has("uploadId") {
			described = append(described, q.Header)
		}
	})
	c := bucketConfig(server)
	c.S3.Metadata, c.S3.Tagging, c.S3.ContentDisposition = "Case=7&x-amz-acl=public-read&who=Zo%C3%AB", "team=a+b&keep=30d", `attachment; filename="a b.mp4"`
	for _, size := range []int{1, minPartBytes + 1} {
		require.NoError(t, mustOpen(t, c).Put(t.Context(), "a.mp4", bytes.NewReader(make([]byte, size))))
	}
	require.Len(t, described, 2)
	for _, h := range described {
		require.Equal(t, "7", h.Get("X-Amz-Meta-Case"))
		require.Equal(t, "=?UTF-8?b?Wm/Dqw==?=", h.Get("X-Amz-Meta-Who"))
		require.Equal(t, "public-read", h.Get("X-Amz-Meta-X-Amz-Acl"))
		require.Empty(t, h.Get("X-Amz-Acl"))
		require.Equal(t, "keep=30d&team=a+b", strings.ReplaceAll(h.Get("X-Amz-Tagging"), "%20", "+"))
		require.Equal(t, c.S3.ContentDisposition, h.Get("Content-Disposition"))
	}

	c.S3.Transport = transportFunc(func(q *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusNotImplemented, Header: http.Header{}, Body: http.NoBody, Request: q}, nil
	})
	err := mustOpen(t, c).Check(t.Context())
	require.ErrorContains(t, err, "leave s3.tagging out")
	require.NotErrorIs(t, err, ErrUnavailable, "a service without tags is not waited for")
}

func TestWrongDescriptionsAreRefusedByName(t *testing.T) {
	for _, c := range []struct {
		key string
		s3  S3Config
	}{
		{"s3.metadata", S3Config{Metadata: "a+b=1"}},
		{"s3.metadata", S3Config{Metadata: "a=1&A=2"}},
		{"s3.metadata", S3Config{Metadata: "a=" + strings.Repeat("x", maxHeaderBytes)}},
		{"s3.tagging", S3Config{Tagging: "a=1&a=2"}},
		{"s3.content_disposition", S3Config{ContentDisposition: "inline\r\nX: y"}},
		{"s3.endpoint", S3Config{Endpoint: "https://s3.invalid/a/../b"}},
	} {
		c.s3.Bucket = "abc"
		require.ErrorContains(t, Config{S3: c.s3}.Validate(), c.key)
	}
}

func TestEndpointWithAPath(t *testing.T) {
	server := tests3.New()
	server.Base = "/storage/v1/s3"
	c := bucketConfig(server)
	c.S3.Endpoint, c.S3.Region = tests3.Endpoint+server.Base+"/", ""
	s := mustOpen(t, c)
	require.NoError(t, s.Check(t.Context()))
	want := noise(minPartBytes + 1)
	require.NoError(t, s.Put(t.Context(), "b.c@example.org+1.mp4", bytes.NewReader(want)))
	got, _ := server.Object("my calls/b.c@example.org+1.mp4")
	require.True(t, bytes.Equal(want, got))
	require.Equal(t, tests3.Endpoint+"/storage/v1/s3/recordings/my%20calls/a", s.Location("a"))
}

func TestOneOfSeveralCreatesAFile(t *testing.T) {
	each(t, []string{"link", "link key", "bucket", "bucket key"}, func(r *rig) {
		errs := make([]error, 4)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { errs[i] = r.store.Create(r.Context(), "d/a_1", []byte{byte(i)}) })
		}
		wg.Wait()
		got, err := read(r, r.store, "d/a_1")
		require.NoError(r, err)
		for i, err := range errs {
			if i == int(got[0]) {
				require.NoError(r, err)
			} else {
				require.ErrorIs(r, err, fs.ErrExist)
			}
		}

		for _, name := range []string{"d/a_2", "d/a_3/x", "d/b"} {
			require.NoError(r, r.store.Create(r.Context(), name, nil))
		}
		names, err := r.store.BeginningWith(r.Context(), "d/a_")
		require.NoError(r, err)
		require.Equal(r, []string{"d/a_1", "d/a_2"}, names)
		require.NoError(r, r.store.Remove(r.Context(), append(names, "d/missing")...))
		left, err := r.store.List(r.Context(), "d")
		require.NoError(r, err)
		require.Len(r, left, 2)
	})
}
