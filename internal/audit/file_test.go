package audit

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFileIsRotated(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	w, err := Destination(name, nil)
	require.NoError(t, err)
	write := func(text string) {
		n, err := w.Write([]byte(text))
		require.NoError(t, err)
		require.Len(t, text, n)
	}
	holds := func(name, want string) {
		got, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	write("1\n")
	require.NoError(t, os.Rename(name, name+".1"))
	write("2\n")
	holds(name+".1", "1\n")
	holds(name, "2\n")
	require.NoError(t, os.Remove(name))
	require.NoError(t, os.WriteFile(name, nil, 0o600)) // logrotate's "create"
	write("3\n")
	holds(name, "3\n")
	require.NoError(t, os.Truncate(name, 0)) // logrotate's "copytruncate"
	write("4\n")
	holds(name, "4\n")

	require.NoError(t, os.Rename(name, name+".2"))
	require.NoError(t, os.Mkdir(name, 0o700))
	n, err := w.Write([]byte("5\n"))
	require.ErrorContains(t, err, "audit.file")
	require.Equal(t, 2, n, "no line is lost")
	holds(name+".2", "4\n5\n")

	_, err = Destination(filepath.Join(name, "none", "audit.log"), nil)
	require.ErrorContains(t, err, "audit.file")
}

// A power failure can leave a torn line.
func TestNextLineDoesNotContinueATornOne(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	require.NoError(t, os.WriteFile(name, []byte("1\n{\"ti"), 0o600))
	w, err := Destination(name, nil)
	require.NoError(t, err)
	for _, line := range []string{"2\n", "3\n"} {
		n, err := w.Write([]byte(line))
		require.NoError(t, err)
		require.Len(t, line, n)
	}
	got, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, "1\n{\"ti\n2\n3\n", string(got))
}
