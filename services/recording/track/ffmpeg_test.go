package track

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/videoheader"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// readIVF returns the frames of one of the load generator's clips. Each of their pictures refers to the keyframe alone.
func readIVF(t *testing.T, name string) (frames [][]byte) {
	b, err := os.ReadFile(filepath.Join("..", "..", "..", "bench", "load", "clips", name))
	require.NoError(t, err)
	for b = b[32:]; len(b) > 0; {
		end := 12 + binary.LittleEndian.Uint32(b)
		frames, b = append(frames, b[12:end]), b[end:]
	}
	return frames
}

// recordRealMedia returns a file of each codec. Those of VP8 and Opus have losses, a change of size and a silence.
func recordRealMedia(t *testing.T) (takes []*take) {
	simulate(t, func(r *rig) {
		clips, voice := [][][]byte{readIVF(t, "q.ivf"), readIVF(t, "h.ivf")}, readIVF(t, "voice.ivf")
		c, m, phone := r.camera(2, frameInterval), r.microphone(20*ms), r.publish(PCMU, 1)
		c.data = func(s shot) []byte {
			if s.key {
				return clips[s.encoding][0]
			}
			return clips[s.encoding][1+s.number%59]
		}
		m.data = func(n int) []byte { return voice[n%len(voice)] }
		c.off, c.delay, m.copies, m.delay = 0b10, losing(5, 1), 1, lossy(.2, 40*ms, 1)
		r.every(0, 20*ms, func() {
			phone.send(packet{payloadType: payloadTypePCMU, timestamp: ticks(r.now(), 8000), payload: bytes.Repeat([]byte{0xfe}, 160)})
		})
		r.at(700*ms, func() { c.off, m.silent = 0, true })
		r.at(1100*ms, func() { m.silent = false })
		takes = append(takes, r.record(Config{Source: c.Source}), r.record(Config{Source: m.Source}), r.record(Config{Source: phone.Source}))
		r.runUntil(2 * time.Second)
		for _, k := range takes {
			k.finish()
		}
		require.EqualValues(t, 1, takes[0].Stats().Switches)
	})
	for _, name := range clipNames {
		info, clip := readClip(t, name)
		simulate(t, func(r *rig) {
			takes = append(takes, r.play(Config{}, info.Codec, clip, 100, losing(3, 0)))
			takes[len(takes)-1].finish()
		})
	}
	return takes
}

func TestPayloadsOfAKeyframeStateItsSize(t *testing.T) {
	for _, name := range clipNames {
		info, clip := readClip(t, name)
		var sizes []videoheader.Size
		for _, payload := range packetizer(info.Codec, 1200)(clip[0].Data) {
			sizes = append(sizes, videoheader.InPayload(info.Codec, payload))
		}
		assert.Contains(t, sizes, videoheader.Size{Width: 100, Height: 58}, name)
	}
}

func ffprobe(t *testing.T, file []byte, args ...string) (out, warnings string) {
	path := testneed.Program(t, "ffprobe")
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, file, 0o600))
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), path, append([]string{"-v", "warning", "-of", "csv=p=0", name}, args...)...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprint(&stderr, err)
	}
	return strings.TrimSpace(stdout.String()), stderr.String()
}

func TestFFprobeDecodesEveryFrameWithoutAWarning(t *testing.T) {
	names := []string{"vp8", "opus", "pcm_mulaw", "vp9", "av1", "h264", "hevc"}
	for i, k := range recordRealMedia(t) {
		out, warnings := ffprobe(t, k.file.Bytes(), "-count_frames", "-show_entries", "stream=codec_name,nb_read_frames")
		if k.info.Codec == PCMU { // ffprobe says so of every file that has a constant bit rate and no duration
			warnings = regexp.MustCompile(`.*Estimating duration from bitrate.*\n`).ReplaceAllString(warnings, "")
		}
		assert.Empty(t, warnings, names[i])
		assert.Equal(t, fmt.Sprintf("%s,%d", names[i], k.Stats().Frames), out)
	}
}

func TestFFprobeDoesNotDecodeAnEncryptedTrack(t *testing.T) {
	for codec, clip := range map[string]string{VP8: "q.ivf", Opus: "voice.ivf"} {
		file := writeFile(t, Info{Codec: codec, Encrypted: true, Width: 320, Height: 180}, []Frame{{Keyframe: true, Data: readIVF(t, clip)[0]}})
		out, warnings := ffprobe(t, file, "-count_frames", "-show_entries", "stream=codec_name,nb_read_frames")
		assert.Equal(t, "unknown,N/A", out)
		assert.Contains(t, warnings, "unknown codec")
	}
}
