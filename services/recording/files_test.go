package recording

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// filesIn returns the files below some folders.
func filesIn(t *testing.T, folders ...string) (names []string) {
	for _, folder := range folders {
		require.NoError(t, fs.WalkDir(os.DirFS(folder), ".", func(name string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				names = append(names, name)
			}
			return nil // a folder may be missing
		}))
	}
	return names
}

// to asks for the microphone of a participant in a file.
func to(name, path string) Request {
	q := ofAda()
	q.Sources[0], q.Job.Outputs[0].Path = mesh.SourceID("TR_"+name), path
	return q
}

func (n *node) recordFor(d time.Duration, q Request) Recording {
	id := n.record(q)
	time.Sleep(d)
	r := n.end(id)
	require.Equal(n.mesh.t, Complete, r.State, r.Error)
	return r
}

func TestLaterRecordingOverwritesNothing(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		first := m.b.recordFor(2*time.Second, to("ada", "x.webm"))
		started, err := m.b.Start(t.Context(), to("ada", "x.webm"))
		require.NoError(t, err)
		time.Sleep(5 * time.Second)
		second := m.b.end(started.ID)
		near(t, 2*time.Second, m.a.sound(first.Results[0].Path))
		near(t, 5*time.Second, m.a.sound(second.Results[0].Path))
		require.Equal(t, "x-"+second.ID+".webm", second.Results[0].Path)
		require.Equal(t, second.Results[0].Path, started.Request.Job.Outputs[0].Path, "the first answer has the name")

		operators := filepath.Join(m.cfg.Storage.Folder, "y.webm")
		require.NoError(t, os.WriteFile(operators, []byte("the operator's"), 0o600))
		third := m.b.recordFor(time.Second, to("ada", "y"))
		require.Equal(t, "y-"+third.ID+".webm", third.Results[0].Path)
		require.NoError(t, m.b.Delete(t.Context(), third.ID))
		require.FileExists(t, operators)
	})
}

func TestRecordingsOfARuleGetAFileEach(t *testing.T) {
	for _, place := range []string{"storage", "bucket of the request"} {
		t.Run(place, func(t *testing.T) {
			inMeshOf(t, "a", nil, func(t *testing.T, m *testMesh) { // A transport is not sent to other nodes.
				m.enter("bob")
				s3 := tests3.New()
				q := to("ada", "{room_name}.webm")
				if q.Kind, q.Sources = EachSource, nil; place != "storage" {
					q.Job.Outputs[0].Store = new(bucketOf(s3))
				}
				m.a.record(q)
				time.Sleep(2 * time.Second)
				for _, name := range []mesh.Identity{"ada", "bob"} {
					m.change(name, func(p *mesh.Participant) { p.State = mesh.StateDisconnected })
				}
				time.Sleep(5 * time.Second)
				m.enter("eve")
				time.Sleep(2 * time.Second)
				m.locked(func() { m.closed = true })
				time.Sleep(5 * time.Second)
				paths := map[string]bool{}
				for _, r := range m.a.List(t.Context(), Query{}) {
					require.Equal(t, Complete, r.State, r.Error)
					paths[r.Results[0].Path] = true
				}
				require.Len(t, paths, 3)
				require.Contains(t, paths, "r.webm")
			})
		})
	}
}

func TestRequestIsToldThatItReplacesAFileInItsBucket(t *testing.T) {
	inMeshOf(t, "a", nil, func(t *testing.T, m *testMesh) {
		s3 := tests3.New()
		s3.SetObject("latest.webm", []byte("old"))
		q := to("ada", "latest.webm")
		q.Job.Outputs[0].Store = new(bucketOf(s3))
		r := m.a.recordFor(time.Second, q)
		require.Equal(t, []string{"latest.webm"}, s3.Keys())
		require.Contains(t, r.Warning, "replaces")

		ids, err := m.a.Erase(t.Context(), "ada")
		require.NoError(t, err)
		require.Equal(t, []string{r.ID}, ids, "the file in the bucket cannot be erased")
		require.Empty(t, filesIn(t, m.cfg.Storage.Folder))
		require.NotEmpty(t, m.a.find(r.ID).Results[0].Location)
	})
}

func TestDeletionLeavesNoFile(t *testing.T) {
	for name, folder := range map[string]bool{"shared storage": true, "a folder on each node": false} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *Config) {
				if !folder {
					c.Storage.Folder = ""
				}
			}, func(t *testing.T, m *testMesh) {
				id := m.b.record(to("ada", "calls/x"))
				time.Sleep(2 * time.Second)
				m.drain("a")
				time.Sleep(6 * time.Second)
				require.Equal(t, 2, m.b.end(id).Leg)
				var folders []string
				for _, n := range m.nodes {
					folders = append(folders, n.storage.Folder)
				}
				require.Contains(t, filesIn(t, folders...), "calls/x.webm")
				require.NoError(t, m.b.Delete(t.Context(), id))
				require.Empty(t, filesIn(t, folders...))
			})
		})
	}
}

func TestErasureDeletesTheRecordingsOfOneUser(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		m.change("ada", func(p *mesh.Participant) { p.Attributes[mesh.UserAttribute] = "user-1" })
		m.a.recordFor(time.Second, ofAda())
		m.answer("ada", mesh.ConsentNo)
		require.Equal(t, Aborted, m.a.end(m.a.record(ofAda())).State, "its path has her identity")
		m.answer("ada", mesh.ConsentYes)
		open := m.a.record(ofAda())
		time.Sleep(time.Second)

		ids, err := m.a.Erase(t.Context(), "user-1")
		require.NoError(t, err)
		require.Equal(t, []string{open}, ids)
		m.a.end(open)
		ids, err = m.a.Erase(t.Context(), "user-1")
		require.NoError(t, err)
		require.Empty(t, ids)
		time.Sleep(time.Second)
		var tombstones []string
		for _, r := range m.a.copies.load(m.a.log) {
			require.True(t, r.deleted())
			tombstones = append(tombstones, "copies/"+r.ID+".json")
		}
		require.Equal(t, tombstones, filesIn(t, m.cfg.Storage.Folder, m.a.dir))
		for _, n := range m.nodes {
			require.False(t, n.knows(open), n.id)
			require.Empty(t, n.List(t.Context(), Query{ID: open}))
			require.Empty(t, n.List(t.Context(), Query{}))
		}
	})
}

// live asks for a live output. In these tests it never begins, because ada has declined.
func live(name string) Request {
	q := to("ada", "")
	q.Job.Outputs = []compose.Output{{Format: compose.HLS, Path: name}}
	return q
}

func TestLiveOutputGoesToANodeWithRoom(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	inCluster(t, func(c *Config) { c.Composers, c.Regions = 1, []mesh.Region{"a", "b", "c"} }, func(t *testing.T, m *testMesh) {
		m.answer("ada", mesh.ConsentNo)
		results := make(chan Recording)
		for _, n := range []*node{m.a, m.b, m.c} {
			go func() {
				r, _ := n.Start(t.Context(), live(string(n.id)))
				results <- r
			}()
		}
		all := []Recording{<-results, <-results, <-results}
		require.ElementsMatch(t, []mesh.NodeID{"a", "b", "c"}, []mesh.NodeID{all[0].Node, all[1].Node, all[2].Node})
		_, err := m.b.Start(t.Context(), live("d"))
		require.ErrorIs(t, err, ErrLimit)
		require.ErrorContains(t, err, "recording.composers")

		m.b.end(all[1].ID)
		require.Equal(t, all[1].Node, m.b.find(m.b.record(live("d"))).Node)
	})
}

func TestAutomaticRecordingWithoutAComposerIsListedAsFailed(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	inCluster(t, func(c *Config) { c.Composers, c.Regions = 1, []mesh.Region{"a"} }, func(t *testing.T, m *testMesh) {
		m.answer("ada", mesh.ConsentNo)
		m.b.record(live("a"))
		r, err := m.b.StartAutomatic(t.Context(), live("b"))
		require.NoError(t, err)
		time.Sleep(time.Second)
		r = m.b.find(r.ID)
		require.Equal(t, Failed, r.State)
		require.Contains(t, r.Error, "recording.composers")
	})
}

func (n *node) content(id, name string) (string, error) {
	f, err := n.OpenFile(n.mesh.t.Context(), id, name)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(f)
	return string(text), err
}

func TestPathIsFreeOnceItsFileIsMoved(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		first := m.b.recordFor(time.Second, to("ada", "x.webm"))
		file := filepath.Join(m.cfg.Storage.Folder, "x.webm")
		require.NoError(t, os.Remove(file))
		second := m.b.recordFor(time.Second, to("ada", "x.webm"))
		require.Equal(t, "x.webm", second.Results[0].Path)
		_, err := m.c.content(first.ID, "x.webm")
		require.ErrorIs(t, err, ErrNotFound, "a link never gives another recording")
		require.NoError(t, m.b.Delete(t.Context(), first.ID))
		_, err = m.c.content(second.ID, "x.webm")
		require.NoError(t, err)
	})
}

func TestSegmentsBelongToTheirRecording(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		m.answer("ada", mesh.ConsentNo)
		q := live("d/p")
		q.Job.Outputs[0].SegmentPrefix, q.Job.Outputs[0].LivePlaylist = "d/s", "d/l"
		id := m.b.record(q)
		for _, name := range []string{"d/p.m3u8", "d/l.m3u8", "d/s_00000.ts", "d/s_20260102030405000.ts", "d/s_x.ts", "d/s_1.mp4"} {
			require.NoError(t, m.a.root.Put(t.Context(), name, strings.NewReader(name)))
		}
		text, err := m.c.content(id, "d/s_00000.ts")
		require.NoError(t, err)
		require.Equal(t, "d/s_00000.ts", text)
		_, err = m.c.content(id, "d/s_1.mp4")
		require.ErrorIs(t, err, ErrNotFound)

		q.Job.Outputs[0].Path, q.Job.Outputs[0].LivePlaylist = "d/other", ""
		other := m.b.end(m.b.record(q))
		require.Equal(t, "d/s-"+other.ID, other.Request.Job.Outputs[0].SegmentPrefix)
		m.b.end(id)
		require.NoError(t, m.b.Delete(t.Context(), id))
		require.NoError(t, m.b.Delete(t.Context(), other.ID))
		require.Equal(t, []string{"d/s_1.mp4", "d/s_x.ts"}, filesIn(t, m.cfg.Storage.Folder))
	})
}

// An older release has recorded twice to one path.
func TestFileWithoutAClaimBelongsToItsLastWriter(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		require.NoError(t, m.a.root.Put(t.Context(), "x.mp4", strings.NewReader("second")))
		m.a.stop()
		for i, id := range []string{"EG_first", "EG_second"} {
			r := &Recording{ID: id, Node: "a", Leg: 1, State: Complete, StartedAt: now(), EndedAt: now().Add(time.Duration(i))}
			r.Request.Job.Outputs, r.Results = []compose.Output{{Format: compose.MP4, Path: "x.mp4"}}, []compose.Result{{Path: "x.mp4", Size: 6}}
			require.NoError(t, m.a.files.save(r))
		}
		a := m.start("a", m.a.dir)
		_, _, err := a.Open(t.Context(), "EG_first")
		require.ErrorIs(t, err, ErrNotFound)
		require.NoError(t, a.Delete(t.Context(), "EG_first"))
		text, err := a.content("EG_second", "x.mp4")
		require.NoError(t, err)
		require.Equal(t, "second", text)
		require.NoError(t, a.Delete(t.Context(), "EG_second"))
		require.Empty(t, filesIn(t, m.cfg.Storage.Folder))
	})
}

func TestEveryNodeGivesAFileThatOneHas(t *testing.T) {
	inCluster(t, func(c *Config) { c.Storage.Folder = "" }, func(t *testing.T, m *testMesh) {
		r := m.b.recordFor(time.Second, to("ada", "x.webm"))
		want := strings.Repeat("0123456789", readBytes/4)
		require.NoError(t, m.a.root.Put(t.Context(), "x.webm", strings.NewReader(want)))
		text, err := m.c.content(r.ID, "x.webm")
		require.NoError(t, err)
		require.True(t, want == text)

		f, err := m.c.OpenFile(t.Context(), r.ID, "x.webm")
		require.NoError(t, err)
		_, err = f.Seek(-3, io.SeekEnd)
		require.NoError(t, err)
		end, err := io.ReadAll(f)
		require.NoError(t, err)
		require.Equal(t, "789", string(end))
		_, err = m.c.content(r.ID, r.ID+"/001-a/timeline.jsonl")
		require.ErrorIs(t, err, ErrNotFound, "only outputs are given")
	})
}

// The names are those of LiveKit's egress: "Filenames" in its README, pkg/config/output_file.go, and TrackOutputTypes in pkg/types/types.go.
func TestNamesOfFiles(t *testing.T) {
	people := []mesh.Participant{
		{Identity: "b.c@example.org", Sources: []mesh.Source{
			{ID: "TR_S", Kind: mesh.Audio, Type: mesh.SourceScreenShareAudio, MIMEType: "audio/opus"},
			{ID: "TR_M", Kind: mesh.Audio, Type: mesh.SourceMicrophone, MIMEType: "audio/opus"},
		}},
		{Identity: "auth0|1:a/../b", Sources: []mesh.Source{
			{ID: "TR_H", Kind: mesh.Video, Type: mesh.SourceScreenShare, MIMEType: "video/H264"}, {ID: "TR_V", Kind: mesh.Video, MIMEType: "video/VP8"},
		}},
		{Identity: mesh.Identity(strings.Repeat("x", 250)), Sources: []mesh.Source{{ID: "TR_L", Kind: mesh.Video, Type: mesh.SourceCamera}}},
	}
	for _, c := range []struct {
		format              compose.Format
		sources, path, want string
	}{
		{compose.Original, "TR_S", "{publisher_identity}-{track_source}", "b.c@example.org-screen_share_audio.ogg"},
		{compose.Original, "TR_M", "{track_type}-{track_source}-{track_id}", "audio-microphone-TR_M.ogg"},
		{compose.Original, "TR_M", "a.mp3", "a.ogg"},
		{compose.Original, "TR_M", "a.webm", "a.webm"},
		{compose.Original, "TR_M", "tracks/", "tracks/TR_M-2026-01-02T030405.ogg"},
		{compose.Original, "TR_H", "{track_type}-{track_source}", "video-screen_share.mp4"},
		{compose.Original, "TR_V", "{track_source}.ivf", "unknown.webm"},
		{compose.Original, "TR_V", "a.mp4", "a.webm"},
		{compose.Original, "TR_L", "{publisher_identity}{publisher_identity}-{track_source}", strings.Repeat("x", 2*shortText) + "-camera.webm"},
		{compose.MP4, "TR_M TR_H", "{publisher_identity}", "auth0|1:a_.._b.mp4"},
		{compose.MP4, "", "./x.mp4", "x.mp4"},
		{compose.MP4, "", ".//a/./{room_name}.ts", "a/v1.2.mp4"},
		{compose.MP4, "", "./", "v1.2-2026-01-02T030405.mp4"},
		{compose.MP4, "", "{publisher_identity}", "{publisher_identity}.mp4"},
	} {
		r := Recording{ID: "EG_1", CreatedAt: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
		r.Request = Request{Kind: OfRoom, Room: "v1.2", Job: compose.Job{Outputs: []compose.Output{{Format: c.format, Path: c.path}}}}
		for id := range strings.FieldsSeq(c.sources) {
			r.Request.Kind, r.Request.Sources = OfSource, append(r.Request.Sources, mesh.SourceID(id))
		}
		require.NoError(t, r.Request.Validate(), c.path)
		r.expand(people, true)
		require.Equal(t, c.want, r.Request.Job.Outputs[0].Path)
	}
}

func TestWebhooksOfARequestFollowItsRecording(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		q := ofAda()
		q.Webhooks = []Webhook{{URL: "https://app.example.org/secret"}}
		id := m.b.record(q)
		time.Sleep(2 * time.Second)
		m.a.kill()
		time.Sleep(6 * time.Second)
		require.Empty(t, m.b.find(id).Request.Webhooks)
		r := m.b.end(id)
		require.Equal(t, []State{Starting, Active, Ending, Complete}, m.states())
		m.locked(func() {
			for _, announced := range m.announced {
				require.Equal(t, q.Webhooks, announced.Request.Webhooks)
			}
		})
		time.Sleep(announcedAfter + 2*reviewInterval) // Until then the end may have to be announced again.
		text, err := os.ReadFile(m.nodes[r.Node].files.name(id))
		require.NoError(t, err)
		require.NotContains(t, string(text), "secret")
	})
}

func TestErasureNamesARecordingThatHasOnlyTheName(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		m.enter("bob")
		m.answer("bob", mesh.ConsentNo)
		q := ofAda()
		q.Sources = []mesh.SourceID{"TR_bob", "TR_ada"}
		r := m.a.recordFor(time.Second, q)
		ids, err := m.a.Erase(t.Context(), "bob")
		require.NoError(t, err)
		require.Equal(t, []string{r.ID}, ids)
		near(t, time.Second, m.a.sound(r.Results[0].Path))
	})
}

// An older release has streamed twice to one path, on two nodes.
func TestSegmentsWithoutAClaimBelongToTheirLastWriter(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		files := []string{"x.m3u8", "x_00000.ts", "x_00001.ts"}
		for _, name := range files {
			require.NoError(t, m.a.root.Put(t.Context(), name, strings.NewReader("second")))
		}
		for n, size := range map[*node]int64{m.a: 10, m.b: 12} {
			n.stop()
			r := &Recording{ID: "EG_" + string(n.id), Node: n.id, Leg: 1, State: Complete, StartedAt: now(), EndedAt: now()}
			r.Request.Job.Outputs, r.Results = []compose.Output{{Format: compose.HLS, Path: "x.m3u8"}}, []compose.Result{{Path: "x.m3u8", Size: size, Segments: 2}}
			require.NoError(t, n.files.save(r))
		}
		a, b := m.start("a", m.a.dir), m.start("b", m.b.dir)
		_, err := a.content("EG_a", "x_00000.ts")
		require.ErrorIs(t, err, ErrNotFound)
		require.NoError(t, a.Delete(t.Context(), "EG_a"))
		require.Equal(t, files, filesIn(t, m.cfg.Storage.Folder))
		require.NoError(t, b.Delete(t.Context(), "EG_b"))
		require.Empty(t, filesIn(t, m.cfg.Storage.Folder))
	})
}

// With the prefix {room_name}, the one image of the room cam_1 or cam_00001 looks like one of the series of the room cam.
func TestImageIsNoPartOfAnotherRecordingsSeries(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	inCluster(t, func(c *Config) { c.Composers = 1 }, func(t *testing.T, m *testMesh) {
		m.answer("ada", mesh.ConsentNo)
		record := func(prefix string, suffix compose.Suffix) Recording {
			q := live("")
			q.Job.AudioOnly, q.Job.Outputs = false, []compose.Output{{Format: compose.JPEG, Path: prefix, Suffix: suffix}}
			return m.b.find(m.b.record(q))
		}
		series := record("cam", "")
		var images []string
		for _, prefix := range []string{"cam_00001", "cam_1"} {
			name := record(prefix, compose.NoSuffix).Request.Job.Outputs[0].Path + ".jpeg"
			require.NoError(t, m.a.root.Put(t.Context(), name, strings.NewReader(name)))
			_, err := m.c.content(series.ID, name)
			require.ErrorIs(t, err, ErrNotFound, name)
			images = append(images, name)
		}
		require.Equal(t, "cam_1.jpeg", images[1])
		require.NoError(t, m.b.Delete(t.Context(), m.b.end(series.ID).ID))
		require.Subset(t, filesIn(t, m.cfg.Storage.Folder), images)
	})
}

// The file of a second codec has no claim. It was moved, and a later recording has asked for its name.
func TestFileOfASecondCodecGivesWayToAClaim(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		first := m.b.recordFor(time.Second, to("ada", "x.webm"))
		m.a.stop()
		first.Results = []compose.Result{{Path: "x.webm", More: []string{"x-2.webm"}, Size: 1}}
		require.NoError(t, m.a.files.save(&first))
		a := m.start("a", m.a.dir)
		time.Sleep(5 * time.Second)
		require.Equal(t, "x-2.webm", a.recordFor(time.Second, to("ada", "x-2.webm")).Results[0].Path)
		_, err := a.content(first.ID, "x-2.webm")
		require.ErrorIs(t, err, ErrNotFound)
		require.NoError(t, a.Delete(t.Context(), first.ID))
		require.FileExists(t, filepath.Join(m.cfg.Storage.Folder, "x-2.webm"))
		require.NoFileExists(t, filepath.Join(m.cfg.Storage.Folder, "x.webm"))
	})
}

func TestMP3IsRefusedWithoutItsEncoder(t *testing.T) {
	testneed.Programs(t, "sh")
	dir := t.TempDir()
	script := "#!/bin/sh\necho ' libx264 libvpx libopus aac '\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ffmpeg"), []byte(script), 0o700)) // #nosec G306 -- a program
	t.Setenv("PATH", dir)
	s := &Service{self: "a", cfg: Config{Compose: ComposeOnNode}}
	q := Request{Kind: OfRoom, Job: compose.Job{Outputs: []compose.Output{{Format: compose.MP4}}}}
	require.NoError(t, s.CanServe(&q))
	q.Job.Outputs[0].Format = compose.MP3
	_, err := s.Start(t.Context(), q)
	require.ErrorIs(t, err, ErrState)
	require.ErrorContains(t, err, "libmp3lame")
}

// The path of a rule is a pattern, which many rooms have at once.
func TestRuleClaimsNoPath(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		m.answer("ada", mesh.ConsentNo)
		for _, audioOnly := range []bool{false, true} {
			q := to("ada", "{room_name}-{track_id}.webm")
			q.Kind, q.Sources, q.Job.AudioOnly = EachSource, nil, audioOnly
			id := m.a.record(q)
			time.Sleep(time.Second)
			require.Equal(t, q.Job.Outputs, m.a.List(t.Context(), Query{ID: id, Rules: true})[0].Request.Job.Outputs)
		}
		require.Empty(t, filesIn(t, m.cfg.Storage.Folder))
	})
}
