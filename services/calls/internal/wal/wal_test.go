package wal

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func open(t *testing.T, name string) *Log[int] {
	l, err := Open(name, func(v *int, b []byte) []byte { return strconv.AppendInt(b, int64(*v), 10) })
	require.NoError(t, err)
	return l
}

func run(t *testing.T, name string) *Log[int] {
	l := open(t, name)
	var wg sync.WaitGroup
	wg.Go(func() { l.Run(t.Context(), func(error) {}) })
	t.Cleanup(wg.Wait)
	return l
}

func TestFileHasWhatWasFlushedAndStaysSmall(t *testing.T) {
	name, random := filepath.Join(t.TempDir(), "log"), rand.New(rand.NewPCG(1, 2))
	require.NoError(t, os.WriteFile(name, []byte(`{"key":"whole","value":1}`+"\n"+`{"key":"torn","val`), 0o600))
	l, want := run(t, name), map[string]*int{"whole": new(1)}
	lines := func() int {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		return strings.Count(string(text), "\n")
	}
	for range 12 {
		for i := range 3000 {
			key := strconv.Itoa(i)
			if want[key] = new(random.Int()); random.IntN(4) == 0 {
				delete(want, key)
			}
			l.Set(key, want[key])
		}
		require.NoError(t, l.Flush(t.Context()))
		require.Equal(t, want, open(t, name).All())
	}
	require.Less(t, lines(), spareLines)
	require.NoError(t, l.Compact(t.Context()))
	require.Equal(t, len(want), lines())
}

func TestWritesResumeAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name := filepath.Join(t.TempDir(), "log")
		l := run(t, name)
		require.NoError(t, os.Mkdir(name, 0o700))
		l.Set("a", new(1))
		require.Error(t, l.Flush(t.Context()))
		require.NoError(t, os.Remove(name))
		time.Sleep(2 * syncInterval)
		require.Equal(t, map[string]*int{"a": new(1)}, open(t, name).All())
	})
}
