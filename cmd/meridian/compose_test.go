package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// recordedRoom returns a folder with the recording EG_1 of a participant who sent nothing, and a configuration that names the folder.
func recordedRoom(t *testing.T) (dir, config string) {
	dir = t.TempDir()
	leg := filepath.Join(dir, "EG_1", "001-a")
	require.NoError(t, os.MkdirAll(leg, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(leg, "timeline.jsonl"),
		[]byte(`{"at":0,"type":"joined","identity":"ada"}`+"\n"+`{"at":1000,"type":"ended"}`+"\n"), 0o600))
	config = filepath.Join(dir, "worker.yaml")
	require.NoError(t, os.WriteFile(config, []byte("recording: {storage: {folder: "+dir+"}}\n"), 0o600))
	return dir, config
}

func TestCompose(t *testing.T) {
	testneed.Programs(t, "ffmpeg")
	dir, config := recordedRoom(t)
	film := filepath.Join(dir, "call.mp4")
	out, err := run("compose", "EG_1", "--config", config, "-o", film, "--size", "160x90", "--video-only")
	require.NoError(t, err)
	require.Contains(t, out, film+"  0:00:01")
	require.FileExists(t, film)
	require.NoDirExists(t, film+".work")

	_, err = run("compose", filepath.Join(dir, "EG_1"), "--export", filepath.Join(dir, "copy"))
	require.NoError(t, err)
	require.FileExists(t, filepath.Join(dir, "copy", "001-a", "timeline.jsonl"))
}

func TestComposeRefusals(t *testing.T) {
	dir, config := recordedRoom(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "old.mp4"), nil, 0o600))
	for line, want := range map[string]string{
		"":                                 "takes one recording",
		"EG_1":                             "or its ID together with --config",
		"EG_2 --config CONFIG":             `"EG_2" is neither a folder nor a recording in`,
		"DIR/EG_1/001-a":                   "name the folder above it",
		"CONFIG":                           "is a file",
		"DIR/EG_1 --layout mosaic":         "the layouts are grid, speaker",
		"DIR/EG_1 --size big":              "WIDTHxHEIGHT",
		"DIR/EG_1 --size 333x200":          "is odd",
		"DIR/EG_1 -o x.avi":                "none of .mp4, .webm, .ogg, .mp3 and .m3u8",
		"DIR/EG_1 -o ftp://host/s3cret":    "a URL begins with rtmp",
		"DIR/EG_1 -o DIR/old.mp4":          "replace it with --force",
		"DIR/EG_1 --key-file DIR/old.mp4":  "must hold one line",
		"DIR/EG_1 --key a --key-file b":    "use only one of",
		"DIR/EG_1 --export DIR/x -o y.mp4": "--export and --output exclude each other",
		"--worker":                         "--worker needs --config",
		"--job job.json":                   "--job takes only -",
	} {
		args := strings.Fields(strings.NewReplacer("DIR", dir, "CONFIG", config).Replace("compose " + line))
		_, err := run(args...)
		require.ErrorContains(t, err, want, line)
		require.NotContains(t, err.Error(), "s3cret")
	}
}
