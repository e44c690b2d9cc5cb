package compose

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// sealedVoice returns a packet that livekit-client encrypted, 50 times, with its clear form and the passphrase.
func sealedVoice(t *testing.T) (c clip, plain []byte, passphrase string) {
	data, err := os.ReadFile("framekey/testdata/frames.json")
	require.NoError(t, err)
	var file struct {
		Passphrase string
		Frames     []struct{ Plain, Encrypted string }
	}
	require.NoError(t, json.Unmarshal(data, &file))
	plain, _ = hex.DecodeString(file.Frames[0].Plain)
	sealed, _ := hex.DecodeString(file.Frames[0].Encrypted)
	c.info = track.Info{Codec: track.Opus, Encrypted: true}
	for i := range 50 {
		c.frames = append(c.frames, track.Frame{At: time.Duration(i) * 20 * ms, Data: sealed})
	}
	return c, plain, file.Passphrase
}

func TestEncryptedCallNeedsItsKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	voice, plain, passphrase := sealedVoice(t)
	stranger := clip{info: voice.info, frames: clipOf(t, "tone").frames}
	f.events("001-a", began(0))
	f.source("001-a", 0, "eve", timeline.Microphone, "eve.mkv", stranger)
	f.source("001-a", 0, "ada", timeline.Microphone, "ada.mkv", voice)
	f.events("001-a", ended(1000))
	job := f.job(Output{Format: Original, Path: "ada", Source: "TR_adamicrophone"}, Output{Format: OGG, Path: "all.ogg"})
	for _, job.Key = range []string{"", "wrong"} {
		_, err := Run(t.Context(), job, nil)
		require.ErrorIs(t, err, ErrNeedsKey)
		require.ErrorContains(t, err, "meridian compose --key")
		require.NoFileExists(t, f.path("all.ogg"))
	}
	job.Key = passphrase
	results, err := Run(t.Context(), job, nil)
	require.NoError(t, err)
	require.Equal(t, plain, readClip(t, results[0].Location).frames[49].Data)
	require.Equal(t, []string{`"001-a/eve.mkv": the key does not fit its frames`}, results[1].Warnings)
}

func TestExportDecrypts(t *testing.T) {
	t.Parallel()
	voice, plain, passphrase := sealedVoice(t)
	job := newFixture(t).job(Output{Format: Original, Path: "ada"})
	job.Store.Key, job.Key = strings.Repeat("5a", 32), passphrase
	leg, e := newRecorder(t, job.Store, "001-a"), fileEvent(500, "ada", timeline.Microphone, "a.mkv")
	e.Encrypted = true
	leg.write("a.mkv", voice.bytes(t))
	leg.write(timeline.FileName, lines(began(0), e, ended(2000)))
	leg.close()

	to := filepath.Join(t.TempDir(), testID)
	var names []string
	require.NoError(t, Export(t.Context(), job, storage.Config{Folder: to}, func(name string) { names = append(names, name) }))
	require.Equal(t, []string{"001-a/a.mkv", "001-a/timeline.jsonl"}, names)
	require.Equal(t, track.Frame{At: 20 * ms, Keyframe: true, Data: plain}, readClip(t, filepath.Join(to, names[0])).frames[1])

	job.Store.Key, job.Key = "", ""
	_, err := Run(t.Context(), job, nil)
	require.ErrorIs(t, err, storage.ErrKey)
	job.Store.Folder = filepath.Dir(to)
	_, err = Run(t.Context(), job, nil)
	require.NoError(t, err, "the copy is a recording that needs no key")
}
