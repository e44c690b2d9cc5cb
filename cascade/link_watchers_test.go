package cascade

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWatchersTellTheLatestOfAFlappingLink(t *testing.T) {
	w := newLinkWatchers()
	for i := range 101 {
		w.emit("a", i%2 == 0)
	}
	w.emit("b", true)
	require.Equal(t, []linkEvent{{"a", true}, {"b", true}}, w.queue)
}
