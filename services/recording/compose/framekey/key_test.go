package framekey

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/track"
)

type vector struct{ Codec, Plain, Encrypted string }

// vectors returns frames that livekit-client encrypted: see testdata/encrypt.mjs.
func vectors(t testing.TB) []vector {
	data, err := os.ReadFile("testdata/frames.json")
	require.NoError(t, err)
	var file struct{ Frames []vector }
	require.NoError(t, json.Unmarshal(data, &file))
	require.Len(t, file.Frames, 7)
	return file.Frames
}

// stored returns a frame as a file holds it.
func stored(codec, text string) (out []byte) {
	frame, _ := hex.DecodeString(text)
	if codec != track.H264 && codec != track.H265 {
		return frame
	}
	for _, unit := range bytes.Split(frame, []byte{0, 0, 0, 1})[1:] {
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(unit))), unit...)
	}
	return out
}

// The link is that of the passphrase of the vectors, as the page writes it.
var linkKey = sync.OnceValues(func() (*Key, error) { return New("https://meet.example/?room=r#key=p%C3%A4ssword+%2B+1") })

func TestDecryptsFramesOfTheClient(t *testing.T) {
	byLink, err := linkKey()
	require.NoError(t, err)
	byPassphrase, err := New("pässword + 1")
	require.NoError(t, err)
	for _, v := range vectors(t) {
		info := track.Info{Codec: v.Codec}
		for _, key := range []*Key{byLink, byPassphrase} {
			plain, err := key.Decrypt(info, stored(v.Codec, v.Encrypted))
			require.NoError(t, err, v.Codec)
			require.Equal(t, stored(v.Codec, v.Plain), plain, v.Codec)
		}
		damaged := stored(v.Codec, v.Encrypted)
		damaged[len(damaged)/2] ^= 0x10
		_, err := byLink.Decrypt(info, damaged)
		require.ErrorIs(t, err, ErrKey, v.Codec)

		if v.Codec == track.H264 {
			plain, err := byLink.Decrypt(info, stored(v.Codec, v.Encrypted[:len(v.Encrypted)-2]))
			require.NoError(t, err, "without its last zero")
			require.Equal(t, stored(v.Codec, v.Plain), plain)
		}
	}
}

func FuzzDecrypt(f *testing.F) {
	all := vectors(f)
	for i, v := range all {
		f.Add(uint8(i), stored(v.Codec, v.Encrypted))
		f.Add(uint8(i), []byte("\x00\x00\x00\x01e"))
		f.Add(uint8(i), []byte("\x00LKTS"))
	}
	key, err := linkKey()
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, codec uint8, frame []byte) {
		plain, _ := key.Decrypt(track.Info{Codec: all[int(codec)%len(all)].Codec}, bytes.Clone(frame))
		require.LessOrEqual(t, len(plain), len(frame))
	})
}
