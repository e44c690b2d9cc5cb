package storage

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
)

const (
	testKey  = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
	otherKey = "ff0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
	leg      = "EG_x/001-node"
)

// rig is a writing node and a reader on another machine, in a bubble of synctest. Its kind has the words "link", "copy" or "bucket",
// and "key".
type rig struct {
	*testing.T
	kind   string
	server *tests3.Server
	link   *tests3.Link // the writer's
	config Config       // the writer's
	store  *Store       // the reader's
	dir    string       // of the spool
	spool  *Spool
	kill   func()
}

var allKinds = []string{"link", "link key", "copy", "copy key", "bucket", "bucket key"}

func each(t *testing.T, kinds []string, test func(*rig)) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) { with(t, kind, test) })
	}
}

func with(t *testing.T, kind string, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, kind: kind, server: tests3.New(), dir: filepath.Join(t.TempDir(), "spool")}
		r.link, r.config.Folder = r.server.Link(), filepath.Join(t.TempDir(), "recordings")
		if strings.Contains(kind, "bucket") {
			r.config = bucketConfig(r.server)
		}
		if strings.Contains(kind, "key") {
			r.config.Key = testKey
		}
		r.store = mustOpen(t, r.config)
		r.config.S3.Transport = r.link
		r.start()
		defer func() { r.kill() }()
		test(r)
	})
}

func bucketConfig(s *tests3.Server) Config {
	return Config{S3: S3Config{
		Endpoint: tests3.Endpoint, Region: tests3.Region, Bucket: tests3.Bucket, Prefix: "my calls",
		AccessKey: tests3.AccessKey, Secret: tests3.Secret, Transport: s,
	}}
}

func mustOpen(t testing.TB, c Config) *Store {
	t.Helper()
	s, err := Open(c)
	require.NoError(t, err)
	return s
}

// start is a new process.
func (r *rig) start() {
	sp := NewSpool(r.dir, nil)
	sp.reserve.check = func(string) error { return nil } // whatever the disk of the test has left
	sp.Renew(r.config)
	require.NoError(r, sp.resume())
	for _, u := range sp.all() {
		r.adjust(u)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- sp.Run(ctx); close(ended) }()
	r.spool, r.kill = sp, func() { cancel(); require.NoError(r, <-ended) }
}

func (r *rig) adjust(u *Upload) {
	if strings.Contains(r.kind, "copy") {
		u.store.backend.(*folder).link = func(string, string) error { return syscall.EXDEV }
	}
}

func (r *rig) begin() *Upload {
	u, err := r.spool.Begin(r.config, leg)
	require.NoError(r, err)
	pass(0) // Otherwise the upload's first round may or may not see the files that the test creates.
	r.adjust(u)
	return u
}

// writer is a file of an Upload that remembers what it was given.
type writer struct {
	io.WriteCloser
	r    *rig
	name string // in the Store
	want []byte
}

func (r *rig) create(u *Upload, name string) *writer {
	w, err := u.Create(name)
	require.NoError(r, err)
	r.Cleanup(func() { w.Close() })
	return &writer{WriteCloser: w, r: r, name: leg + "/" + name}
}

var pattern = func() []byte {
	b := make([]byte, 64<<10+13)
	rand.NewChaCha8([32]byte{}).Read(b)
	return bytes.ReplaceAll(b, []byte(magic[:1]), []byte{0}) // a growing file that has only this byte counts as empty
}()

// noise returns n bytes that begin at a random place of a pattern whose length divides nothing.
func noise(n int) []byte {
	from := rand.N(len(pattern))
	if from+n <= len(pattern) {
		return pattern[from : from+n : from+n]
	}
	return bytes.Repeat(pattern, (from+n)/len(pattern)+1)[from:][:n]
}

func (w *writer) add(n int) {
	p := noise(n)
	if _, err := w.Write(p); err != nil {
		w.r.Fatal(err)
	}
	w.want = append(w.want, p...)
}

// check compares what a reader gets with what was written.
func (w *writer) check(growing bool) {
	w.r.Helper()
	f, err := w.r.store.Open(w.r.Context(), w.name)
	require.NoError(w.r, err)
	defer f.Close()
	require.Equal(w.r, growing, f.Growing())
	require.EqualValues(w.r, len(w.want), f.Size())
	got := make([]byte, len(w.want))
	_, err = io.ReadFull(f, got)
	require.NoError(w.r, err)
	same(w.r, w.want, got)
}

func same(t testing.TB, want, got []byte) {
	t.Helper()
	require.True(t, bytes.Equal(want, got), "want %d bytes, got %d or other ones", len(want), len(got))
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) finish(u *Upload, files ...*writer) {
	r.Helper()
	for _, w := range files {
		require.NoError(r, w.Close())
	}
	u.Close()
	select {
	case <-u.Done():
	case <-time.After(time.Minute):
		r.Fatal("the upload does not end: ", u.Problem())
	}
	r.ordinary(files...)
	r.spoolIsEmpty()
}

func (r *rig) spoolIsEmpty() {
	r.Helper()
	left, err := os.ReadDir(r.dir)
	require.NoError(r, err)
	require.Empty(r, left)
	require.Zero(r, r.spool.Waiting())
	require.Empty(r, r.spool.Uploads(""))
}

// ordinary checks that the storage has these whole files and nothing else.
func (r *rig) ordinary(files ...*writer) {
	r.Helper()
	stored := r.stored()
	for _, w := range files {
		w.check(false)
		if r.config.Key == "" {
			same(r, w.want, stored[w.name])
		}
		require.Contains(r, stored, w.name)
		delete(stored, w.name)
	}
	for name := range stored {
		r.Error("left in the storage: ", name)
	}
	require.Zero(r, r.server.Uploads())
}

// stored returns everything in the storage, without this package.
func (r *rig) stored() map[string][]byte {
	if r.config.S3.Bucket == "" {
		return filesIn(r, r.config.Folder)
	}
	all := map[string][]byte{}
	for _, key := range r.server.Keys() {
		all[strings.TrimPrefix(key, "my calls/")], _ = r.server.Object(key)
	}
	return all
}

// filesIn includes markers.
func filesIn(t testing.TB, dir string) map[string][]byte {
	all := map[string][]byte{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && (!e.IsDir() || strings.HasPrefix(e.Name(), reserved)) {
			all[name], _ = os.ReadFile(filepath.Join(dir, name))
		}
		return ignoreMissing(err)
	}))
	return all
}

func read(t testing.TB, s *Store, name string) ([]byte, error) {
	f, err := s.Open(t.Context(), name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// requests counts what f asks of the bucket.
func (r *rig) requests(f func()) int {
	before := r.server.Requests()
	f()
	return r.server.Requests() - before
}
