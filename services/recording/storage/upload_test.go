package storage

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/internal/disk"
)

func TestBytesArriveWithinTheInterval(t *testing.T) {
	each(t, allKinds, func(r *rig) {
		u := r.begin()
		camera, microphone, empty := r.create(u, "camera ü+.webm"), r.create(u, "microphone.webm"), r.create(u, "empty")
		for _, n := range []int{3, 70_000, 1, 9_000} {
			camera.add(n)
			microphone.add(400)
			pass(time.Second)
			camera.check(true)
			microphone.check(true)
			empty.check(true)
			require.Zero(r, r.spool.Waiting())
			require.NoError(r, u.Problem())
		}
		require.NoError(r, camera.Close())
		pass(0)
		camera.check(false)
		entries, err := r.store.List(r.Context(), "EG_x")
		require.NoError(r, err)
		require.Len(r, entries, 3)
		for i, w := range []*writer{camera, empty, microphone} {
			require.Equal(r, w.name, entries[i].Name)
			require.Equal(r, w != camera, entries[i].Growing)
			require.InDelta(r, len(w.want)+100, entries[i].Size, 150)
			one, err := r.store.List(r.Context(), w.name)
			require.NoError(r, err)
			require.Equal(r, entries[i:i+1], one)
		}
		r.finish(u, camera, microphone, empty)
	})
}

func TestFollow(t *testing.T) {
	each(t, allKinds, func(r *rig) {
		u := r.begin()
		w := r.create(u, "a")
		_, err := r.store.Follow(r.Context(), w.name)
		require.ErrorIs(r, err, fs.ErrNotExist)
		pass(time.Second)
		ctx, cancel := context.WithTimeout(r.Context(), 2*time.Minute)
		defer cancel()
		f, err := r.store.Follow(ctx, w.name)
		require.NoError(r, err)
		defer f.Close()
		for _, n := range []int{1, 40_000, 100_000, 5} {
			from, began := len(w.want), time.Now()
			w.add(n)
			got := make([]byte, n)
			_, err = io.ReadFull(f, got)
			require.NoError(r, err)
			same(r, w.want[from:], got)
			require.LessOrEqual(r, time.Since(began), 1500*time.Millisecond)
		}

		r.server.SetOutage(tests3.Refuse)
		time.AfterFunc(20*time.Second, func() { r.server.SetOutage(tests3.None) })
		from := len(w.want)
		w.add(77)
		w.Close()
		rest, err := io.ReadAll(f)
		require.NoError(r, err, "a follower waits for the storage")
		same(r, w.want[from:], rest)

		other := r.create(u, "b")
		pass(30 * time.Second)
		waiting, err := r.store.Follow(r.Context(), other.name)
		require.NoError(r, err)
		time.AfterFunc(time.Second+time.Millisecond, func() { waiting.Close() })
		_, err = waiting.Read(make([]byte, 1))
		require.ErrorIs(r, err, context.Canceled)
		r.finish(u, w, other)
	})
}

func TestLargeFilesAreSentInPartsWhileTheyGrow(t *testing.T) {
	with(t, "bucket key", func(r *rig) {
		var sent atomic.Int64
		r.server.Intercept(func(q *http.Request) { sent.Add(q.ContentLength) })
		u := r.begin()
		w := r.create(u, "screen.webm")
		w.add(maxSliceBytes + 100_000)
		pass(time.Second)
		require.Zero(r, u.Waiting())
		require.Equal(r, 1, r.server.Uploads())

		// A Salvage by mistake aborts the multipart upload.
		require.NoError(r, r.store.Salvage(r.Context(), leg))
		require.Zero(r, r.server.Uploads())
		w.add(2*minPartBytes - len(w.want))
		pass(time.Second)
		sent.Store(0)
		r.finish(u, w)
		require.Less(r, sent.Load(), int64(100_000), "only the rest is sent at the end")
	})
}

func TestStorageIsAwayForTenMinutes(t *testing.T) {
	for name, outage := range map[string]tests3.Outage{"refuses": tests3.Refuse, "hangs": tests3.Hang, "503": tests3.Overloaded, "loses answers": tests3.LoseAnswer} {
		t.Run(name, func(t *testing.T) {
			with(t, "bucket key", func(r *rig) {
				u := r.begin()
				long, short := r.create(u, "long"), r.create(u, "short")
				long.add(100)
				pass(time.Second)
				r.server.SetOutage(outage)
				for i := range 60 {
					began := time.Now()
					long.add(4000)
					require.Equal(r, began, time.Now(), "Write does not wait")
					if i == 55 {
						short.add(999)
						short.Close()
					}
					pass(10 * time.Second)
				}
				require.ErrorIs(r, u.Problem(), ErrUnavailable)
				require.Greater(r, r.spool.Waiting(), int64(240_000))

				r.server.SetOutage(tests3.None)
				pass(maxBackoff + 3*time.Second)
				require.NoError(r, u.Problem())
				require.Zero(r, r.spool.Waiting())
				long.check(true)
				short.check(false)
				r.finish(u, long, short)
			})
		})
	}
}

func TestMountHangsForTenMinutes(t *testing.T) {
	with(t, "copy", func(r *rig) {
		u := r.begin()
		back := make(chan struct{})
		hang := func(name string) (*os.Root, error) { <-back; return os.OpenRoot(name) }
		u.store.backend.(*folder).openRoot, r.store.backend.(*folder).openRoot = hang, hang
		w := r.create(u, "a")
		for range 10 {
			w.add(4000)
			pass(time.Minute)
		}
		require.ErrorIs(r, u.Problem(), ErrUnavailable)
		require.ErrorContains(r, u.Problem(), r.config.Folder)
		require.EqualValues(r, 40_000, r.spool.Waiting())
		require.ErrorIs(r, r.store.Check(r.Context()), ErrUnavailable)
		close(back)
		pass(2 * time.Second)
		require.NoError(r, u.Problem())
		r.finish(u, w)
	})
}

func TestRunEndsWhileTheMountHangs(t *testing.T) {
	with(t, "copy", func(r *rig) {
		u := r.begin()
		back := make(chan struct{})
		u.store.backend.(*folder).openRoot = func(string) (*os.Root, error) { <-back; return nil, fs.ErrInvalid }
		w := r.create(u, "a")
		w.add(10)
		pass(time.Second)
		r.kill()
		_, err := r.spool.Begin(r.config, "other")
		require.ErrorContains(r, err, "stopped")
		close(back)
		r.start()
		pass(time.Second)
		r.ordinary(w)
	})
}

func TestFolderIsAway(t *testing.T) {
	with(t, "link", func(r *rig) {
		require.NoError(r, os.WriteFile(r.config.Folder, nil, 0o600))
		u := r.begin()
		w := r.create(u, "a")
		w.add(10)
		pass(5 * time.Second)
		require.ErrorIs(r, u.Problem(), ErrUnavailable)
		require.NoError(r, os.Remove(r.config.Folder))
		pass(maxBackoff)
		spooled, err := os.Stat(filepath.Join(u.dir, "a"))
		require.NoError(r, err)
		stored, err := os.Stat(r.store.Location(w.name))
		require.NoError(r, err)
		require.True(r, os.SameFile(spooled, stored), "on the same disk, a file is written once")
		r.finish(u, w)
	})
}

func TestNextProcessFinishes(t *testing.T) {
	each(t, allKinds, func(r *rig) {
		u := r.begin()
		open, closed := r.create(u, "open"), r.create(u, "closed")
		open.add(5000)
		closed.add(300)
		pass(time.Second)
		r.kill()
		open.add(200)
		closed.Close()
		r.start()
		require.Len(r, r.spool.Uploads("EG_x"), 1)
		require.Empty(r, r.spool.Uploads("EG_"))
		pass(time.Second)
		r.ordinary(open, closed)
		r.spoolIsEmpty()
	})
}

func TestKilledAtEachRequest(t *testing.T) {
	for last, reached := int64(1), true; reached; last++ {
		with(t, "bucket key", func(r *rig) {
			var requests atomic.Int64
			r.server.Intercept(func(*http.Request) {
				if requests.Add(1) == last {
					r.link.SetOutage(tests3.Hang)
				}
			})
			u := r.begin()
			a, b := r.create(u, "a"), r.create(u, "b")
			for _, w := range []*writer{a, b} {
				w.add(100)
				pass(time.Second)
				w.add(100)
				w.Close()
			}
			u.Close()
			pass(time.Second)
			reached = requests.Load() >= last
			r.kill()
			r.server.Intercept(nil)
			r.link.SetOutage(tests3.None)
			r.start()
			pass(time.Second)
			r.ordinary(a, b)
			r.spoolIsEmpty()
		})
	}
}

func TestPowerFailureTakesMoreFromTheSpoolThanFromTheStorage(t *testing.T) {
	each(t, []string{"copy", "copy key", "bucket", "bucket key"}, func(r *rig) {
		u := r.begin()
		w := r.create(u, "a")
		w.add(5000)
		pass(time.Second)
		r.kill()
		require.NoError(r, os.Truncate(filepath.Join(u.dir, "a"), 1000))
		r.start()
		pass(time.Second)
		r.ordinary(w)
	})
}

func TestCorrectedCredentialsReachOldUploads(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		r.config.S3.Secret = "wrong"
		u := r.begin()
		w := r.create(u, "a")
		w.add(10)
		pass(2 * time.Second)
		require.ErrorIs(r, u.Problem(), ErrCredentials)
		r.kill()
		r.config.S3.Secret = tests3.Secret
		r.start()
		pass(time.Second)
		r.ordinary(w)
	})
}

func TestSpoolHasNeitherContentNorKey(t *testing.T) {
	with(t, "bucket key", func(r *rig) {
		u := r.begin()
		w := r.create(u, "a")
		w.add(1000)
		pass(time.Second)
		for _, files := range []map[string][]byte{filesIn(r, r.dir), r.stored()} {
			require.NotEmpty(r, files)
			for name, data := range files {
				require.False(r, bytes.Contains(data, w.want[:16]) || bytes.Contains(data, []byte(testKey)), name)
			}
		}
		info, err := os.Stat(filepath.Join(u.dir, manifestName))
		require.NoError(r, err)
		require.Equal(r, fs.FileMode(0o600), info.Mode())
	})
}

func TestRemainsInTheSpool(t *testing.T) {
	with(t, "link", func(r *rig) {
		r.kill()
		for name, text := range map[string]string{"torn/" + manifestName: `{"con`, "lost/" + manifestName: "{}", "lost/a.webm": "precious"} {
			require.NoError(r, os.MkdirAll(filepath.Dir(filepath.Join(r.dir, name)), 0o700))
			require.NoError(r, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
		}
		r.start()
		pass(time.Second)
		require.NoDirExists(r, filepath.Join(r.dir, "torn"))
		require.FileExists(r, filepath.Join(r.dir, "lost/a.webm"))
	})
}

func TestReserveOfTheDisk(t *testing.T) {
	with(t, "link key", func(r *rig) {
		u := r.begin()
		w := r.create(u, "a")
		w.add(10)
		low := disk.ErrLow
		r.spool.reserve.check = func(string) error { return low }
		n, err := w.Write(make([]byte, reserveStepBytes))
		require.ErrorIs(r, err, ErrFull)
		require.Zero(r, n)
		_, err = u.Create("b")
		require.ErrorIs(r, err, ErrFull)
		_, err = r.spool.Begin(r.config, "other")
		require.ErrorIs(r, err, ErrFull)
		r.store.backend.(*folder).reserve.check = r.spool.reserve.check
		require.ErrorIs(r, r.store.Put(r.Context(), "composed.mp4", strings.NewReader("x")), ErrFull)

		low = nil
		pass(time.Second)
		w.add(10)
		r.finish(u, w)
	})
}

func TestMisuseOfAnUpload(t *testing.T) {
	with(t, "bucket", func(r *rig) {
		r.link.SetOutage(tests3.Refuse)
		u := r.begin()
		w := r.create(u, "a")
		for name, want := range map[string]error{"a": fs.ErrExist, "b/c": ErrName, "..": ErrName, "": ErrName, manifestName: ErrName} {
			_, err := u.Create(name)
			require.ErrorIs(r, err, want, name)
		}
		w.add(10)
		u.Discard()
		<-u.Done()
		r.spoolIsEmpty()
		_, err := w.Write([]byte("x"))
		require.ErrorIs(r, err, fs.ErrClosed)
		_, err = u.Create("b")
		require.ErrorIs(r, err, fs.ErrClosed)
	})
}
