package recording

import (
	"encoding/json"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// onWorkers leaves the jobs in the storage, where a test can read them. No worker runs, so nothing is sent.
func onWorkers(c *Config) { c.Compose = ComposeOnWorker }

func rtmp(key string) compose.Output {
	return compose.Output{Format: compose.RTMP, URL: "rtmp://host.invalid/live/" + key}
}

func TestStreamsAreUpdatedAtAnyNode(t *testing.T) {
	inCluster(t, onWorkers, func(t *testing.T, m *testMesh) {
		id := m.b.record(Request{Kind: OfRoom, Room: "r", Job: compose.Job{AwaitsStreams: true}})
		update := func(add []compose.Output, remove ...string) (Recording, error) {
			return m.c.UpdateStreams(t.Context(), id, add, remove)
		}
		sent := func() (urls []string) {
			time.Sleep(5 * time.Second)
			data, err := os.ReadFile(filepath.Join(m.cfg.Storage.Folder, compose.QueueFolder, id, "job.json"))
			require.NoError(t, err)
			var job compose.Job
			require.NoError(t, json.Unmarshal(data, &job))
			require.True(t, job.Live)
			for _, o := range job.Outputs {
				urls = append(urls, o.URL)
			}
			return urls
		}
		require.Empty(t, sent())
		one, two := rtmp("s3cret1"), rtmp("s3cret2")
		r, err := update([]compose.Output{one})
		require.NoError(t, err)
		require.Equal(t, "rtmp://host.invalid/{redacted}", r.Request.Job.Outputs[0].URL)
		require.Equal(t, []string{one.URL}, sent())

		_, err = update([]compose.Output{two, one})
		require.ErrorIs(t, err, ErrExists)
		require.NotContains(t, err.Error(), "s3cret")
		_, err = update([]compose.Output{two}, two.URL)
		require.ErrorIs(t, err, ErrNotFound)
		_, err = update([]compose.Output{{Format: compose.MP4, Path: "x.mp4"}})
		require.ErrorIs(t, err, ErrInvalid)
		_, err = update(nil)
		require.ErrorIs(t, err, ErrInvalid)
		require.Equal(t, []string{one.URL}, sent(), "a refused change does nothing")

		m.a.kill()
		time.Sleep(5 * time.Second)
		_, err = update([]compose.Output{two}, one.URL)
		require.NoError(t, err, "the successor knows the stream")
		require.Equal(t, []string{"rtmp://host.invalid/{redacted}", two.URL}, sent())

		r, err = update(nil, two.URL)
		require.NoError(t, err)
		require.Equal(t, Ending, r.State, "it has no output left")

		id = m.b.record(ofAda())
		time.Sleep(time.Second)
		_, err = update([]compose.Output{one})
		require.ErrorIs(t, err, ErrState)
	})
}

func TestStreamsThatHaveEndedDoNotCount(t *testing.T) {
	r := Recording{ID: "EG_1", Request: Request{Job: compose.Job{Outputs: []compose.Output{rtmp("k")}}}}
	for range 3 * compose.MaxListedOutputs {
		var failed []compose.Result
		for _, o := range r.Request.Job.Outputs {
			failed = append(failed, compose.Result{Error: "refused", Generation: o.Generation})
		}
		r.setResults(failed)
		require.False(t, r.makesAny())
		require.Nil(t, r.changeStreams(&streamChange{Add: []compose.Output{rtmp("k")}}))
		require.True(t, r.makesAny())
		r.setResults(failed)
		require.True(t, r.makesAny(), "a late report of the earlier stream says nothing of this one")
	}
	require.Len(t, r.Request.Job.Outputs, compose.MaxListedOutputs)
	require.ErrorIs(t, r.changeStreams(&streamChange{Add: []compose.Output{rtmp("new"), rtmp("new")}}), ErrExists)
}

func TestRoutesSelectSoundsAndTheirChannels(t *testing.T) {
	inCluster(t, onWorkers, func(t *testing.T, m *testMesh) {
		m.enter("bob")
		m.change("bob", func(p *mesh.Participant) { p.Kind = "AGENT" })
		m.enter("cy")
		m.change("cy", func(p *mesh.Participant) { p.Sources[0].Name = "music" })
		q := Request{Kind: OfMedia, Room: "r", Job: compose.Job{AudioOnly: true, Outputs: []compose.Output{{Format: compose.OGG}}}}
		q.Sounds = []SoundRoute{{Source: "TR_gone"}}
		_, err := m.b.Start(t.Context(), q)
		require.ErrorIs(t, err, ErrNotFound)

		q.Sounds = []SoundRoute{{Kind: "agent", Channel: timeline.LeftChannel}, {Identity: "ada", Channel: timeline.RightChannel}, {}, {Name: "music", Exclude: true}}
		id := m.b.record(q)
		time.Sleep(5 * time.Second)
		m.enter("di")
		time.Sleep(5 * time.Second)
		channels := map[string]timeline.Channel{}
		for _, e := range m.b.events(id, timeline.File) {
			channels[e.Identity] = e.Channel
		}
		require.Equal(t, map[string]timeline.Channel{"ada": "right", "bob": "left", "di": ""}, channels)
	})
}

// Claims and deletion find the files of an output by its sets.
func TestImagesAndTimedSegmentsAreFilesOfTheirOutput(t *testing.T) {
	for name, o := range map[string]compose.Output{
		"a/p_00007.jpeg":             {Format: compose.JPEG, Path: "a/p"},
		"a/p_20260102150405789.jpeg": {Format: compose.JPEG, Path: "a/p", Suffix: compose.TimeSuffix},
		"a/p.jpeg":                   {Format: compose.JPEG, Path: "a/p", Suffix: compose.NoSuffix},
		"a/p_20260102150405789.ts":   {Format: compose.HLS, Path: "a/p.m3u8", Suffix: compose.TimeSuffix},
	} {
		require.True(t, fileSets(&o)[0].has(name), name)
		require.False(t, fileSets(&o)[0].has("a/p_other.jpeg"), name)
	}
}

func TestVideoCannotGoToAWebSocket(t *testing.T) {
	q := Request{Kind: OfSource, Sources: []mesh.SourceID{"TR_V"}, Job: compose.Job{AudioOnly: true}}
	require.ErrorIs(t, q.checkSources([]mesh.Participant{{Sources: []mesh.Source{{ID: "TR_V", Kind: mesh.Video}}}}), ErrInvalid)
}

// A request that has found the recording running may get its turn after another has removed the last stream.
func TestStreamIsNotAddedToARecordingThatAnotherRequestHasStopped(t *testing.T) {
	inMeshOf(t, "a", onWorkers, func(t *testing.T, m *testMesh) {
		id := m.a.record(Request{Kind: OfRoom, Room: "r", Job: compose.Job{Outputs: []compose.Output{rtmp("old")}}})
		time.Sleep(time.Second)
		m.a.mu.Lock()
		j := m.a.jobs[id]
		m.a.mu.Unlock()
		_, problem := j.changeStreams(&streamChange{Remove: []string{rtmp("old").URL}})
		require.Nil(t, problem)
		_, problem = j.changeStreams(&streamChange{Add: []compose.Output{rtmp("new")}})
		require.NotNil(t, problem)
		require.ErrorIs(t, problem, ErrState)
	})
}

func TestTwoWritersOfARecordingKeepBothChanges(t *testing.T) {
	inMeshOf(t, "abc", onWorkers, func(t *testing.T, m *testMesh) {
		id := m.a.record(Request{Kind: OfRoom, Room: "r", Job: compose.Job{AwaitsStreams: true}})
		m.net.Delay(40 * time.Millisecond)
		var wg sync.WaitGroup
		for _, n := range m.all() {
			wg.Go(func() {
				_, err := n.UpdateStreams(t.Context(), id, []compose.Output{rtmp(string(n.id))}, nil)
				assert.NoError(t, err)
			})
		}
		_, err := m.c.SetLayout(t.Context(), id, "speaker")
		require.NoError(t, err)
		wg.Wait()
		crash(m.a)
		time.Sleep(5 * time.Second)
		job := m.b.find(id).Request.Job
		require.Equal(t, []any{"speaker", 3}, []any{job.Layout, len(job.Outputs)})
	})
}
