package recording

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
)

// withoutComposer leaves the composing to workers, of which there are none. The tests store the files.
func withoutComposer(change func(*Config)) func(*Config) {
	return func(c *Config) {
		c.Compose = ComposeOnWorker
		change(c)
	}
}

func (m *testMesh) announceProtocol(protocol uint32, nodes ...mesh.NodeID) {
	for _, id := range nodes {
		m.net.Describe(id, func(info *mesh.NodeInfo) { info.Protocol = protocol })
	}
	time.Sleep(time.Second)
}

type (
	putHLS  func(name, text string)
	readHLS func(n *node, name string) (string, error)
)

// broadcast starts a backend's HLS for a CDN at node a. It returns functions that store a file of it there, and read one at a node.
func (m *testMesh) broadcast() (Recording, putHLS, readHLS) {
	return m.broadcastIn(mesh.DefaultProject)
}

func (m *testMesh) broadcastIn(p mesh.Project) (Recording, putHLS, readHLS) {
	job := compose.Job{Width: 1280, Height: 720, Outputs: []compose.Output{{Format: compose.FragmentedHLS}}}
	return m.withHLS(func() (Recording, error) {
		return m.b.Start(m.t.Context(), Request{Kind: OfRoom, Room: p.Room("r"), Job: job})
	})
}

// linkHLS is broadcast for the HLS of a link to watch.
func (m *testMesh) linkHLS() (Recording, putHLS, readHLS) {
	return m.withHLS(func() (Recording, error) {
		r, _, err := m.b.In(mesh.DefaultProject).LiveHLS(m.t.Context(), "r")
		return r, err
	})
}

func (m *testMesh) withHLS(start func() (Recording, error)) (Recording, putHLS, readHLS) {
	r, err := start()
	require.NoError(m.t, err)
	time.Sleep(time.Second)
	directory := r.Request.Job.Outputs[0].Directory
	put := func(name, text string) {
		require.NoError(m.t, m.a.storeOf(&r).Put(m.t.Context(), directory+"/"+name, strings.NewReader(text)))
	}
	return r, put, func(n *node, name string) (string, error) {
		f, err := n.In(r.project()).ReadHLS(m.t.Context(), netip.Addr{}, r.ID, path.Base(directory), name)
		return string(f.Data), err
	}
}

func TestLiveHLSIsStartedOnce(t *testing.T) {
	inMeshOf(t, "abc", withoutComposer(func(*Config) {}), func(t *testing.T, m *testMesh) {
		r, _, _ := m.linkHLS()
		again, playlist, err := m.c.In(mesh.DefaultProject).LiveHLS(t.Context(), "r")
		require.NoError(t, err)
		require.Equal(t, r.ID, again.ID)
		require.Regexp(t, "^/v1/hls/default/"+r.ID+"/[a-z2-7]{26}/live.m3u8$", playlist)
	})
}

func TestHLSIsReadOnceFromABucket(t *testing.T) {
	s3 := tests3.New()
	inMeshOf(t, "abc", withoutComposer(func(c *Config) {
		c.Storage, c.HLS.URL, c.HLS.Origin = bucketOf(s3), "https://cdn.example.org/", OriginBucket
	}), func(t *testing.T, m *testMesh) {
		r, put, read := m.broadcast()
		put("live.m3u8", "variants")
		live, _ := r.Request.Job.Outputs[0].PublicPlaylists()
		require.Contains(t, s3.Keys(), strings.TrimPrefix(live, "https://cdn.example.org/"))

		put("90p.m3u8", "#EXTM3U\n90p_r_00001.m4s\n")
		put("90p_r_00001.m4s", "media")
		var gets sync.Map
		s3.Intercept(func(r *http.Request) {
			if name := path.Base(r.URL.Path); strings.HasPrefix(name, "90p") {
				_, twice := gets.LoadOrStore(name, true)
				assert.False(t, twice, name)
			}
		})
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				_, err := read(m.c, "90p.m3u8")
				assert.NoError(t, err)
			})
		}
		wg.Wait()
		s3.SetOutage(tests3.Refuse)
		defer s3.SetOutage(tests3.None)
		time.Sleep(10 * time.Second)
		for _, name := range []string{"90p_r_00001.m4s", "90p.m3u8"} {
			_, err := read(m.c, name)
			require.NoError(t, err, "%s is kept", name)
		}
	})
}

func TestHLSComesFromTheDiskOfItsNode(t *testing.T) {
	inCluster(t, withoutComposer(func(c *Config) { c.Storage.Folder, c.Storage.Key = "", strings.Repeat("ab", 32) }), func(t *testing.T, m *testMesh) {
		r, put, read := m.broadcast()
		_, err := read(m.b, "live.m3u8")
		require.ErrorIs(t, err, ErrUnavailable, "players do not ask again after a 404")
		time.AfterFunc(3*time.Second, func() { put("live.m3u8", "variants") })
		text, err := read(m.b, "live.m3u8")
		require.NoError(t, err)
		require.Equal(t, "variants", text)

		_, err = read(m.b, "720p.m3u8")
		require.ErrorIs(t, err, ErrNotFound, "it is none of the variants")

		large := strings.Repeat("0123456", hlsPieceBytes/6)
		put("90p_r_00001.m4s", large)
		text, err = read(m.b, "90p_r_00001.m4s")
		require.NoError(t, err)
		require.True(t, text == large)

		const playlist = "#EXT-X-MEDIA-SEQUENCE:7\n#EXTINF:1,\n90p_r_00007.m4s\n"
		put("90p.m3u8", playlist)
		everywhere := func(want string, wantErr error) {
			time.Sleep(2 * time.Second)
			for id, n := range m.nodes {
				text, err := read(n, "90p.m3u8")
				require.ErrorIs(t, err, wantErr, id)
				require.Equal(t, want, text, id)
			}
		}
		everywhere(playlist, nil)
		put("90p.m3u8", strings.ReplaceAll(playlist, "7", "6"))
		everywhere(playlist, nil)
		_, err = m.b.In(mesh.DefaultProject).ReadHLS(t.Context(), netip.Addr{}, r.ID, strings.Repeat("a", 26), "90p.m3u8")
		require.ErrorIs(t, err, ErrNotFound)

		m.a.mu.Lock()
		j := m.a.jobs[r.ID]
		m.a.mu.Unlock()
		j.stop(now(), errors.New("the disk is full"))
		j.composer.cancel()
		require.Equal(t, Failed, m.a.end(r.ID).State)
		everywhere(playlist+"#EXT-X-ENDLIST\n", nil)
		require.NoError(t, m.b.In(mesh.DefaultProject).Delete(t.Context(), r.ID))
		everywhere("", ErrNotFound)
		left, err := m.a.root.List(t.Context(), hlsFolder)
		require.NoError(t, err)
		require.Empty(t, left)
	})
}

func TestHLSHasItsOwnLimits(t *testing.T) {
	inMeshOf(t, "abc", withoutComposer(func(c *Config) { c.HLS.MaxMbps = 8 }), func(t *testing.T, m *testMesh) {
		_, put, read := m.broadcast()
		put("90p_r_00001.m4s", strings.Repeat("x", 100_000))
		served, refused := 0, 0
		for i := range 1000 {
			_, err := m.b.In(mesh.DefaultProject).ReadHLS(t.Context(), netip.Addr{}, fmt.Sprint("EG_", i), "x", "live.m3u8")
			if errors.Is(err, ErrUnavailable) {
				refused++
			}
			if _, err = read(m.b, "90p_r_00001.m4s"); err == nil {
				served++
			} else {
				require.ErrorIs(t, err, ErrLimit)
			}
		}
		require.Positive(t, refused, "unknown recordings are not searched for without end")
		require.GreaterOrEqual(t, served, 20)
		require.Less(t, served, 200)
	})
}

func TestPlacesOfHLSForACDN(t *testing.T) {
	bucket := bucketOf(tests3.New())
	for asked, want := range map[compose.Output]string{
		{}: ".hls/EG_1/S .hls/EG_1/S/index.m3u8 .hls/EG_1/S/live.m3u8 0",
		{Path: "a/{room_name}", LivePlaylist: "a/now"}:           ".hls/EG_1/S a/r.m3u8 a/now.m3u8 2",
		{Path: "a/all.m3u8", Store: &bucket}:                     "a/all-S a/all.m3u8 a/all-S/live.m3u8 0",
		{Path: "a/all", SegmentPrefix: "b/part", Store: &bucket}: "b/part-S a/all.m3u8 b/part-S/live.m3u8 0",
	} {
		asked.Format = compose.FragmentedHLS
		r := Recording{ID: "EG_1", Request: Request{Kind: OfRoom, Room: "r", Job: compose.Job{Outputs: []compose.Output{asked}}}}
		require.NoError(t, r.Request.Validate())
		r.expand(nil, false)
		o := r.Request.Job.Outputs[0]
		got := fmt.Sprint(o.Directory, " ", o.Path, " ", o.LivePlaylist, " ", len(r.claimable(&o)))
		require.Equal(t, want, strings.ReplaceAll(got, o.Directory[len(o.Directory)-26:], "S"))
		require.Equal(t, o.Directory, renamed(o, r.ID).Directory)
	}
}

func TestHLSConfigNamesItsProblems(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"hls.url":        func(c *Config) { c.HLS.URL = "cdn.example.org" },
		"node or bucket": func(c *Config) { c.HLS.Origin = "s3" },
		"storage.s3":     func(c *Config) { c.HLS.Origin = OriginBucket },
		"hls.renditions": func(c *Config) { c.HLS.Renditions = []int{361} },
		"hls.max_mbps":   func(c *Config) { c.HLS.MaxMbps = -1 },
		"key encrypts: use": func(c *Config) {
			c.Storage, c.HLS.URL, c.HLS.Origin = bucketOf(tests3.New()), "https://cdn.example.org", OriginBucket
			c.Storage.Key = strings.Repeat("ab", 32)
		},
	} {
		c := DefaultConfig()
		change(&c)
		require.ErrorContains(t, c.Validate(), want)
	}
}
