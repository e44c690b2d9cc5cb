package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSlotsAreSeparateForEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Slots[string]
		take := func(key string, weight int) (func(), error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return s.Take(ctx, key, weight, 10)
		}
		loud, err := take("loud", 99)
		require.NoError(t, err, "more than the capacity takes all of it")
		_, err = take("loud", 1)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		quiet, err := take("quiet", 1)
		require.NoError(t, err)
		quiet()
		time.AfterFunc(time.Second/2, loud)
		loud, err = take("loud", 1)
		require.NoError(t, err)
		loud()
		require.Empty(t, s.keys)
	})
}
