package mesh

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNewIDAfter(t *testing.T) {
	for last, want := range map[string]string{"K_22222zzzzzzz": "K_22223", "K_Ab9zzzzzzzzz": "K_AbA22", "K_zzzzzzzzzzzz": "K_22222"} {
		require.Regexp(t, "^"+want+"["+idAlphabet+"]{7}$", NewIDAfter("K_", last))
	}
	require.NotEqual(t, NewIDAfter("K_", "K_222222222222"), NewIDAfter("K_", "K_222222222222"))
}
