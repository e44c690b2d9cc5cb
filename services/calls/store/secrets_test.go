package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheFirstWebPushKeyStays(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		require.Empty(t, d.do(Request{WebPushKey: true}).WebPushKey)
		for _, key := range []string{"first", "second", ""} {
			require.Equal(t, "first", d.do(Request{FirstWebPushKey: key, WebPushKey: true}).WebPushKey)
		}
	})
}
