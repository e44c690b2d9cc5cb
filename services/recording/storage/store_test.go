package storage

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
)

var storeKinds = []string{"link", "link key", "bucket", "bucket key"}

func TestPutListDelete(t *testing.T) {
	each(t, storeKinds, func(r *rig) {
		ctx := r.Context()
		names := func(prefix string) (names []string) {
			entries, err := r.store.List(ctx, prefix)
			require.NoError(r, err)
			for _, e := range entries {
				names = append(names, e.Name)
			}
			return names
		}
		require.Empty(r, names(""))
		require.NoError(r, r.store.Delete(ctx, "a"))
		require.NoError(r, r.store.Salvage(ctx, "a"))
		require.NoError(r, r.store.Check(ctx))
		require.Empty(r, r.stored(), "Check leaves nothing behind")

		for name, size := range map[string]int{"a/b/c": 0, "a/d %2F&<é>.mp4": 300_000, "ab": 5} {
			want := noise(size)
			require.NoError(r, r.store.Put(ctx, name, strings.NewReader("former")))
			require.NoError(r, r.store.Put(ctx, name, bytes.NewReader(want)))
			failing := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
			require.ErrorIs(r, r.store.Put(ctx, name, failing), io.ErrUnexpectedEOF)
			got, err := read(r, r.store, name)
			require.NoError(r, err)
			same(r, want, got)
		}
		require.Len(r, r.stored(), 3)
		require.Equal(r, []string{"a/b/c", "a/d %2F&<é>.mp4", "ab"}, names(""))
		require.Equal(r, []string{"a/b/c"}, names("a/b/"))
		for _, missing := range []string{"a", "ab/c", "x/y"} {
			_, err := r.store.Open(ctx, missing)
			require.ErrorIs(r, err, fs.ErrNotExist, missing)
		}
		require.NoError(r, r.store.Delete(ctx, "a"))
		require.Equal(r, []string{"ab"}, names(""))
		require.NoError(r, r.store.Delete(ctx, "ab"))
		require.Empty(r, r.stored())
	})
}

func TestListingOfSeveralPages(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		for i := range smallPage + maxPage + 5 {
			r.server.SetObject(fmt.Sprint("my calls/many/", i), []byte{})
		}
		entries, err := r.store.List(r.Context(), "many")
		require.NoError(r, err)
		require.Len(r, entries, smallPage+maxPage+5)
	})
}

func TestFailedPutLeavesNoParts(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		failing := io.MultiReader(bytes.NewReader(make([]byte, minPartBytes)), iotest.ErrReader(fs.ErrInvalid))
		require.ErrorIs(r, r.store.Put(r.Context(), "a", failing), fs.ErrInvalid)
		require.Equal(r, 3, r.server.Requests(), "begin, part, abort")
		r.ordinary()
	})
}

func TestReplacedFileIsNotMixed(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		require.NoError(r, r.store.Put(r.Context(), "a", bytes.NewReader(noise(2*firstBytes))))
		f, err := r.store.Open(r.Context(), "a")
		require.NoError(r, err)
		defer f.Close()
		require.NoError(r, r.store.Put(r.Context(), "a", bytes.NewReader(noise(2*firstBytes))))
		_, err = io.ReadAll(f)
		require.ErrorContains(r, err, "replaced")
	})
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestReadGoesOnAfterABrokenConnection(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		want := noise(600_000)
		require.NoError(r, r.store.Put(r.Context(), "a", bytes.NewReader(want)))
		c := r.store.config
		c.S3.Transport = transportFunc(func(q *http.Request) (*http.Response, error) {
			answer, err := r.server.RoundTrip(q)
			answer.Body = io.NopCloser(io.LimitReader(answer.Body, 200_000))
			return answer, err
		})
		got, err := read(r, mustOpen(r, c), "a")
		require.NoError(r, err)
		same(r, want, got)
	})
}

// Over real HTTP, with the region left to the service, and served to a player.
func TestOverLoopback(t *testing.T) {
	server := tests3.New()
	listener := httptest.NewServer(server)
	t.Cleanup(listener.Close)
	c := bucketConfig(server)
	c.Key, c.S3.Endpoint, c.S3.Region, c.S3.Transport = testKey, listener.URL, "", nil
	s := mustOpen(t, c)
	want := noise(500_000)
	require.NoError(t, s.Put(t.Context(), "call.mp4", bytes.NewReader(want)))
	require.Equal(t, c.S3.Endpoint+"/recordings/my%20calls/call.mp4", s.Location("call.mp4"))
	f, err := s.Open(t.Context(), "call.mp4")
	require.NoError(t, err)
	defer f.Close()
	request, answer := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
	request.Header.Set("Range", "bytes=200000-399999")
	http.ServeContent(answer, request, "call.mp4", time.Time{}, f)
	same(t, want[200_000:400_000], answer.Body.Bytes())
}

func TestKeys(t *testing.T) {
	dir := t.TempDir()
	plain, keyed := mustOpen(t, Config{Folder: dir}), mustOpen(t, Config{Folder: dir, Key: testKey})
	require.NoError(t, plain.Put(t.Context(), "before", strings.NewReader("one")))
	require.NoError(t, keyed.Put(t.Context(), "after", strings.NewReader("two")))
	inBase64 := mustOpen(t, Config{Folder: dir, Key: base64.StdEncoding.EncodeToString(testKeys.master) + "\n"})
	for name, want := range map[string]string{"before": "one", "after": "two"} {
		got, err := read(t, inBase64, name)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	for key, text := range map[string]string{"": "has no key", otherKey: "another key"} {
		_, err := read(t, mustOpen(t, Config{Folder: dir, Key: key}), "after")
		require.ErrorIs(t, err, ErrKey)
		require.ErrorContains(t, err, text)
		require.ErrorContains(t, err, filepath.Join(dir, "after"))
	}
}

func TestProblemsOfABucket(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*S3Config)
		outage tests3.Outage
		want   error
		text   string
	}{
		"access key": {change: func(c *S3Config) { c.AccessKey = "OTHER" }, want: ErrCredentials, text: "s3.access_key"},
		"secret":     {change: func(c *S3Config) { c.Secret += "x" }, want: ErrCredentials, text: "s3.secret"},
		"region":     {change: func(c *S3Config) { c.Region = "us-west-2" }, want: ErrRegion, text: tests3.Region},
		"bucket":     {change: func(c *S3Config) { c.Bucket = "missing" }, want: ErrNoBucket, text: `"missing"`},
		"no region":  {change: func(c *S3Config) { c.Bucket, c.Region = "missing", "" }, want: ErrNoBucket, text: `"missing"`},
		"read only":  {outage: tests3.ReadOnly, want: ErrCredentials, text: "s3:PutObject"},
		"full":       {outage: tests3.Full, want: ErrFull, text: "quota"},
		"refuses":    {outage: tests3.Refuse, want: ErrUnavailable, text: "s3.endpoint"},
		"hangs":      {outage: tests3.Hang, want: ErrUnavailable, text: "has not answered"},
	} {
		t.Run(name, func(t *testing.T) {
			with(t, "bucket", func(r *rig) {
				if r.link.SetOutage(c.outage); c.change != nil {
					c.change(&r.config.S3)
				}
				err := mustOpen(r, r.config).Check(r.Context())
				require.ErrorIs(r, err, c.want)
				require.ErrorContains(r, err, c.text)
				require.NotContains(r, err.Error(), tests3.Secret)
				u := r.begin()
				r.create(u, "a").add(1)
				pass(2 * patience)
				require.ErrorIs(r, u.Problem(), c.want)
			})
		})
	}
}

func TestSourcesOfCredentials(t *testing.T) {
	shared := filepath.Join(t.TempDir(), "credentials")
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", shared)
	t.Setenv("AWS_CONFIG_FILE", shared+".none")
	c := bucketConfig(tests3.New())
	c.S3.AccessKey, c.S3.Secret = "", ""
	for _, p := range c.S3.providers() {
		require.IsNotType(t, &credentials.IAM{}, p, "the metadata service is asked only if the configuration says so")
	}
	err := mustOpen(t, c).Check(t.Context())
	require.ErrorIs(t, err, ErrCredentials)
	require.ErrorContains(t, err, "AWS_ACCESS_KEY_ID")

	require.NoError(t, os.WriteFile(shared, fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", tests3.AccessKey, tests3.Secret), 0o600))
	require.NoError(t, mustOpen(t, c).Check(t.Context()))
	require.NoError(t, os.Remove(shared))
	t.Setenv("AWS_ACCESS_KEY_ID", tests3.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", tests3.Secret)
	require.NoError(t, mustOpen(t, c).Check(t.Context()))
}

func TestValidate(t *testing.T) {
	for text, c := range map[string]Config{
		"set folder or s3.bucket": {},
		"folder is a URL":         {Folder: "s3://bucket"},
		"openssl rand -hex 32":    {Folder: "a", Key: "hunter2"},
		"32 bytes":                {Folder: "a", Key: testKey[:32]},
		"upload_interval":         {Folder: "a", UploadInterval: 5},
		"s3.bucket is missing":    {Folder: "a", S3: S3Config{Region: "eu"}},
		"not the name of a bucke": {S3: S3Config{Bucket: "a/b"}},
		"s3.endpoint":             {S3: S3Config{Bucket: "abc", Endpoint: "https://me:hunter2@s3.invalid"}},
		"s3.prefix":               {S3: S3Config{Bucket: "abc", Prefix: "../up"}},
		"s3.region":               {S3: S3Config{Bucket: "abc", Region: "eu/west"}},
		"belong together":         {S3: S3Config{Bucket: "abc", Secret: "hunter2"}},
	} {
		_, err := Open(c)
		require.ErrorContains(t, err, text)
		var log bytes.Buffer
		slog.New(slog.NewJSONHandler(&log, nil)).Info("", "config", c)
		require.NotContains(t, fmt.Sprintf("%v %+v %v %s", err, c, c.S3, &log), "hunter2")
	}
	require.Equal(t, "s3://abc/p/a.mp4", mustOpen(t, Config{S3: S3Config{Bucket: "abc", Prefix: "/p/"}}).Location("a.mp4"))
}

func TestNamesStayInTheFolder(t *testing.T) {
	with(t, "link", func(r *rig) {
		ctx, s, outside := r.Context(), r.store, r.TempDir()
		require.NoError(r, os.WriteFile(filepath.Join(outside, "file"), []byte("outside"), 0o600))
		require.NoError(r, os.MkdirAll(r.config.Folder, 0o700))
		require.NoError(r, os.Symlink(outside, filepath.Join(r.config.Folder, "EG_x")))
		for _, name := range []string{
			"", ".", "..", "../a", "a/../b", outside + "/file", "a//b", `a\b`, "a\x00", "a\n", "\xff", "a/.growing/b", strings.Repeat("x", 300), "EG_x/file",
		} {
			_, err := s.Open(ctx, name)
			require.ErrorIs(r, err, ErrName, name)
			require.ErrorIs(r, s.Put(ctx, name, strings.NewReader("x")), ErrName, name)
			require.ErrorIs(r, s.Delete(ctx, name), ErrName, name)
		}
		entries, err := s.List(ctx, "")
		require.NoError(r, err)
		require.Empty(r, entries)
		u := r.begin()
		r.create(u, "a").add(1)
		pass(time.Second)
		require.ErrorIs(r, u.Problem(), ErrName)
		require.Equal(r, map[string][]byte{"file": []byte("outside")}, filesIn(r, outside))
	})
}
