package userinput

import (
	"encoding/binary"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFilesAreDecodedAndNothingElse(t *testing.T) {
	const text = "s\u00a0é\u200b𝄞\r\n"
	name := filepath.Join(t.TempDir(), "secret")
	_, err := ReadFile(name)
	require.ErrorIs(t, err, fs.ErrNotExist)
	for _, data := range [][]byte{
		[]byte(text), []byte("\ufeff" + text),
		utf16File("\ufeff"+text, binary.LittleEndian), utf16File("\ufeff"+text, binary.BigEndian),
	} {
		require.NoError(t, os.WriteFile(name, data, 0o600))
		got, err := ReadSecretFile(name)
		require.NoError(t, err)
		require.Equal(t, text, string(got))
	}
	for data, want := range map[string]string{
		"a\r\nb\rs\xe9cret":             "line 3 is not UTF-8",
		"\ufeffs\xe9cret":               "line 1 is not UTF-8",
		"\xff\xfea\x00b":                "line 1 is not UTF-8", // half a character
		"a\x00b\x00":                    "line 1 has a zero byte",
		"\xff\xfe\x00\x00a\x00\x00\x00": "line 1 has a zero byte",
	} {
		require.NoError(t, os.WriteFile(name, []byte(data), 0o600))
		_, err := ReadSecretFile(name)
		require.ErrorContains(t, err, name+": "+want)
	}
}
