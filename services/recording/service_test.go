package recording

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

func TestRecordingFromStartToDeletion(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		again, err := m.c.Start(t.Context(), ofAda())
		require.ErrorIs(t, err, ErrExists)
		require.Equal(t, id, again.ID)
		time.Sleep(2 * time.Second)
		m.change("ada", func(p *mesh.Participant) { p.Sources[0].Muted = true })
		time.Sleep(2 * time.Second)
		require.Equal(t, map[mesh.RoomName]bool{"r": true}, m.c.recorded())
		require.ErrorIs(t, m.c.Delete(t.Context(), id), ErrState)

		r := m.c.end(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.EqualValues(t, "a", r.Node, "the publisher's node records")
		require.Equal(t, "out/ada.webm", r.Results[0].Path)
		near(t, 4*time.Second, m.c.sound("out/ada.webm"))
		require.Equal(t, []State{Starting, Active, Ending, Complete}, m.states())
		require.Len(t, m.c.events(id, timeline.Began, timeline.Joined, timeline.Consent, timeline.Speaking, timeline.File, timeline.Muted, timeline.FileEnded, timeline.Ended), 8)
		require.Zero(t, m.recording())
		require.Empty(t, m.c.recorded())
		_, err = m.b.Stop(t.Context(), id)
		require.ErrorIs(t, err, ErrState)

		m.a.stop()
		m.a = m.start("a", m.a.dir)
		time.Sleep(3 * time.Second)
		require.Len(t, m.b.List(t.Context(), Query{Room: "r"}), 1, "the list survives a restart")
		require.Empty(t, m.b.List(t.Context(), Query{Open: true}))
		require.Empty(t, m.b.List(t.Context(), Query{After: r.Position()}))
		require.NoError(t, m.c.Delete(t.Context(), id))
		require.NoDirExists(t, filepath.Join(m.cfg.Storage.Folder, id))
		time.Sleep(time.Second)
		_, err = m.b.Find(t.Context(), id)
		require.ErrorIs(t, err, ErrNotFound)
	})
}

func TestOnlyWhatWasConsentedToIsRecorded(t *testing.T) {
	inCluster(t, func(c *Config) {
		c.Rooms = map[string]mesh.ConsentPolicy{"*": mesh.ConsentTold, "r*": mesh.ConsentAsked}
	}, func(t *testing.T, m *testMesh) {
		id := m.a.record(ofAda())
		time.Sleep(2 * time.Second)
		require.Equal(t, Starting, m.a.find(id).State)
		m.answer("ada", mesh.ConsentYes)
		time.Sleep(3 * time.Second)
		m.answer("ada", mesh.ConsentNo)
		time.Sleep(3 * time.Second)
		r := m.a.end(id)
		near(t, 3*time.Second, m.a.sound(r.Results[0].Path))
		answers := m.a.events(id, timeline.Consent)
		require.Equal(t, []string{"yes", "no"}, []string{answers[0].Answer, answers[1].Answer})
		require.Equal(t, []string{"ada policy=asked answer=yes", "ada policy=asked answer=no"}, m.audited)
		require.Empty(t, m.a.events(id, timeline.Speaking)[1].Speakers, "nor is it noted when she speaks")
	})
}

func TestParticipantWhoWasNotToldIsNotRecorded(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		m.change("ada", func(p *mesh.Participant) { p.Attributes = map[string]string{mesh.ConsentAttribute: mesh.ConsentYes} })
		id := m.a.record(ofAda())
		time.Sleep(2 * time.Second)
		require.Equal(t, Aborted, m.a.end(id).State)
		require.NoDirExists(t, filepath.Join(m.cfg.Storage.Folder, id))
	})
}

func TestRecordingEndsByItself(t *testing.T) {
	for name, c := range map[string]struct {
		then  func(*testMesh)
		state State
		after time.Duration
	}{
		"the source goes": {func(m *testMesh) { m.change("ada", func(p *mesh.Participant) { p.State = mesh.StateDisconnected }) }, Complete, 2 * time.Second},
		"the room ends":   {func(m *testMesh) { m.locked(func() { m.closed = true }) }, Complete, 2 * time.Second},
		"at the limit":    {func(*testMesh) {}, LimitReached, 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *Config) { c.MaxDuration = 6 * time.Second }, func(t *testing.T, m *testMesh) {
				id := m.a.record(ofAda())
				time.Sleep(2 * time.Second)
				c.then(m)
				time.Sleep(8 * time.Second)
				r := m.b.find(id)
				require.Equal(t, c.state, r.State)
				near(t, c.after, r.Duration())
			})
		})
	}
}

func TestAnotherNodeGoesOnAndNamesTheGap(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(4 * time.Second)
		m.a.kill()
		time.Sleep(6 * time.Second)
		r := m.b.end(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.Equal(t, 2, r.Leg)
		gaps := m.b.events(id, timeline.Gap)
		require.Len(t, gaps, 1)
		near(t, 4*time.Second, time.Duration(gaps[0].At)*time.Millisecond)
		gap := time.Duration(gaps[0].Until-gaps[0].At) * time.Millisecond
		require.Less(t, gap, 3*time.Second)
		near(t, r.Duration()-gap, m.b.sound(r.Results[0].Path))

		m.start("a", m.a.dir)
		time.Sleep(5 * time.Second)
		require.Zero(t, m.recording(), "the node that returns does not resume what was stopped")
		require.Equal(t, []State{Complete}, []State{m.b.List(t.Context(), Query{})[0].State})
	})
}

func TestNodeThatIsCutOffTakesNothingOver(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(time.Second)
		heir := m.heirOfA()
		heir.cutOff()
		time.Sleep(5 * time.Second)
		require.Equal(t, 1, m.recording())
		require.Equal(t, 1, m.a.end(id).Leg)
		m.heal()
		time.Sleep(15 * time.Second)
		require.True(t, heir.listKnown(&Query{ID: id})[0].Ended(), "it learns of the end")
		require.Zero(t, m.recording())
	})
}

func TestStopAtANodeThatIsCutOffReachesItsSuccessor(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(time.Second)
		m.a.cutOff()
		time.Sleep(5 * time.Second)
		require.Equal(t, 2, m.recording())
		m.a.end(id)
		m.heal()
		time.Sleep(20 * time.Second)
		require.Zero(t, m.recording())
		r := m.a.find(id)
		require.Equal(t, []any{Complete, 2}, []any{r.State, r.Leg})
		near(t, r.Duration(), m.a.sound(r.Results[0].Path))
	})
}

func TestNodeThatMissedTheEndDoesNotGoOn(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(time.Second)
		heir := m.heirOfA()
		heir.cutOff()
		time.Sleep(3 * time.Second)
		m.a.end(id)
		heir.peer.NoQuorum.Store(false) // Raft is back before the streams
		time.Sleep(2 * time.Second)
		m.heal()
		time.Sleep(20 * time.Second)
		r := heir.find(id)
		require.Equal(t, []any{Complete, 1}, []any{r.State, r.Leg})
	})
}

func TestDrainLeavesNoGap(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(2 * time.Second)
		m.drain("a")
		time.Sleep(6 * time.Second)
		require.Equal(t, 1, m.recording())
		r := m.b.end(id)
		require.NotEqualValues(t, "a", r.Node)
		require.Empty(t, m.b.events(id, timeline.Gap))
		near(t, 8*time.Second, m.b.sound(r.Results[0].Path))
	})
}

func TestMeshThatRestartsGoesOn(t *testing.T) {
	inCluster(t, func(c *Config) { c.Storage.Folder = "" }, func(t *testing.T, m *testMesh) {
		id := m.b.record(ofAda())
		time.Sleep(2 * time.Second)
		for _, n := range m.nodes {
			n.cutOff()
		}
		for _, n := range m.nodes {
			n.kill()
		}
		m.heal()
		time.Sleep(time.Minute)
		a := m.start("a", m.a.dir)
		time.Sleep(6 * time.Second)
		r := a.end(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.Len(t, a.events(id, timeline.Gap), 1)
		require.Greater(t, a.sound(r.Results[0].Path), 5*time.Second)
	})
}

func TestRegionsChooseTheNode(t *testing.T) {
	inCluster(t, func(c *Config) { c.Regions = []mesh.Region{"c"} }, func(t *testing.T, m *testMesh) {
		require.EqualValues(t, "c", m.a.find(m.a.record(ofAda())).Node)
	})
}

func TestRuleRecordsEachSource(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		q := ofAda()
		q.Kind, q.Sources = EachSource, nil
		m.b.record(q)
		time.Sleep(2 * time.Second)
		m.enter("bob")
		time.Sleep(2 * time.Second)
		m.locked(func() { m.closed = true })
		time.Sleep(5 * time.Second)
		require.Len(t, m.c.List(t.Context(), Query{}), 2)
		near(t, 4*time.Second, m.c.sound("out/ada.webm"))
		near(t, 2*time.Second, m.c.sound("out/bob.webm"))
		require.Zero(t, m.recording())
	})
}

func TestEraseAndExpiry(t *testing.T) {
	inCluster(t, func(c *Config) { c.Keep = time.Hour }, func(t *testing.T, m *testMesh) {
		m.change("ada", func(p *mesh.Participant) { p.Attributes[mesh.UserAttribute] = "user-1" })
		m.enter("bob")
		q := ofAda()
		q.Sources = append(q.Sources, "TR_bob")
		id := m.a.record(q)
		time.Sleep(time.Second)
		m.a.end(id)
		file := filepath.Join(m.cfg.Storage.Folder, id, m.a.events(id, timeline.File)[0].File)
		bobs := filepath.Join(m.cfg.Storage.Folder, id, m.a.events(id, timeline.File)[1].File)
		if m.a.events(id, timeline.File)[0].Identity == "bob" {
			file, bobs = bobs, file
		}
		ids, err := m.a.Erase(t.Context(), "user-2")
		require.NoError(t, err)
		require.Empty(t, ids)
		require.FileExists(t, file)
		ids, err = m.a.Erase(t.Context(), "user-1")
		require.NoError(t, err)
		require.Equal(t, []string{id}, ids)
		require.NoFileExists(t, file)
		require.FileExists(t, bobs)

		m.a.stop()
		old := m.a.ended[id]
		old.EndedAt = old.EndedAt.Add(-2 * time.Hour)
		require.NoError(t, m.a.files.save(old))
		m.start("a", m.a.dir)
		time.Sleep(time.Second)
		require.Empty(t, filesIn(t, m.cfg.Storage.Folder))
	})
}

func TestStorageThatRefusesFailsTheRecordingBeforeAnybodyIsTold(t *testing.T) {
	inMeshOf(t, "a", nil, func(t *testing.T, m *testMesh) { // A transport is not sent to other nodes.
		s3 := tests3.New()
		bucket := bucketOf(s3)
		bucket.S3.AccessKey = "wrong"
		q := ofAda()
		q.Job.Outputs[0].Store = &bucket
		id := m.a.record(q)
		time.Sleep(time.Second)
		r := m.a.find(id)
		require.Equal(t, Failed, r.State)
		require.Contains(t, r.Error, "refuses access")
		require.Empty(t, r.Request.Job.Outputs[0].Store.S3.Secret)
		text, err := os.ReadFile(m.a.files.name(id))
		require.NoError(t, err)
		require.NotContains(t, string(text), bucket.S3.Secret)
	})
}

func TestRequestsThatAreRefused(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		for want, change := range map[string]func(*Request){
			"room does not exist":      func(q *Request) { q.Room = "other" },
			`"TR_x" is not in the`:     func(q *Request) { q.Sources = []mesh.SourceID{"TR_x"} },
			"1 to 16 outputs":          func(q *Request) { q.Job.Outputs = nil },
			"is no path":               func(q *Request) { q.Job.Outputs[0].Path = "a/../../b" },
			"storage's own folders do": func(q *Request) { q.Job.Outputs[0].Path = "/EG_other/x" },
			"grid":                     func(q *Request) { q.Job.Layout = "mosaic" },
		} {
			q := ofAda()
			change(&q)
			_, err := m.b.Start(t.Context(), q)
			require.ErrorContains(t, err, want)
		}
		require.Empty(t, m.states())
	})
}

func TestPathsOfOutputs(t *testing.T) {
	for _, c := range []struct {
		room       mesh.RoomName
		path, want string
	}{
		{"r", "", "EG_1/r-2026-01-02T030405.mp4"},
		{"r", "a.b.ogg", "a.b.mp4"},
		{"r", "/calls/", "calls/r-2026-01-02T030405.mp4"},
		{"r", "{room_id}/{utc}.mp4", "RM_1/20260102030405000.mp4"},
		{"../../etc/x", "{room_name}", "______etc_x.mp4"},
		{"EG_2", "{room_name}/a", "_EG_2/a.mp4"},
	} {
		r := Recording{ID: "EG_1", RoomID: "RM_1", CreatedAt: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
		r.Request = Request{Kind: OfRoom, Room: c.room, Job: compose.Job{Outputs: []compose.Output{{Format: compose.MP4, Path: c.path}}}}
		r.expand(nil, true)
		require.Equal(t, c.want, r.Request.Job.Outputs[0].Path)
	}
}

func TestConfigNamesItsProblems(t *testing.T) {
	c := Config{Consent: "maybe", Rooms: map[string]mesh.ConsentPolicy{"[": "told"}, Regions: []mesh.Region{"?"}, Keep: time.Second}
	c.Storage.Key = "short"
	for _, key := range []string{"storage", "regions", "consent", "rooms", "compose", "composers", "max_duration", "keep"} {
		require.ErrorContains(t, c.Validate(), "recording."+key+": ")
	}
}

func bucketOf(s3 *tests3.Server) storage.Config {
	return storage.Config{S3: storage.S3Config{
		Endpoint: tests3.Endpoint, Region: tests3.Region, Bucket: tests3.Bucket, AccessKey: tests3.AccessKey, Secret: tests3.Secret, Transport: s3,
	}}
}

func TestRecordingEndsWhenTheStorageIsBack(t *testing.T) {
	s3 := tests3.New()
	inMeshOf(t, "a", func(c *Config) { c.Storage = bucketOf(s3) }, func(t *testing.T, m *testMesh) {
		s3.SetOutage(tests3.Refuse)
		time.Sleep(3 * time.Second)
		id := m.a.record(ofAda())
		time.Sleep(20 * time.Second)
		stopped, err := m.a.Stop(t.Context(), id)
		require.NoError(t, err)
		time.Sleep(10 * time.Minute)
		r := m.a.find(id)
		require.Equal(t, Ending, r.State)
		require.Contains(t, r.Details, "waiting for the storage")
		s3.SetOutage(tests3.None)
		r = m.a.end(id)
		require.Equal(t, Complete, r.State, r.Error)
		require.Greater(t, stopped.Duration(), 15*time.Second)
		near(t, stopped.Duration(), m.a.sound(r.Results[0].Path))
	})
}

func TestPublisherThatLiesAboutTimeIsNamed(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		id := m.a.record(ofAda())
		time.Sleep(2 * time.Second)
		require.Empty(t, m.a.find(id).Warning)
		m.skew.Store(3600 * 48000)
		time.Sleep(3 * time.Second)
		r := m.a.end(id)
		require.Equal(t, Complete, r.State)
		require.Contains(t, r.Warning, "track TR_ada has timestamps that jump")
		near(t, 5*time.Second, r.Results[0].Duration)
	})
}
