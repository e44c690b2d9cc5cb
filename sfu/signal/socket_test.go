package signal

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// writeRecorder is a connection that keeps what each write got.
type writeRecorder struct {
	net.Conn
	writes []string
	err    error
}

func (r *writeRecorder) Write(b []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	r.writes = append(r.writes, string(b))
	return len(b), nil
}

func TestSocketJoinsShortMessages(t *testing.T) {
	half, long := strings.Repeat("h", signalBuffer/2), strings.Repeat("l", signalBuffer+1)
	for name, c := range map[string]struct{ messages, writes []string }{
		"one":                {[]string{"a"}, []string{"a"}},
		"several":            {[]string{"a", "b", "c"}, []string{"abc"}},
		"more than a buffer": {[]string{half, half, "a", "b"}, []string{half + half, "ab"}},
		"a long one between": {[]string{"a", long, "b"}, []string{"a", long, "b"}},
		"a long one at last": {[]string{"a", long}, []string{"a", long}},
	} {
		t.Run(name, func(t *testing.T) {
			conn := new(writeRecorder)
			s := newSocket(conn)
			for i, m := range c.messages {
				s.more.Store(i < len(c.messages)-1)
				n, err := s.Write([]byte(m))
				require.NoError(t, err)
				require.Len(t, m, n)
			}
			require.Equal(t, c.writes, conn.writes)
			require.Nil(t, s.held, "an idle connection keeps no memory")
		})
	}
}

func TestSocketReportsErrorsOfHeldMessages(t *testing.T) {
	s := newSocket(&writeRecorder{err: net.ErrClosed})
	s.more.Store(true)
	_, err := s.Write([]byte("a"))
	require.NoError(t, err)
	s.more.Store(false)
	_, err = s.Write([]byte("b"))
	require.ErrorIs(t, err, net.ErrClosed)
}

// RFC 6455 §5.5.1: no data frame follows a Close frame. The library sends one by itself when the client closes, or breaks the protocol.
func TestNoFrameFollowsAClose(t *testing.T) {
	const closeFrame = "\x88\x02\x03\xe8"
	like := func(n int) string { return strings.Repeat("\x88", n) }
	messages := "\x82\x00" + "\x82\x7d" + like(125) + "\x82\x7e\x01\x00" + like(256) + "\x02\x7f\x00\x00\x00\x00\x00\x01\x00\x00" + like(1<<16) + "\x80\x00"
	for _, size := range []int{1, 3, signalBuffer, len(messages)} {
		for _, more := range []bool{false, true} {
			conn := new(writeRecorder)
			s := newSocket(conn)
			s.more.Store(more)
			for part := range slices.Chunk([]byte(messages), size) {
				_, err := s.Write(part)
				require.NoError(t, err)
			}
			require.NoError(t, s.writeFrame(net.Buffers{[]byte("\x82\x01a")}), "a payload is no Close frame")
			_, err := s.Write([]byte(closeFrame))
			require.NoError(t, err)
			require.ErrorIs(t, s.writeFrame(net.Buffers{[]byte("\x82\x01b")}), net.ErrClosed)
			require.True(t, messages+"\x82\x01a"+closeFrame == strings.Join(conn.writes, ""), "the Close frame is the last, and is not held back")
		}
	}
}
