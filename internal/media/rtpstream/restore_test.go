package rtpstream

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// RFC 4588 §4: the payload begins with the original sequence number.
func TestPacketRestore(t *testing.T) {
	var pool Pool
	p := pool.Get()
	n := copy(p.Buffer(), []byte{0xb0, 0x80 | 97, 9, 9, 0, 0, 0, 5, 0, 0, 0, 21, 0xbe, 0xde, 0, 1, 0x10, 7, 0, 0, 1, 2, 'a', 'b', 0, 2})
	require.NoError(t, p.Parse(n))
	require.NoError(t, p.Restore(20, 96))
	require.EqualValues(t, 0x0102, p.SequenceNumber)
	require.EqualValues(t, 20, p.SSRC)
	require.EqualValues(t, 96, p.PayloadType)
	require.EqualValues(t, 5, p.Timestamp)
	require.True(t, p.Marker)
	require.Equal(t, "ab", string(p.Payload()))
	require.Equal(t, []byte{7}, p.Extension(1))

	n = copy(p.Buffer(), []byte{0x80, 97, 9, 9, 0, 0, 0, 5, 0, 0, 0, 21, 1})
	require.NoError(t, p.Parse(n))
	require.ErrorIs(t, p.Restore(20, 96), ErrPacketTooShort)
	p.Release()
}
