package config

import (
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
)

func TestInvalidKeysFileSaysWhichKeysItStillHas(t *testing.T) {
	has := func(name string) bool {
		_, err := readKeys(name)
		invalid, ok := errors.AsType[*node.KeysFileError](err)
		require.True(t, ok, err)
		return invalid.Has("old", "se+cr#et")
	}
	for text, want := range map[string]bool{
		"old: se+cr#et\nnew: [":                true,
		"new: [\r\n'old': \"se+cr#et\" # ours": true,
		`{"old":"se+cr#et","new":"other"`:      true,
		"old se+cr#et":                         true,
		"new: [":                               false,
		"# old: se+cr#et\nnew: [":              false,
		"new: [ #\n  #old: se+cr#et":           false,
		"old: se+cr#et2\nnew: [":               false,
		"bold: se+cr#et\nnew: [":               false,
	} {
		require.Equal(t, want, has(saved(t, "keys.yaml", text)), text)
	}
	gone := saved(t, "keys.yaml", "old: se+cr#et")
	require.NoError(t, os.Remove(gone))
	require.False(t, has(gone))
}
