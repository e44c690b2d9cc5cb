package webhook

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestEventsAreSavedAsSoonAsTheDiskWorksAgain(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		h.app.down = true
		a := h.start("a", t.TempDir())
		use := func(f *os.File) (former *os.File) {
			a.mu.Lock()
			defer a.mu.Unlock()
			former, a.journal.file = a.journal.file, f
			return former
		}
		readOnly, err := os.Open(a.journal.name)
		require.NoError(t, err)
		defer readOnly.Close()
		writable := use(readOnly)
		a.add("red", 1, 1)
		time.Sleep(11*time.Second + time.Millisecond) // between two attempts
		use(writable)
		time.Sleep(2 * minWriteRetry)
		h.start("a", a.kill())
		h.requireDelivered(1)
	})
}
