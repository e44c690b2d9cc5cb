package cascade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFlowIDsRestBeforeReuse(t *testing.T) {
	f := flowIDPool{Limit: 3}
	a, _ := f.Take(0)
	b, _ := f.Take(0)
	require.Equal(t, []uint32{1, 2}, []uint32{a, b})
	f.Give(a, time.Second)
	c, _ := f.Take(2 * time.Second)
	require.EqualValues(t, 3, c, "late packets of flow 1 may still come")
	d, ok := f.Take(7 * time.Second)
	require.True(t, ok)
	require.Equal(t, a, d)
	_, ok = f.Take(8 * time.Second)
	require.False(t, ok)
}
