package backup

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestRecordingsOfAProjectComeBack(t *testing.T) {
	ofShop := strings.NewReplacer(`"Format":1`, `"Format":2`,
		`"ID"`, `"Node":"eu-1","State":"complete","Request":{"Room":"`+string(mesh.Project("shop").Room("r"))+`"},"ID"`)
	used := emptyNode(t)
	put(t, used.DataDir, map[string]string{
		"recorder/list/EG_ended.json": ofShop.Replace(endedEntry), "recorder/list/EG_running.json": ofShop.Replace(runningEntry),
	})
	m, err := FromDisk(t.Context(), io.Discard, &Machine{Node: *used}, false)
	require.NoError(t, err)
	require.False(t, m.Complete(), "the files of the recording are missing")

	put(t, used.DataDir, map[string]string{
		"recordings/.projects/shop/EG_ended/001/a.webm": "sound", "recordings/.projects/shop/.claims/ab/c-1": "EG_ended",
		"recordings/.projects/shop/x.mp4": "of shop", "recordings/x.mp4": "of default", "recordings/.projects/shop/EG_running/001/a.webm": "half",
	})
	n := emptyNode(t)
	require.NoError(t, restoreInto(t, n, archiveOf(t, &Machine{Node: *used}), everything))
	want := filesIn(t, used.DataDir)
	delete(want, "recorder/list/EG_running.json")
	delete(want, "recordings/.projects/shop/EG_running/001/a.webm")
	require.Equal(t, want, filesIn(t, n.DataDir))
}
