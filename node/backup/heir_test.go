package backup

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// meshArchive returns a backup of nodes with some files each.
func meshArchive(t *testing.T, files ...map[string]string) []byte {
	var b bytes.Buffer
	w, err := newWriter(&b, newHeader("v1.2.3"))
	require.NoError(t, err)
	m := new(Manifest)
	for i := range files {
		n := emptyNode(t)
		n.ID = mesh.NodeID(fmt.Sprint("old-", i))
		put(t, n.DataDir, files[i])
		require.NoError(t, n.writeData(t.Context(), w, m, extent{}))
	}
	require.NoError(t, w.finish(m))
	return b.Bytes()
}

func TestOneNodeGetsTheRecordingsOfAll(t *testing.T) {
	entry := func(id string, version int) string {
		const ended = `{"Format":1,"Recording":{"ID":%q,"Leg":1,"Version":%d,"EndedAt":"2026-01-01T01:00:00Z"}}`
		return fmt.Sprintf(ended, id, version)
	}
	archive := meshArchive(t, map[string]string{
		"networks": "first", "calls/keeper.json": `{"node":"old-1"}`,
		"recorder/list/EG_a.json": entry("EG_a", 1), "recorder/list/EG_both.json": entry("EG_both", 7),
		"recordings/talk.mp4": "of a", "recordings/.claims/ab/c-00000001": "EG_a", "recordings/EG_both/x": "same",
	}, map[string]string{
		"networks":                "second",
		"recorder/list/EG_b.json": entry("EG_b", 1), "recorder/list/EG_both.json": entry("EG_both", 6),
		"recordings/talk.mp4": "of b", "recordings/.claims/ab/c-00000002": "EG_b", "recordings/EG_both/x": "same",
	})
	n := emptyNode(t)
	require.ErrorContains(t, restoreInto(t, n, archive, Parts{Data: true}), "one of old-0, old-1, or add --all-nodes")
	require.NoError(t, restoreInto(t, n, archive, everything))
	got := filesIn(t, n.DataDir)
	for _, id := range []string{"EG_a", "EG_b", "EG_both"} {
		name := listFolder + "/" + id + ".json"
		require.Contains(t, got[name], `"Node":"eu-1"`)
		require.Equal(t, id == "EG_both", strings.Contains(got[name], `"Version":7`))
		delete(got, name)
	}
	require.Equal(t, map[string]string{
		"networks": "first", "recordings/talk.mp4": "of a", "recordings/old-1-talk.mp4": "of b",
		"recordings/.claims/ab/c-00000001": "EG_a", "recordings/EG_both/x": "same",
	}, got)

	n = emptyNode(t)
	n.ID = "old-1"
	restored, err := Restore(t.Context(), bytes.NewReader(archive), n, everything)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(restored.Done), "the 2 recordings of node old-0 are restored with that node")
}

func TestEveryInheritedFileHasItsRecording(t *testing.T) {
	entry := func(id, node, more string) string {
		return fmt.Sprintf(`{"Format":1,"Recording":{"ID":%q,"Node":%q,"EndedAt":"2026-01-01T01:00:00Z",%s
			"Request":{"Job":{"Outputs":[{"Path":"%s.mp4"}]}},"Results":[{"Path":"%[4]s.mp4","Size":4}]}}`,
			id, node, more, id[:len("EG_talk")])
	}
	archive := meshArchive(t, map[string]string{
		"recorder/list/EG_talk1.json": entry("EG_talk1", "old-0", ""),
		"recordings/EG_talk.mp4":      "of 1",
		"recordings/EG_pin1/x":        "left behind", "recordings/EG_pin1.mp4": "left behind",
	}, map[string]string{
		"recorder/list/EG_talk2.json": entry("EG_talk2", "old-1", ""),
		"recordings/EG_talk.mp4":      "of 2", "recordings/EG_talk2/x": "leg",
		"recorder/list/EG_pin1.json":            entry("EG_pin1", "old-1", `"Apart":true,"Regions":"ap-south",`),
		"recordings/.mirrors/EG_pin1/EG_pin1/x": "adopted",
	})
	n := emptyNode(t)
	require.NoError(t, restoreInto(t, n, archive, everything))
	require.Equal(t, map[string]string{
		"EG_talk.mp4": "of 1", ".mirrors/EG_talk2/EG_talk.mp4": "of 2", ".mirrors/EG_talk2/EG_talk2/x": "leg",
	}, filesIn(t, n.path(recordingsFolder)))
	require.Contains(t, filesIn(t, n.path(listFolder))["EG_talk2.json"], `"Apart":true`)
}

func TestKeyInTheSharedConfigurationIsStoredBesideTheBackup(t *testing.T) {
	for _, shared := range []bool{true, false} {
		dir, name := t.TempDir(), time.Unix(0, 0).UTC().Format(nameLayout)
		n := &Node{SharedKey: "the shared key", SharesBackupKey: shared}
		repo, err := openFor(n, storage.Config{Folder: dir, Key: strings.Repeat("ab", 32)})
		require.NoError(t, err)
		_, err = repo.add(t.Context(), name, func(w io.Writer) error {
			_, err := w.Write(smallArchive(t))
			return err
		})
		require.NoError(t, err)
		_, err = Decrypt(t.Context(), filepath.Join(dir, name), "", "another key")
		require.ErrorIs(t, err, ErrEncrypted)
		f, err := Decrypt(t.Context(), filepath.Join(dir, name), "", n.SharedKey)
		require.Equal(t, shared, err == nil)
		if shared {
			require.NoError(t, f.Close())
		}
		require.NoError(t, repo.prune(t.Context(), name, 0))
		left, _ := os.ReadDir(dir)
		require.Empty(t, left)
	}
}
