package devmesh

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIgnoredVariablesAreNamedWithoutTheirValues(t *testing.T) {
	var said strings.Builder
	require.Equal(t, []string{"HOME=/"}, environment([]string{"MERIDIAN_CALLS_DIRECT=false", "HOME=/"}, &said))
	require.Equal(t, "meridian dev ignores MERIDIAN_CALLS_DIRECT, because it configures its nodes itself: use 'meridian serve' for other settings\n", said.String())
}
