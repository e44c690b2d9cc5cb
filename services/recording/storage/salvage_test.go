package storage

import (
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
)

func TestNodeNeverReturns(t *testing.T) {
	each(t, allKinds, func(r *rig) {
		u := r.begin()
		a, b, empty := r.create(u, "a"), r.create(u, "b"), r.create(u, "empty")
		for range 5 {
			a.add(20_000)
			b.add(400)
			pass(time.Second)
		}
		r.kill()
		f, err := r.store.Open(r.Context(), a.name)
		require.NoError(r, err)
		defer f.Close()
		if r.config.Key != "" {
			c := r.store.config
			for _, c.Key = range []string{"", otherKey} {
				require.ErrorIs(r, mustOpen(r, c).Salvage(r.Context(), "EG_x"), ErrKey)
			}
			a.check(true)
		}
		for range 2 {
			require.NoError(r, r.store.Salvage(r.Context(), "EG_x"))
			r.ordinary(a, b, empty)
		}

		got, err := io.ReadAll(f)
		require.NoError(r, err, "a reader from before goes on")
		same(r, a.want, got)
		require.NoError(r, f.Refresh())
		require.False(r, f.Growing())
	})
}

func TestWriterReturnsAfterSalvage(t *testing.T) {
	each(t, allKinds, func(r *rig) {
		u := r.begin()
		w, idle := r.create(u, "a"), r.create(u, "idle")
		idle.add(5)
		w.add(70_000)
		for _, n := range []int{1, 3000} {
			pass(time.Second)
			require.NoError(r, r.store.Salvage(r.Context(), ""))
			w.check(false)
			w.add(n)
			pass(recheckInterval)
			w.check(true)
		}
		require.NoError(r, r.store.Salvage(r.Context(), ""))
		w.add(7)
		r.finish(u, w, idle)
	})
}

func TestSalvageNeverReplacesTheWritersLongerFile(t *testing.T) {
	with(t, "bucket key", func(r *rig) {
		u := r.begin()
		w := r.create(u, "a")
		w.add(1000)
		pass(time.Second)
		r.server.Intercept(func(q *http.Request) {
			if q.Header.Get("If-None-Match") != "" { // the last step of Salvage
				r.server.Intercept(nil)
				w.add(1000)
				w.Close()
				u.Close()
				<-u.Done()
			}
		})
		require.NoError(r, r.store.Salvage(r.Context(), leg))
		require.Len(r, w.want, 2000)
		r.ordinary(w)
	})
}

func TestDeleteGrowingFiles(t *testing.T) {
	each(t, []string{"link", "bucket key"}, func(r *rig) {
		u := r.begin()
		a, b := r.create(u, "a"), r.create(u, "b")
		a.add(100)
		b.add(100)
		pass(time.Second)
		r.kill()
		require.NoError(r, r.store.Delete(r.Context(), a.name))
		_, err := r.store.Open(r.Context(), a.name)
		require.ErrorIs(r, err, fs.ErrNotExist)
		got, err := read(r, r.store, b.name)
		require.NoError(r, err)
		same(r, b.want, got)

		r.start()
		pass(time.Second)
		r.create(r.begin(), "c").add(100)
		pass(time.Second)
		r.kill()
		require.NoError(r, r.store.Delete(r.Context(), "EG_x/"))
		r.ordinary()
	})
}

func TestMissingSliceIsNoticed(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		u := r.begin()
		w := r.create(u, "a")
		for range 3 {
			w.add(100)
			pass(time.Second)
		}
		r.server.SetObject("my calls/"+journal{leg, u.id}.slice(2), nil)
		_, err := read(r, r.store, w.name)
		require.ErrorIs(r, err, ErrDamaged)
		r.finish(u, w)
	})
}

func TestCostDoesNotGrowWithTheRecording(t *testing.T) {
	with(t, "bucket key", func(r *rig) {
		u := r.begin()
		timeline, camera := r.create(u, "timeline.jsonl"), r.create(u, "camera.webm")
		pass(time.Second / 2) // so that each second has a slice
		for i := range 1100 {
			timeline.add(50)
			if i > 1000 {
				camera.add(10_000)
			}
			time.Sleep(time.Second)
		}
		pass(time.Second)
		fresh := func() *Store { return mustOpen(r, r.store.config) }

		require.LessOrEqual(r, r.requests(func() {
			entries, err := fresh().List(r.Context(), "")
			require.NoError(r, err)
			require.Len(r, entries, 2)
		}), 3, "List")
		r.store = fresh()
		require.Less(r, r.requests(func() { timeline.check(true) }), 100, "reading 1100 slices of a slow file")

		var files []File
		for _, w := range []*writer{timeline, camera} {
			f, err := r.store.Open(r.Context(), w.name)
			require.NoError(r, err)
			defer f.Close()
			files = append(files, f)
		}
		for range 10 {
			at := rand.N(len(camera.want) - 100)
			got := make([]byte, 100)
			_, err := files[1].Seek(int64(at), io.SeekStart)
			require.NoError(r, err)
			_, err = io.ReadFull(files[1], got)
			require.NoError(r, err)
			same(r, camera.want[at:at+100], got)
		}
		poll := func() {
			for _, f := range files {
				require.NoError(r, f.Refresh())
				_, err := io.Copy(io.Discard, f)
				require.NoError(r, err)
			}
		}
		poll()
		pass(time.Second)
		require.Equal(r, 1, r.requests(poll), "a poll without news")
		for i := range 10 {
			timeline.add(50)
			camera.add(10_000)
			pass(time.Second)
			if n := r.requests(poll); i > 0 { // the first finds its way back from the seeks
				require.LessOrEqual(r, n, 5, "a listing, an index, a piece of each file, and the end of a block")
			}
		}
		r.finish(u, timeline, camera)
	})
}

func TestSlowFilesCatchUpFirst(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		r.link.SetOutage(tests3.Hang)
		u := r.begin()
		screen, microphone := r.create(u, "screen"), r.create(u, "microphone")
		microphone.add(4000)
		f := screen.WriteCloser.(*spooled)
		f.mu.Lock()
		f.now.size = 100 << 20 // as if
		f.mu.Unlock()
		files, more := (&slicer{upload: u}).plan()
		require.True(r, more)
		require.EqualValues(r, 4000, files[0].to)
		require.EqualValues(r, maxSliceBytes-4000, files[1].to)
	})
}

func FuzzParseIndex(f *testing.F) {
	x := index{Files: []piece{{Name: "a", Head: []byte("abc"), From: 1, Size: 3}, {Name: "b"}}}
	f.Add(append(x.line(), "bc"...))
	f.Add([]byte(`{"files":[{"name":"../a"}]}` + "\n"))
	f.Add([]byte(`{"files":[{"name":"a","from":-5,"size":0}]}` + "\n12345"))
	f.Add([]byte("null\n"))
	f.Fuzz(func(t *testing.T, slice []byte) {
		x, err := parseIndex(slice, int64(len(slice)))
		if err != nil {
			require.ErrorIs(t, err, ErrDamaged)
			return
		}
		for _, p := range x.Files {
			require.False(t, strings.Contains(p.Name, "/") || p.Name == "..")
			require.True(t, 0 <= p.From && p.From <= p.Size && p.position+p.Size-p.From <= int64(len(slice)))
		}
	})
}
