package verdict_test

import (
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
)

type recordedScene struct {
	Name string
	Want verdict.Verdict // without a cause if the scene was clean
}

// Each file is a call in Chromium, as 'meridian bench verdicts --out' wrote it. In narrow-paths, its three lossy paths were limited instead: the
// upload to 150 kbit/s, the download to 300, and those between the regions to 200.
func TestRecordedCallsGetOneVerdictForEachFault(t *testing.T) {
	files, err := filepath.Glob("testdata/*.json.gz")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, name := range files {
		t.Run(filepath.Base(name), func(t *testing.T) {
			file, err := os.Open(name)
			require.NoError(t, err)
			defer file.Close()
			text, err := gzip.NewReader(file)
			require.NoError(t, err)
			var call struct {
				Scenes    []recordedScene
				Timelines []session.Timeline
			}
			require.NoError(t, json.NewDecoder(text).Decode(&call))

			faults := slices.DeleteFunc(call.Scenes, func(s recordedScene) bool { return s.Want.Cause == "" })
			got := verdict.Judge(call.Timelines)
			require.Len(t, got, len(faults))
			for i, fault := range faults {
				want, v := fault.Want, got[i]
				t.Logf("%s: %s (%v, %v)", fault.Name, v.Text, v.From.Sub(want.From), v.To.Sub(want.To))
				require.Equal(t, []any{want.Cause, want.Identity, want.Node}, []any{v.Cause, v.Identity, v.Node}, fault.Name)
				require.ElementsMatch(t, want.Regions, v.Regions, fault.Name)
				require.WithinDuration(t, want.From, v.From, 5*time.Second, fault.Name)
				require.WithinDuration(t, want.To, v.To, 5*time.Second, fault.Name)
			}
		})
	}
}
