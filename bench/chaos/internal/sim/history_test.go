package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHistoryAllowsWhatARegularRegisterDoes(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	h := history{
		{value: "first", end: at(0)},
		{value: "unknown", start: at(1)},
		{value: "acknowledged", start: at(3), end: at(4), acknowledged: true},
	}
	require.True(t, h.allows("first", at(3)))
	require.False(t, h.allows("first", at(4)))
	require.False(t, h.allows("never written", at(0)))
	require.True(t, h.allows("unknown", at(9)), "it may arrive late")
	require.True(t, h.allows("acknowledged", at(9)))

	h.settle(at(10))
	h = append(h, &write{value: "last", start: at(11), end: at(12), acknowledged: true})
	require.False(t, h.allows("unknown", at(12)))
	require.False(t, h.allows("acknowledged", at(12)))
	require.True(t, h.allows("last", at(12)))
}
