package sfu

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// stuckWriter is a data channel whose client reads nothing.
type stuckWriter struct{ messages, bytes int }

func (w *stuckWriter) Send(b []byte) error    { w.messages++; w.bytes += len(b); return nil }
func (w *stuckWriter) BufferedAmount() uint64 { return uint64(w.bytes) }

// A client gets every message however far it falls behind, or none after the first that did not fit.
func TestSlowReaderHasNoGap(t *testing.T) {
	c := newOutChannel(idleSFU(DefaultConfig()).metrics, true)
	c.noteWillOpen()
	message, sent := make([]byte, 1000), 0
	fill := func() {
		for ; c.backlog()+len(message) <= maxBacklog; sent++ {
			require.NoError(t, c.send(message))
		}
	}
	fill()
	w := &stuckWriter{}
	c.opened(w)
	require.Less(t, w.bytes, maxReliableBuffer+len(message))
	for w.bytes > 0 {
		w.bytes = 0
		c.flush()
	}
	require.Equal(t, sent, w.messages)

	fill()
	require.ErrorIs(t, c.send(message), ErrSlowReader)
	w.bytes = 0
	require.ErrorIs(t, c.send(message), ErrSlowReader)
	c.flush()
	require.Zero(t, w.bytes)
}

func TestOutChannelIsBounded(t *testing.T) {
	m := idleSFU(DefaultConfig()).metrics
	c := newOutChannel(m, true)
	c.noteWillOpen()
	require.NoError(t, c.send([]byte("x")))
	require.NoError(t, c.checkStall(time.Now().Add(maxStall)), "it may never open the channel")
	require.NoError(t, c.send([]byte("x")))
	require.Zero(t, c.backlog())
	w := &fakeChannel{err: errors.New("closed")}
	c.opened(w)
	require.ErrorIs(t, c.send([]byte("x")), ErrClosed)
	w.buffered, w.err = maxReliableBuffer, nil
	require.NoError(t, c.checkStall(c.movedAt.Add(maxStall-1)))
	require.ErrorIs(t, c.checkStall(c.movedAt.Add(maxStall)), ErrSlowReader)

	l := newOutChannel(m, false)
	require.NoError(t, l.send([]byte("x")), "dropped: not open")
	w = &fakeChannel{buffered: maxLossyBuffer + 1}
	l.opened(w)
	require.NoError(t, l.send([]byte("x")), "dropped: full")
	require.Zero(t, w.sent)
	l.close()
	require.ErrorIs(t, l.send(nil), ErrClosed)
}

type fakeChannel struct {
	sent     int
	buffered uint64
	err      error
}

func (f *fakeChannel) Send([]byte) error      { f.sent++; return f.err }
func (f *fakeChannel) BufferedAmount() uint64 { return f.buffered }
